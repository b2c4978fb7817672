/**
 * Splits a command that the target rejects as too large into steps with the same result. Each step
 * depends only on the target's data and the number of elements already done, so another process can
 * resume after an interruption.
 * @module
 */
import type { Word } from "../../resp/requests.ts";
import type { Value } from "../../resp/values.ts";
import { partByRank } from "../../state/commands/sortedsets/parts.ts";
import { optionsOf } from "./stream-commands.ts";

interface Step {
  readonly words: readonly Word[];
  /** The number of elements done after this step, or null if the command is complete. */
  readonly done: number | null;
}

interface StepRequest {
  readonly words: readonly Word[];
  /** The number of elements that earlier steps have changed. */
  readonly done: number;
  /** The maximum number of elements in this step. */
  readonly size: number;
  /** Runs a read in the command's database. */
  ask(...words: Word[]): Promise<Value>;
}

type Splitter = (request: StepRequest) => Step | Promise<Step>;

const numberIn = (word: Word | undefined): number => Number(String(word));

/** The next step for `total` elements. @param wordsOf - Builds the command for a number of them. */
function next(
  { done, size }: StepRequest,
  total: number,
  wordsOf: (count: number) => Word[],
): Step {
  const count = Math.min(size, total - done);
  return { words: wordsOf(count), done: done + count < total ? done + count : null };
}

/** Commands with `width` arguments per element. */
const byArguments =
  (width: number, options = /^$/): Splitter =>
  (request) => {
    const { words, done } = request;
    let first = 2;
    while (words[first]?.length > 0 && options.test(String(words[first]))) first++;
    const from = first + done * width;
    return next(request, (words.length - first) / width, (count) => [
      ...words.slice(0, first),
      ...words.slice(from, from + count * width),
    ]);
  };

/** The length that a collection had before the first step. */
async function lengthBefore({ words, done, ask }: StepRequest, command: string): Promise<number> {
  return Number(await ask(command, words[1])) + done;
}

const popping =
  (lengthCommand: string): Splitter =>
  async (request) => {
    const [name, key, wanted] = request.words;
    if (wanted === undefined) return { words: request.words, done: null };
    const total = Math.min(numberIn(wanted), await lengthBefore(request, lengthCommand));
    return next(request, total, (count) => [name, key, String(count)]);
  };

const ranks = (key: Word, from: number, count: number): Word[] => [
  ...["ZREMRANGEBYRANK", key, String(from), String(from + count - 1)],
];

const byRank: Splitter = async (request) => {
  const [, key, start, stop] = request.words;
  const length = await lengthBefore(request, "ZCARD");
  const { from, count: total } = partByRank(length, numberIn(start), numberIn(stop), false);
  if (total === 0) return { words: request.words, done: null };
  return next(request, total, (count) => ranks(key, from, count));
};

/**
 * These commands are idempotent, so the steps shrink the range and the original command finishes
 * it.
 */
const byBounds =
  (countCommand: string, rangeCommand: string): Splitter =>
  async ({ words, done, size, ask }) => {
    const [, key, min, max] = words;
    if (Number(await ask(countCommand, key, min, max)) <= size) return { words, done: null };
    const [first] = (await ask(rangeCommand, key, min, max, "LIMIT", "0", "1")) as Buffer[];
    return { words: ranks(key, Number(await ask("ZRANK", key, first)), size), done: done + size };
  };

/** Removes the tail of the list first, then its head. */
const trimList: Splitter = async (request) => {
  const { words, done, size } = request;
  const [name, key, start, stop] = words;
  const length = await lengthBefore(request, "LLEN");
  const kept = partByRank(length, numberIn(start), numberIn(stop), false);
  const tail = kept.count === 0 ? length : length - kept.from - kept.count;
  const total = length - kept.count;
  if (done >= tail) return next(request, total, (count) => [name, key, String(count), "-1"]);
  const shortened = { ...request, size: Math.min(size, tail - done) };
  return next(shortened, total, (count) => [name, key, "0", String(-count - 1)]);
};

const removeMatches: Splitter = async (request) => {
  const [name, key, given, element] = request.words;
  const wanted = numberIn(given);
  const total = wanted === 0 ? Number.POSITIVE_INFINITY : Math.abs(wanted);
  const sign = wanted < 0 ? -1 : 1;
  const step = next(request, total, (count) => [name, key, String(sign * count), element]);
  const last = await request.ask("LPOS", key, element, "RANK", step.words[2]);
  return last === null ? { ...step, done: null } : step;
};

function idNumber(id: Word): bigint {
  const [ms, sequence = "0"] = String(id).split("-");
  return (BigInt(ms) << 64n) + BigInt(sequence);
}

/**
 * XTRIM and XADD can be preceded by steps that remove only entries which they would remove anyway.
 */
const trimStream: Splitter = async ({ words, done, size, ask }) => {
  const { trim, rule } = optionsOf(words);
  const key = words[1];
  const threshold = trim.at(-1);
  const whole = { words, done: null };
  if (threshold === undefined) return whole;
  const length = Number(await ask("XLEN", key));
  // ACKED may keep the entries that a step would remove.
  if (String(rule[0]).toLowerCase() === "acked" && done > length) return whole;
  const step = (...bound: Word[]) => ({
    words: ["XTRIM", key, ...bound, ...rule],
    done: done + size,
  });
  if (String(trim[0]).toLowerCase() === "maxlen")
    return length - size >= numberIn(threshold) ? step("MAXLEN", String(length - size)) : whole;
  const first = (await ask("XRANGE", key, "-", "+", "COUNT", String(size + 1))) as Buffer[][];
  const bound = first[size]?.[0];
  return bound !== undefined && idNumber(bound) <= idNumber(threshold)
    ? step("MINID", bound)
    : whole;
};

const splitters: ReadonlyMap<string, Splitter> = new Map([
  ...["hdel", "sadd", "srem", "zrem", "lpush", "rpush", "xdel"].map(
    (name) => [name, byArguments(1)] as const,
  ),
  ["hset", byArguments(2)],
  ["hmset", byArguments(2)],
  ["zadd", byArguments(2, /^(nx|xx|gt|lt|ch|incr)$/i)],
  ["lpop", popping("LLEN")],
  ["rpop", popping("LLEN")],
  ["zpopmin", popping("ZCARD")],
  ["zpopmax", popping("ZCARD")],
  ["zremrangebyrank", byRank],
  ["zremrangebyscore", byBounds("ZCOUNT", "ZRANGEBYSCORE")],
  ["zremrangebylex", byBounds("ZLEXCOUNT", "ZRANGEBYLEX")],
  ["ltrim", trimList],
  ["lrem", removeMatches],
  ["xtrim", trimStream],
  ["xadd", trimStream],
]);

/** The next step of a command. A command that cannot be split is its only step. */
export async function nextStep(request: StepRequest): Promise<Step> {
  const { words } = request;
  const split = splitters.get(String(words[0]).toLowerCase());
  return split === undefined ? { words, done: null } : split(request);
}
