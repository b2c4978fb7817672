/**
 * Computes one digest of all user-visible data. Two machines that applied the same entries have the
 * same digest, whichever keys are resident. Each key is hashed with all its properties, and the
 * hashes are combined by exclusive or, so that the order of the keys does not matter. The scan must
 * return each key exactly once while nothing changes.
 * @module
 */
import { assert } from "../../../base/assert.ts";
import { Catalog, catalogKey } from "../../commands/queues/catalog.ts";
import { treeKey } from "../../commands/queues/queue.ts";
import { scriptKeys } from "../../commands/scripting/stored-scripts.ts";
import type { Keyspace } from "../../keyspace/api.ts";
import { keyState, type Sha256 } from "../key-state.ts";

const pageKeys = 1000;
const digestBytes = 32;

/**
 * Returns the 32-byte digest of all keys that exist at the keyspace's time, and of the stored
 * scripts and queues; zeros if there are none.
 * @param afterPage - Called regularly, to evict loaded records.
 */
export function stateHash(
  keyspace: Keyspace,
  sha256: Sha256,
  afterPage: () => void = () => {},
): Buffer {
  const sum = Buffer.alloc(digestBytes);
  for (let number = 0; number < keyspace.databaseCount; number++) {
    let cursor = 0n;
    do {
      const page = keyspace.directory.scan(number, cursor, pageKeys);
      for (const key of page.keys) add(sum, sha256(keyState(keyspace.database(number), key)));
      cursor = page.cursor;
      afterPage();
    } while (cursor !== 0n);
  }
  const { internal } = keyspace;
  const queues = new Catalog(internal).list("", Number.POSITIVE_INFINITY);
  for (const name of [...scriptKeys, catalogKey, ...queues.map(({ name }) => treeKey(name))])
    if (internal.exists(name)) add(sum, sha256(keyState(internal, name)));
  return sum;
}

function add(sum: Buffer, digest: Buffer): void {
  assert(digest.length === digestBytes);
  for (let n = 0; n < digestBytes; n++) sum[n] = sum[n] ^ digest[n];
}
