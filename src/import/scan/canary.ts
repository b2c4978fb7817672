/**
 * Tests a source's keyspace notifications. A subscription succeeds even if they are disabled, or
 * enabled for only some types, and hosted services hide CONFIG GET. So the import briefly creates a
 * key of each type, and expects an event for each.
 * @module
 */
import { recordKey } from "../record.ts";
import { owns, type Shard } from "../shards.ts";

const canaryPrefix = `${recordKey}:canary`;

/** True for the canary key of any import. */
export const isCanary = (key: Buffer): boolean =>
  key.toString("latin1", 0, canaryPrefix.length) === canaryPrefix;

/** A name in one of the master's slots. @param owner - Keeps two imports apart. */
export function canaryKey(master: Shard, owner: string): string {
  for (let n = 0; ; n++) {
    const key = `${canaryPrefix}:${owner}:${n}`;
    if (owns(master, Buffer.from(key))) return key;
  }
}

/** A write for each class of events. Its event has the command's name. */
const writes = [
  ["set", "1"],
  ["rpush", "1"],
  ["sadd", "1"],
  ["hset", "1", "1"],
  ["zadd", "1", "1"],
  ["xadd", "*", "1", "1"],
  ["json.set", "$", "1"],
  ["ts.create"],
];

/** The first two commands exist on every server. They leave no key behind. */
export const canaryCommands = (key: string): string[][] =>
  writes.flatMap(([name, ...rest]) => [
    [name, key, ...rest],
    ["del", key],
  ]);
