/**
 * For tests: a state machine that evicts, reloads, reads and flushes between entries and commands,
 * and that can restart from its last finished flush.
 * @module
 */

import { nativeEntries } from "../../../platform/native/entries.ts";
import { elementsOf } from "../../commands/testing/contents.ts";
import {
  keyspacesRecord,
  restoreRecord,
  tableKeyspaces,
  tableTime,
  timeRecord,
} from "../records.ts";
import { Rig } from "./rig.ts";

/** Storage operations between entries on the second machine. */
export const storageSteps = [
  ...(["evict all", "evict half", "freeze", "encode", "land", "fail", "read"] as const),
];
export type Storage = (typeof storageSteps)[number];

/** The content of a commit besides the records. */
interface Commit {
  readonly index: number;
  readonly records: [number, Buffer][];
}

export class Restless {
  readonly rig = new Rig(2, nativeEntries);
  landed: Commit = this.commit();
  private frozen: Commit | null = null;

  constructor() {
    // Like a node whose memory is full, it keeps no page that it only reads.
    this.rig.resident.pages.keptBytesMax = 0;
  }

  private commit(): Commit {
    const { machine } = this.rig;
    const records: [number, Buffer][] = [
      [tableKeyspaces, keyspacesRecord(machine)],
      [tableTime, timeRecord(machine)],
    ];
    return { index: machine.appliedIndex, records };
  }

  /** Runs one storage operation. A run is frozen only between entries. */
  step(kind: Storage, between: boolean): void {
    const { resident, databases, shelf } = this.rig;
    if (kind === "evict all") resident.evictAll();
    else if (kind === "evict half") resident.evict(resident.bytes >> 1, databases.ids);
    else if (kind === "read") this.read();
    else if (kind === "freeze" && between && this.frozen === null) {
      shelf.begin();
      this.frozen = this.commit();
    } else if (this.frozen === null) return;
    else if (kind === "encode") shelf.encode(1);
    else if (kind === "land") {
      shelf.land();
      this.landed = this.frozen;
      this.frozen = null;
    } else if (kind === "fail") {
      shelf.fail();
      this.frozen = null;
    }
  }

  /** Reads like a client of this node alone, with a clock that is ahead. */
  private read(): void {
    const { databases } = this.rig;
    const outer = databases.execution.enter("read", databases.nowMs + 700);
    for (const name of ["a", "b"]) elementsOf(databases.database(0), Buffer.from(name));
    databases.directory.count(1);
    databases.execution.leave(outer);
  }

  /** A machine that restarts from the last finished flush. */
  restarted(): Rig {
    const rig = new Rig(3);
    for (const [name, held] of this.rig.shelf.records) rig.shelf.records.set(name, held);
    for (const [table, record] of this.landed.records) restoreRecord(rig.machine, table, record);
    rig.machine.appliedIndex = this.landed.index;
    return rig;
  }
}
