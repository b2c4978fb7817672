/**
 * HSCAN key cursor [MATCH pattern] [COUNT count] [NOVALUES]
 *
 * Reply: the next cursor ("0": complete) and an array of fields and values. A field that exists
 * from the first call to the last is returned at least once.
 * https://redis.io/docs/latest/commands/hscan/
 * @module
 */
import type { FieldVisitor, ValueFilter } from "../../keyspace/collections.ts";
import type { Args } from "../args.ts";
import { defineCommand } from "../command.ts";
import { scanCursor, scanMatches, scanOptions } from "../scanning.ts";

interface Parsed {
  readonly key: Buffer;
  readonly cursor: bigint;
  /** Redis checks the options only if the key exists. */
  readonly args: Args;
}

export const hscan = defineCommand<Parsed>({
  name: "hscan",
  code: 0,
  arity: -3,
  flags: ["readonly"],
  keys: { first: 1, last: 1, step: 1 },
  tips: ["nondeterministic_output"],
  group: "hash",
  since: "2.8.0",
  summary: "Reads a hash incrementally",
  complexity: "O(log N + COUNT) per call",
  arguments: "key@0 cursor:integer pattern:pattern=MATCH? count:integer=? novalues=?",
  parse: (args) => ({ key: args.bytes(0), cursor: scanCursor(args, 1), args }),
  run({ db }, { key, cursor, args }, reply) {
    const hash = db.hash(key);
    const found: Buffer[] = [];
    let next = 0n;
    if (hash.length > 0) {
      const options = scanOptions(args, "hscan");
      const matches = (name: Buffer): boolean => scanMatches(db.budget, options, name);
      const visitor: FieldVisitor = (field, start, end, value, valueStart, valueEnd) => {
        const name = field.subarray(start, end);
        if (!matches(name)) return;
        found.push(name);
        if (!options.namesOnly) found.push(value.subarray(valueStart, valueEnd));
      };
      const needsValue: ValueFilter = (field, start, end) =>
        !options.namesOnly && matches(field.subarray(start, end));
      next = hash.scan(cursor, options.count, visitor, needsValue);
    }
    reply.array(2);
    reply.bulkText(next.toString());
    reply.array(found.length);
    for (const part of found) reply.bulk(part);
  },
});
