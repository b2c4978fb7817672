/**
 * BZPOPMAX key [key ...] timeout
 *
 * Removes the member with the highest score from the first sorted set that exists, or waits up to
 * `timeout` seconds for one. Reply: an array of key, member and score; a nil array after the
 * timeout. Complexity: O(log N). https://redis.io/docs/latest/commands/bzpopmax/
 * @module
 */
import { defineBlocking } from "../blocking.ts";
import { type BlockingPop, parseBlockingPop, waitsForMember } from "./blocking-pop.ts";

export const bzpopmax = defineBlocking<BlockingPop>({
  name: "bzpopmax",
  code: 0x080f,
  arity: -3,
  flags: ["write", "noscript", "blocking", "fast"],
  keys: { first: 1, last: -2, step: 1 },
  keySpecs: [{ flags: "RW access delete" }],
  frees: true,
  group: "sorted-set",
  since: "5.0.0",
  summary:
    "Remove and return the member with the highest score from one or more sorted sets, " +
    "or block until one is available",
  complexity: "O(log(N)) with N being the number of elements in the sorted set.",
  parse: parseBlockingPop,
  waits: waitsForMember("max"),
});
