/**
 * XTRIM key MAXLEN | MINID [= | ~] threshold [LIMIT count] [KEEPREF | DELREF | ACKED]
 *
 * Removes the entries with the lowest ids: all but `threshold` entries, or those with ids below it.
 * With ~, more entries may remain. Reply: the number of removed entries.
 * https://redis.io/docs/latest/commands/xtrim/
 * @module
 */
import { openStream } from "../../keyspace/streams/stream.ts";
import { requireTrimBudget, type Trim, trimStream } from "../../keyspace/streams/trim.ts";
import type { Args } from "../args.ts";
import { defineCommand } from "../command.ts";
import { syntaxError } from "../errors.ts";
import { TrimOptions, withLimit } from "./trimming.ts";

interface Parsed {
  readonly key: Buffer;
  readonly trim: Trim;
}

function parse(args: Args): Parsed {
  const options = new TrimOptions();
  for (let at = 1; at < args.count; at++) {
    at = options.parse(args, at);
    if (at < 0) throw syntaxError();
  }
  return { key: args.bytes(0), trim: options.finish(true) as Trim };
}

export const xtrim = defineCommand<Parsed>({
  name: "xtrim",
  code: 0x0a03,
  arity: -4,
  flags: ["write"],
  keys: { first: 1, last: 1, step: 1 },
  keySpecs: [{ flags: "RW delete" }],
  frees: true,
  tips: ["nondeterministic_output"],
  cost: { ranges: true },
  group: "stream",
  since: "5.0.0",
  summary: "Deletes the oldest entries of a stream",
  complexity: "O(log N + removed entries)",
  arguments:
    "key@0 trim{strategy{maxlen=|minid=^6.2.0} operator?{equal='='|approximately='~'} threshold " +
    "count:integer=LIMIT^6.2.0? condition?{keepref=|delref=|acked=}}",
  parse,
  run({ db, keyspace }, { key, trim: given }, reply) {
    const trim = withLimit(given, keyspace.limits);
    const stream = openStream(db.stream(key));
    if (stream === null) return reply.integer(0);
    const removed = trimStream(stream, trim, requireTrimBudget(db, stream, trim, 0));
    if (removed > 0) {
      stream.save();
      db.notify("t", "xtrim", key);
    }
    reply.integer(removed);
  },
});
