/**
 * Finds out whether an import into this group is unfinished, without reading a record. Hazard: an
 * import does not notice evicted keys, and would report an incomplete copy as complete.
 * @module
 */
import type { PhysicalKeys } from "../../crypto/physical-keys.ts";
import { physicalBytes } from "../../formats/codec/record.ts";
import { importRecordKey, ownedName } from "../../state/commands/import-record.ts";
import type { Databases } from "../../state/keyspace/databases.ts";
import type { Store } from "../../storage/store/store.ts";

interface ImportWatchDeps {
  readonly databases: Databases;
  readonly store: Store;
  readonly keys: PhysicalKeys;
  readonly slots: () => Uint8Array | null;
}

export class ImportWatch {
  private readonly deps: ImportWatchDeps;
  private readonly physical = Buffer.alloc(physicalBytes);
  /** The name of the import's record depends on the group's slots. */
  private slots: Uint8Array | null = null;
  /** The record's name, as of the last `isUnfinished`. */
  key = Buffer.from(importRecordKey);

  constructor(deps: ImportWatchDeps) {
    this.deps = deps;
  }

  isUnfinished(): boolean {
    const { databases, store, keys } = this.deps;
    const slots = this.deps.slots();
    if (slots !== this.slots) this.key = Buffer.from(ownedName(importRecordKey, slots));
    this.slots = slots;
    const name = [databases.ids[0], this.key, 0, this.key.length] as const;
    const id = databases.resident.peek(...name, 0);
    if (id !== 0) return id > 0;
    // A member that is still waiting for its data has no key with which to hash the name.
    if (store.count(databases.ids[0]) === 0) return false;
    keys.root(...name, this.physical, 0);
    return store.has(this.physical, 0);
  }
}
