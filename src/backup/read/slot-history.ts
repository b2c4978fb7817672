/**
 * Tracks a group's slot rows through its commands, without a store. Only the node's internal
 * commands change these rows, with one exception: deleting all keys also drops an incoming
 * migration. A script can do that without it showing in the log, in which case the next command for
 * the row expects the migration to have been dropped.
 * @module
 */
import type { Point } from "../../formats/backup/content.ts";
import type { Args } from "../../state/commands/args.ts";
import { movedKeys } from "../../state/commands/server/moved-keys.ts";
import { slotRows } from "../../state/commands/server/slot-rows.ts";
import { SlotState } from "../../state/keyspace/slots/state.ts";
import type { RowChange } from "../../state/keyspace/stored-rows.ts";

export interface SlotStep {
  /** The state after this entry. */
  readonly index: number;
  readonly state: SlotState;
  /** The group's state before the entry, or null for the base backup. */
  readonly before: Point | null;
}

export class SlotHistory {
  readonly steps: SlotStep[] = [];
  private readonly rows: Map<string, string>;

  constructor({ index }: Point, rows: readonly (readonly [string, string])[]) {
    this.rows = new Map(rows);
    this.steps.push({ index, state: new SlotState(new Map(rows)), before: null });
  }

  /** Processes the next command, which is in the entry `index`. */
  note(code: number, args: Args, index: number, before: Point): void {
    if (code === movedKeys.code)
      this.apply([{ name: args.text(0), from: args.text(1), to: args.text(2) }]);
    if (code !== slotRows.code || !this.apply(slotRows.parse(args))) return;
    // An entry is restored either completely or not at all.
    if (this.steps[this.steps.length - 1].index === index) this.steps.pop();
    this.steps.push({ index, state: new SlotState(new Map(this.rows)), before });
  }

  private apply(changes: readonly RowChange[]): boolean {
    if (!changes.every((change) => this.holds(change))) return false;
    for (const { name, to } of changes)
      if (to === "") this.rows.delete(name);
      else this.rows.set(name, to);
    return true;
  }

  private holds({ name, from }: RowChange): boolean {
    const text = this.rows.get(name) ?? "";
    return (
      text === from || (name.startsWith("in:") && from.startsWith(`${parseInt(text, 10)} dropped`))
    );
  }
}
