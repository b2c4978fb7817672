/**
 * Commands that create collections with pages of their own, and the contents of all databases.
 * @module
 */

import { elementsOf } from "../../state/commands/testing/contents.ts";
import type { Databases } from "../../state/keyspace/databases.ts";
import type { TestNode } from "./harness.ts";
import { databasesOf } from "./page-audit.ts";

const text = (n: number): string => `element ${n}`.padEnd(30, "-");
export const texts = Array.from({ length: 200 }, (_, n) => text(n));

/** A value with an overflow page. */
const long = "long value".repeat(300);

/** The commands that create large collections. */
export const hset = (key: string): string[] => {
  return ["hset", key, "long", long, ...texts.flatMap((one) => [one, one])];
};
export const sadd = (key: string): string[] => ["sadd", key, ...texts];
export const rpush = (key: string): string[] => ["rpush", key, ...texts];
export const zadd = (key: string): string[] => [
  "zadd",
  key,
  ...texts.flatMap((one, n) => [`${n}`, one]),
];

/** All elements of all databases. */
export function contents(node: TestNode, nowMs = Date.now()): string {
  const databases = databasesOf(node.node);
  return databases.execution.inspect(nowMs, () => contentsOf(databases));
}

function contentsOf(databases: Databases): string {
  const rows: string[] = [];
  for (let number = 0; number < databases.databaseCount; number++) {
    const db = databases.database(number);
    for (const key of databases.directory.scan(number, 0n, 1000).keys)
      rows.push([number, key, ...elementsOf(db, key)].join(" "));
  }
  return rows.sort().join("\n");
}
