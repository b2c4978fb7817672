/**
 * LCS key1 key2 [LEN] [IDX] [MINMATCHLEN length] [WITHMATCHLEN]
 *
 * Reply: the longest common subsequence; with LEN its length; with IDX a map of `matches` (ranges
 * in both strings, last range first) and `len`.
 * https://redis.io/docs/latest/commands/lcs/
 * @module
 */

import type { Reply } from "../../../resp/reply.ts";
import { type Budget, price } from "../../keyspace/budget.ts";
import { CommandError } from "../../keyspace/errors.ts";
import type { Args } from "../args.ts";
import { type CommandContext, defineCommand } from "../command.ts";
import { syntaxError } from "../errors.ts";
import { stringBytesMax } from "../limits.ts";

/** Number of table cells between two checks of the time limit. */
const cellsPerCheck = 1 << 20;

interface Parsed {
  readonly one: Buffer;
  readonly other: Buffer;
  readonly args: Args;
}

interface Options {
  length: boolean;
  index: boolean;
  matchLengthMin: number;
  withMatchLength: boolean;
}

interface Match {
  readonly one: number;
  readonly other: number;
  readonly length: number;
}

function optionsOf(args: Args): Options {
  const options = { length: false, index: false, matchLengthMin: 0, withMatchLength: false };
  for (let at = 2; at < args.count; at++) {
    if (args.is(at, "idx")) options.index = true;
    else if (args.is(at, "len")) options.length = true;
    else if (args.is(at, "withmatchlen")) options.withMatchLength = true;
    else if (args.is(at, "minmatchlen") && at + 1 < args.count)
      options.matchLengthMin = Math.max(0, args.long(++at));
    else throw syntaxError();
  }
  if (options.index && options.length)
    throw new CommandError("ERR If you want both the length and indexes, please just use IDX.");
  return options;
}

/** Charges for the table and for copies of both strings. @throws CommandError */
function payFor(budget: Budget, oneLength: number, otherLength: number): void {
  const cells = (oneLength + 1) * (otherLength + 1);
  if (cells * 4 > stringBytesMax)
    throw new CommandError(
      "ERR Insufficient memory, transient memory for LCS exceeds proto-max-bulk-len",
    );
  budget.hold(cells * 4 + oneLength);
  budget.pay(cells + oneLength * price.copiedByte + (oneLength + otherLength) * price.examinedByte);
}

/** lengths[i * (other.length + 1) + j]: length of the LCS of the first i and j bytes. */
function lengthsOf(budget: Budget, one: Uint8Array, other: Uint8Array): Uint32Array {
  const row = other.length + 1;
  const lengths = new Uint32Array((one.length + 1) * row);
  const rowsPerCheck = Math.ceil(cellsPerCheck / row);
  for (let i = 1; i <= one.length; i++) {
    if (i % rowsPerCheck === 0) budget.checkTime();
    const byte = one[i - 1];
    for (let j = 1; j <= other.length; j++) {
      const at = i * row + j;
      const above = lengths[at - row];
      const before = lengths[at - 1];
      if (byte === other[j - 1]) lengths[at] = lengths[at - row - 1] + 1;
      else lengths[at] = above > before ? above : before;
    }
  }
  return lengths;
}

/** Walks back from the end. Writes the subsequence to `result` and its ranges to `matches`. */
function walk(
  one: Uint8Array,
  other: Uint8Array,
  lengths: Uint32Array,
  result: Uint8Array,
): Match[] {
  const row = other.length + 1;
  const matches: Match[] = [];
  let i = one.length;
  let j = other.length;
  let left = result.length;
  let run = 0;
  const close = (): void => {
    if (run > 0) matches.push({ one: i, other: j, length: run });
    run = 0;
  };
  while (i > 0 && j > 0) {
    if (one[i - 1] === other[j - 1]) {
      left -= 1;
      result[left] = one[i - 1];
      run += 1;
      i -= 1;
      j -= 1;
      continue;
    }
    close();
    if (lengths[(i - 1) * row + j] > lengths[i * row + j - 1]) i -= 1;
    else j -= 1;
  }
  close();
  return matches;
}

function writeMatches(matches: Match[], total: number, options: Options, reply: Reply): void {
  const shown = matches.filter((match) => match.length >= options.matchLengthMin);
  reply.map(2);
  reply.bulkText("matches");
  reply.array(shown.length);
  for (const { one, other, length } of shown) {
    reply.array(options.withMatchLength ? 3 : 2);
    for (const start of [one, other]) {
      reply.array(2);
      reply.integer(start);
      reply.integer(start + length - 1);
    }
    if (options.withMatchLength) reply.integer(length);
  }
  reply.bulkText("len");
  reply.integer(total);
}

function run({ keyspace, db }: CommandContext, { one, other, args }: Parsed, reply: Reply): void {
  const types = [db.typeOf(one), db.typeOf(other)];
  if (types.some((type) => type !== null && type !== "string"))
    throw new CommandError("ERR The specified keys must contain string values");
  // `typeOf` has already counted both lookups.
  keyspace.execution.ignoreLookups();
  const options = optionsOf(args);
  const empty = Buffer.alloc(0);
  payFor(db.budget, Math.max(0, db.stringLength(one)), Math.max(0, db.stringLength(other)));
  // Copy the view of the first key, because reading the second key may move it.
  const first = Buffer.from(db.getString(one) ?? empty);
  const second = db.getString(other) ?? empty;
  const lengths = lengthsOf(db.budget, first, second);
  const total = lengths.at(-1) ?? 0;
  if (options.length) {
    reply.integer(total);
    return;
  }
  const result = Buffer.alloc(total);
  const matches = walk(first, second, lengths, result);
  if (options.index) writeMatches(matches, total, options, reply);
  else reply.bulk(result);
}

export const lcs = defineCommand<Parsed>({
  name: "lcs",
  code: 0,
  arity: -3,
  flags: ["readonly"],
  keys: { first: 1, last: 2, step: 1 },
  group: "string",
  since: "7.0.0",
  summary: "Finds the longest subsequence that two strings share",
  complexity: "O(product of the two lengths)",
  arguments: "key1@0 key2@0 len=? idx=? min-match-len:integer=MINMATCHLEN? withmatchlen=?",
  parse: (args) => ({ one: args.bytes(0), other: args.bytes(1), args }),
  run,
});
