/**
 * JSON.MGET key [key ...] path
 *
 * Reply: for each key, the text that JSON.GET returns. It is nil if the key is missing or has
 * another type, or if a legacy path has no match.
 * https://redis.io/docs/latest/commands/json.mget/
 * @module
 */
import type { JsonPath } from "../../json/path.ts";
import { select } from "../../json/select.ts";
import type { Database } from "../../keyspace/api.ts";
import { defineCommand } from "../command.ts";
import { eachKey, keysFrom } from "../key-args.ts";
import { paidPath, readsDocument } from "./documents.ts";
import { arrayOf } from "./get.ts";

/** Returns a copy, so that only the results stay in memory and not the documents. */
function resultOf(db: Database, key: Buffer, path: JsonPath): Buffer | null {
  const { budget } = db;
  const { held } = budget;
  const text = db.getJson(key) as Buffer;
  const matches = select(text, path, budget);
  const array = arrayOf(text, path.isLegacy ? matches.slice(0, 1) : matches, budget);
  budget.held = held;
  budget.hold(array.length);
  if (!path.isLegacy) return array;
  return matches.length === 0 ? null : array.subarray(1, -1);
}

export const mget = defineCommand<Buffer[]>({
  ...readsDocument,
  name: "json.mget",
  arity: -3,
  keys: { first: 1, last: -2, step: 1 },
  since: "1.0.0",
  summary: "Reads the same path in several JSON documents",
  complexity: "O(size of the document) per key",
  arguments: "key@0* path",
  parse: (args) => keysFrom(args, 0),
  run({ keyspace, db }, words, reply) {
    const keys = words.slice(0, -1);
    const path = paidPath(words[keys.length], db);
    const isDocument: boolean[] = [];
    eachKey(db, keys, (key) => isDocument.push(db.typeOf(key) === "json"));
    // `typeOf` has already counted the lookups.
    keyspace.execution.ignoreLookups();
    const results = keys.map((key, n) => (isDocument[n] ? resultOf(db, key, path) : null));
    reply.array(results.length);
    for (const result of results) {
      if (result === null) reply.nil();
      else reply.bulk(result);
    }
  },
});
