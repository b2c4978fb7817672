/**
 * ZSCAN key cursor [MATCH pattern] [COUNT count] [NOSCORES]
 *
 * Reply: the next cursor ("0": complete) and an array of members and scores. A member that exists
 * from the first call to the last is returned at least once.
 * https://redis.io/docs/latest/commands/zscan/
 * @module
 */

import { formatDouble, formatLongDigits } from "../../../resp/numbers.ts";
import type { Args } from "../args.ts";
import { defineCommand } from "../command.ts";
import { withoutHits } from "../counted.ts";
import { scanCursor, scanMatches, scanOptions } from "../scanning.ts";

interface Parsed {
  readonly key: Buffer;
  readonly cursor: bigint;
  /** Redis checks the options only if the key exists. */
  readonly args: Args;
}

export const zscan = defineCommand<Parsed>({
  name: "zscan",
  code: 0,
  arity: -3,
  flags: ["readonly"],
  keys: { first: 1, last: 1, step: 1 },
  tips: ["nondeterministic_output"],
  group: "sorted-set",
  since: "2.8.0",
  summary: "Reads a sorted set incrementally",
  complexity: "O(log N + COUNT) per call",
  arguments: "key@0 cursor:integer pattern:pattern=MATCH? count:integer=? noscores=?",
  parse: (args) => ({ key: args.bytes(0), cursor: scanCursor(args, 1), args }),
  run({ db, keyspace }, { key, cursor, args }, reply) {
    const elements = db.sortedSet(key);
    const members: Buffer[] = [];
    const scores: number[] = [];
    let next = 0n;
    if (elements.length > 0) {
      const options = scanOptions(args, "zscan");
      next = elements.scan(cursor, options.count, (buffer, start, end, score) => {
        const member = buffer.subarray(start, end);
        if (!scanMatches(db.budget, options, member)) return;
        members.push(member);
        if (!options.namesOnly) scores.push(score);
      });
    }
    const compact = withoutHits(keyspace, () => db.encoding(key)) === "listpack";
    const format = compact ? formatDouble : formatLongDigits;
    reply.array(2);
    reply.bulkText(next.toString());
    reply.array(members.length + scores.length);
    for (const [n, member] of members.entries()) {
      reply.bulk(member);
      if (n < scores.length) reply.bulkText(format(scores[n]));
    }
  },
});
