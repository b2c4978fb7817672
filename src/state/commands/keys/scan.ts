/**
 * SCAN cursor [MATCH pattern] [COUNT count] [TYPE type]
 *
 * Reply: the next cursor ("0": complete) and an array of keys. A key that exists from the first
 * call to the last is returned at least once.
 * https://redis.io/docs/latest/commands/scan/
 * @module
 */

import { defineCommand } from "../command.ts";
import { listedPage, type ScanOptions, scanCursor, scanMatches, scanOptions } from "../scanning.ts";
import { rowOf } from "../value-types/table.ts";

interface Parsed {
  readonly cursor: bigint;
  readonly options: ScanOptions;
}

export const scan = defineCommand<Parsed>({
  name: "scan",
  code: 0,
  arity: -2,
  flags: ["readonly"],
  keys: { first: 0, last: 0, step: 0 },
  tips: ["nondeterministic_output", "request_policy:special", "response_policy:special"],
  group: "generic",
  since: "2.8.0",
  summary: "Lists the keys of this database incrementally",
  complexity: "O(COUNT) per call",
  arguments: "cursor:integer pattern:pattern=MATCH? count:integer=? type:string=^6.0.0?",
  touches: false,
  catalog: "names",
  parse: (args) => ({ cursor: scanCursor(args, 0), options: scanOptions(args, "scan") }),
  run({ db, keyspace }, { cursor, options }, reply) {
    const { count, type } = options;
    const page = listedPage(keyspace.directory, db.number, cursor, count);
    keyspace.execution.countHits(false);
    const hasType = (key: Buffer): boolean => {
      const actual = db.typeOf(key);
      return actual !== null && rowOf(db, key, actual).name.toLowerCase() === type;
    };
    const found = page.keys.filter(
      (key) => scanMatches(db.budget, options, key) && (type === null || hasType(key)),
    );
    reply.array(2);
    reply.bulkText(page.cursor.toString());
    reply.array(found.length);
    for (const key of found) reply.bulk(key);
  },
});
