/**
 * Loads the records of a write whose reads depend on the data, such as SORT and SUNIONSTORE: runs
 * its reading part before the write is proposed. If a record cannot be read, only this write fails.
 * @module
 */
import type { Database, Keyspace } from "../keyspace/api.ts";
import { CommandError } from "../keyspace/errors.ts";

/** For `CommandSpec.preload`. `read` must not change data. */
export function rehearse(keyspace: Keyspace, read: () => unknown): void {
  keyspace.counting = false;
  try {
    read();
  } catch (error) {
    // The command will reply with this error.
    if (!(error instanceof CommandError)) throw error;
  }
}

const compact: ReadonlySet<string | null> = new Set(["listpack", "intset"]);
const nothing = (): boolean => true;

/** Reads all elements of a key, before a write that copies them. */
export function readElements(keyspace: Keyspace, db: Database, key: Buffer): void {
  rehearse(keyspace, () => {
    const type = db.typeOf(key);
    // Compact collections are part of the key's record.
    if (compact.has(db.encoding(key))) return;
    if (type === "hash") db.hash(key).visit(0, db.hash(key).length, nothing);
    else if (type === "set") db.set(key).visit(0, db.set(key).length, nothing);
    else if (type === "list") db.list(key).visit(0, db.list(key).length, nothing);
    else if (type === "stream") db.stream(key).visit(0, db.stream(key).length, nothing);
    else if (type === "zset") {
      const sorted = db.sortedSet(key);
      // The scores and the members are in different trees.
      sorted.visit(0, sorted.length, (member, start, end) => {
        sorted.score(Buffer.from(member.subarray(start, end)));
      });
    }
  });
}
