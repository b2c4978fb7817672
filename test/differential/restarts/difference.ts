/**
 * Describes a difference between Redis and Strongroom with the shortest script that reproduces it.
 * @module
 */
import { showReply } from "../../../src/state/commands/testing/script.ts";
import { lineOf, minimalSteps, recorded } from "./minimal.ts";
import type { Pair, Step } from "./pair.ts";

const lineLengthMax = 800;

/** Plays steps on empty databases. @returns a report if a reply differs. */
export async function differenceIn(
  pair: Pair,
  steps: readonly Step[],
  { seed, resp3 }: { readonly seed: number; readonly resp3: boolean },
): Promise<string | null> {
  await pair.reset(resp3);
  const difference = await pair.play(steps);
  if (difference === null) return null;
  const failed = steps.slice(0, difference.at + 1);
  const minimal = await minimalSteps(pair, failed, resp3);
  await pair.reset(resp3);
  const last = await pair.play(minimal);
  const { redis, strongroom } = last ?? difference;
  const script =
    last === null
      ? `not repeatable; the last steps:\n${failed.slice(-12).map(lineOf).join("\n")}`
      : await recorded(pair.redisPort, minimal);
  return [
    `STRONGROOM_SEEDS=${seed}, RESP${resp3 ? 3 : 2}`,
    script,
    `\nRedis:      ${showReply(redis)}\nStrongroom: ${showReply(strongroom)}\n`,
  ]
    .join("\n")
    .replace(new RegExp(`(.{${lineLengthMax}}).+`, "g"), "$1…");
}
