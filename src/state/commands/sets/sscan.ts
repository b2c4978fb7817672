/**
 * SSCAN key cursor [MATCH pattern] [COUNT count]
 *
 * Reply: the next cursor ("0": complete) and an array of members. A member that is present from the
 * first call to the last is returned at least once.
 * https://redis.io/docs/latest/commands/sscan/
 * @module
 */
import type { Args } from "../args.ts";
import { defineCommand } from "../command.ts";
import { scanCursor, scanMatches, scanOptions } from "../scanning.ts";

interface Parsed {
  readonly key: Buffer;
  readonly cursor: bigint;
  /** Redis checks the options only if the key exists. */
  readonly args: Args;
}

export const sscan = defineCommand<Parsed>({
  name: "sscan",
  code: 0,
  arity: -3,
  flags: ["readonly"],
  keys: { first: 1, last: 1, step: 1 },
  tips: ["nondeterministic_output"],
  group: "set",
  since: "2.8.0",
  summary: "Reads a set incrementally",
  complexity: "O(log N + COUNT) per call",
  arguments: "key@0 cursor:integer pattern:pattern=MATCH? count:integer=?",
  parse: (args) => ({ key: args.bytes(0), cursor: scanCursor(args, 1), args }),
  run({ db }, { key, cursor, args }, reply) {
    const set = db.set(key);
    const found: Buffer[] = [];
    let next = 0n;
    if (set.length > 0) {
      const options = scanOptions(args, "sscan");
      next = set.scan(cursor, options.count, (buffer, start, end) => {
        const member = buffer.subarray(start, end);
        if (scanMatches(db.budget, options, member)) found.push(member);
      });
    }
    reply.array(2);
    reply.bulkText(next.toString());
    reply.array(found.length);
    for (const member of found) reply.bulk(member);
  },
});
