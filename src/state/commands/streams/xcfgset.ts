/**
 * XCFGSET key [IDMP-DURATION seconds] [IDMP-MAXSIZE count]
 *
 * Sets for how long, and for how many messages of each producer, XADD recognises a duplicate.
 * Changing them clears the record of earlier messages. Reply: OK.
 * https://redis.io/docs/latest/commands/xcfgset/
 * @module
 */
import { CommandError } from "../../keyspace/errors.ts";
import { productionMax, productionOf } from "../../keyspace/streams/production.ts";
import type { Args } from "../args.ts";
import { defineCommand } from "../command.ts";
import { syntaxError } from "../errors.ts";
import { existingStream } from "./lookup.ts";

const options = [
  { word: "IDMP-DURATION", field: "seconds", unit: "seconds" },
  { word: "IDMP-MAXSIZE", field: "countMax", unit: "entries" },
] as const;

/** @throws CommandError */
function settingsOf(args: Args): { seconds?: number; countMax?: number } {
  if (args.count === 1) throw new CommandError("ERR At least one parameter must be specified");
  const found: { seconds?: number; countMax?: number } = {};
  for (let at = 1; at < args.count; at += 2) {
    const option = options.find(({ word }) => args.is(at, word.toLowerCase()));
    if (option === undefined || at + 1 === args.count) throw syntaxError();
    const { word, field, unit } = option;
    if (field in found) throw new CommandError(`ERR ${word} specified multiple times`);
    const value = args.long(at + 1);
    if (value < 1 || value > productionMax[field])
      throw new CommandError(`ERR ${word} must be between 1 and ${productionMax[field]} ${unit}`);
    found[field] = value;
  }
  return found;
}

export const xcfgset = defineCommand<Args>({
  name: "xcfgset",
  code: 0x0a13,
  arity: -2,
  flags: ["write", "fast"],
  keys: { first: 1, last: 1, step: 1 },
  keySpecs: [{ flags: "RW update" }],
  cost: { ranges: true },
  group: "stream",
  since: "8.6.0",
  summary: "Sets how long a stream recognises duplicate messages",
  complexity: "O(log N + remembered messages)",
  arguments: "key@0 idmp-duration:integer=? idmp-maxsize:integer=?",
  // Redis checks the options only if the key exists.
  parse: (args) => args,
  run({ db, keyspace }, args, reply) {
    const production = productionOf(existingStream(db, args.bytes(0)), keyspace.limits, db.nowMs);
    const { state } = production;
    const { seconds = state.seconds, countMax = state.countMax } = settingsOf(args);
    if (seconds !== state.seconds || countMax !== state.countMax) production.clear();
    Object.assign(state, { seconds, countMax });
    production.save();
    reply.ok();
  },
});
