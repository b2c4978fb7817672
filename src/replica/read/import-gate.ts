/**
 * Keeps applications away from a database that an import is still filling. Hazard: they would read
 * incomplete data and keys that should have expired, and the import would overwrite their writes.
 * See docs/design/backup.md#the-import.
 * @module
 */
import { StrongroomError } from "../../base/errors.ts";
import { Args } from "../../state/commands/args.ts";
import type { CommandSpec } from "../../state/commands/command.ts";
import { excludesApplications } from "../../state/commands/import-record.ts";
import { look } from "../../state/commands/look.ts";
import { CommandError } from "../../state/keyspace/errors.ts";
import { discardReply } from "../../state/machine/discard.ts";
import type { StateMachine } from "../../state/machine/machine.ts";
import type { StateView } from "../api/replica-state.ts";
import type { ImportWatch } from "../eviction/import-watch.ts";
import type { ReadRunner } from "./read-runner.ts";

/** Commands with which an operator observes or prepares the database. They reach no key. */
const admitted = /^(dbsize|ft\.(_list|info)|script\|\w+|function\|(list|stats))$|\|help$/;

interface ImportGateDeps {
  readonly machine: Pick<StateMachine, "appliedIndex" | "midEntry">;
  readonly state: StateView;
  readonly imports: ImportWatch;
  readonly reads: Pick<ReadRunner, "read">;
}

export class ImportGate {
  private readonly deps: ImportGateDeps;
  /** The entry after which `wasClosed` was determined. */
  private index = -1;
  private wasClosed = false;

  constructor(deps: ImportGateDeps) {
    this.deps = deps;
  }

  /** Cheap enough for every command, because it looks at the data only once for each entry. */
  get isClosed(): boolean {
    const { machine, state, imports } = this.deps;
    if (machine.appliedIndex === this.index || machine.midEntry) return this.wasClosed;
    // Such a node refuses all data commands anyway, and may be unable to read.
    if (state.haltedBy !== null) return false;
    this.index = machine.appliedIndex;
    this.wasClosed = imports.isUnfinished() && this.hasExclusiveRecord();
    return this.wasClosed;
  }

  /** The error reply for an application's command, or null if it may run. */
  refusalOf({ name }: CommandSpec): string | null {
    if (!this.isClosed || admitted.test(name)) return null;
    return `LOADING ${new StrongroomError("IMPORT_UNFINISHED").explain()}`;
  }

  private hasExclusiveRecord(): boolean {
    const { imports, reads } = this.deps;
    let isExclusive = false;
    const spec = look(({ db }) => {
      isExclusive = excludesApplications(db.getString(imports.key));
    });
    try {
      reads.read(spec, 0, new Args(), discardReply);
    } catch (error) {
      // A key of another type is no record, and a corrupted one has raised its own alarm.
      if (!(error instanceof CommandError)) throw error;
    }
    return isExclusive;
  }
}
