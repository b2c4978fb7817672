/**
 * For tests of commands: the real keyspace over an in-memory store.
 * @module
 */

import { Databases } from "../../keyspace/databases.ts";
import { ResidentSet } from "../../keyspace/resident/resident.ts";
import { switchMode } from "../../keyspace/testing/mode.ts";
import { Shelf } from "../../keyspace/testing/shelf.ts";

const hashSeed = 7;

export class ResidentSubject {
  readonly shelf = new Shelf();
  readonly resident = new ResidentSet(this.shelf, hashSeed);
  readonly keyspace = new Databases(this.resident, this.shelf);

  constructor(nowMs = 1_700_000_000_000) {
    this.shelf.attach(this.keyspace);
    switchMode(this.keyspace, "apply", nowMs);
    this.nextEntry();
  }

  /** Call this before each command. */
  nextEntry(): void {
    this.resident.index++;
  }

  /** Flushes all changes and evicts everything, so that the next command must load its keys. */
  unload(): void {
    this.shelf.begin();
    this.shelf.land();
    this.resident.evictAll();
  }
}
