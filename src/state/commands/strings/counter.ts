/**
 * Code shared by INCR, DECR, INCRBY and DECRBY.
 * @module
 */

import type { Reply } from "../../../resp/reply.ts";
import type { Database } from "../../keyspace/api.ts";
import { integerText } from "../errors.ts";
import { integerBytesMax, sumBytes, sumOf } from "../sums.ts";

const update = { keepTtl: true, isUpdate: true } as const;

/** @param by - A number of at most 15 digits, or a bigint. */
export function increment(db: Database, key: Buffer, by: number | bigint, reply: Reply): void {
  const sum = sumOf(db.getString(key, integerBytesMax), by, integerText);
  db.setString(key, sumBytes(sum), update);
  db.notify("$", "incrby", key);
  reply.integer(sum);
}
