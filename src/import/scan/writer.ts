/**
 * The only connection on which an import without PSYNC writes to one group. The keys of all masters
 * and the heartbeat take turns on it, because each transaction rewrites the record that the next
 * one watches.
 * @module
 */
import { TurnQueue } from "../../base/turn-queue.ts";
import type { Word } from "../../resp/requests.ts";
import type { ChangesTarget } from "../live/changes-target.ts";
import type { ImportRecord } from "../record.ts";

export class GroupWriter {
  private readonly target: ChangesTarget;
  private readonly turns = new TurnQueue();

  constructor(target: ChangesTarget) {
    this.target = target;
  }

  /** @throws IMPORT_TARGET_FAILED, IMPORT_TAKEN_OVER, as does `update`. */
  write(database: number, commands: readonly Word[][]): Promise<void> {
    return this.turns.run(() => this.target.write(database, commands));
  }

  update(change: (present: ImportRecord) => ImportRecord): Promise<ImportRecord> {
    return this.turns.run(() => this.target.update(change));
  }
}
