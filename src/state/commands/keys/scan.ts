/**
 * SCAN cursor [MATCH pattern] [COUNT count] [TYPE type]
 *
 * Reply: the next cursor ("0": complete) and an array of keys. A key that exists from the first
 * call to the last is returned at least once. Complexity: O(COUNT) per call.
 * https://redis.io/docs/latest/commands/scan/
 * @module
 */
import { defineCommand } from "../command.ts";
import { type ScanOptions, scanCursor, scanMatches, scanOptions } from "../scanning.ts";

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
  tips: ["nondeterministic_output", "request_policy:special"],
  group: "generic",
  since: "2.8.0",
  summary: "Incrementally iterate the keys space",
  complexity:
    "O(1) for every call. O(N) for a complete iteration, including enough command calls " +
    "for the cursor to return back to 0. N is the number of elements inside the " +
    "collection.",
  touches: false,
  parse: (args) => ({ cursor: scanCursor(args, 0), options: scanOptions(args, 1, true) }),
  run({ db, keyspace }, { cursor, options }, reply) {
    const { count, type } = options;
    const page = keyspace.directory.scan(db.number, cursor, count);
    const found = page.keys.filter(
      (key) => scanMatches(options, key) && (type === null || db.typeOf(key) === type),
    );
    reply.array(2);
    reply.bulkText(page.cursor.toString());
    reply.array(found.length);
    for (const key of found) reply.bulk(key);
  },
});
