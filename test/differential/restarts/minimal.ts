/**
 * Reduces steps after which two servers differ to a short script, in the format of
 * `src/state/commands/testing/script.ts`.
 * @module
 */
import { showReply } from "../../../src/state/commands/testing/script.ts";
import { RawClient } from "../client.ts";
import { isEvent, nameOf, type Pair, type Step } from "./pair.ts";
import { shrink } from "./shrink.ts";

export const shrinkMsMax = 90_000;

/** With fewer arguments, the results of these commands are random or in any order. */
const fragile = /^(spop|sort|geo)|scan$/;

/** A word as a person types it. */
function quoted(word: Buffer): string {
  const text = word.toString("latin1");
  if (/^[\x21\x23-\x26\x28-\x5b\x5d-\x7e]+$/.test(text)) return text;
  const escaped = text.replace(/["\\]/g, "\\$&").replace(/[^\x20-\x7e]/g, (byte) => {
    return `\\x${byte.charCodeAt(0).toString(16).padStart(2, "0")}`;
  });
  return `"${escaped}"`;
}

export const lineOf = (step: Step): string => step.map(quoted).join(" ");

/** Removes steps, then arguments, as long as the servers differ. */
export async function minimalSteps(
  pair: Pair,
  steps: readonly Step[],
  resp3: boolean,
): Promise<readonly Step[]> {
  const deadline = performance.now() + shrinkMsMax;
  const failing = async (some: readonly Step[]): Promise<readonly Step[] | null> => {
    if (some.length === 0 || performance.now() > deadline) return null;
    await pair.reset(resp3);
    const difference = await pair.play(some);
    return difference && some.slice(0, difference.at + 1);
  };
  const without = (...names: string[]) => steps.filter((step) => !names.includes(nameOf(step)));
  // Restarts are slow, so they are removed first if they are not the cause.
  const failed =
    (await failing(without("restart", "evict"))) ?? (await failing(without("restart"))) ?? steps;
  let kept = await shrink(failed, failing);
  for (const [at, step] of kept.entries()) {
    const [name, ...args] = step as [Buffer, ...Buffer[]];
    if (step.some((word) => fragile.test(String(word).toLowerCase()))) continue;
    const before = kept.slice(0, at);
    const after = kept.slice(at + 1);
    const fewer = await shrink(args, async (some) =>
      (await failing([...before, [name, ...some], ...after])) ? some : null,
    );
    kept = [...before, [name, ...fewer], ...after];
  }
  return shrink(kept, failing);
}

/** The script with the replies of Redis in both protocols. */
export async function recorded(redisPort: number, steps: readonly Step[]): Promise<string> {
  const replies: string[][] = [];
  for (const protocol of ["2", "3"]) {
    const client = await RawClient.open(redisPort);
    await client.call("HELLO", protocol);
    await client.call("FLUSHALL");
    const shown: string[] = [];
    for (const step of steps)
      shown.push(
        isEvent(step) || nameOf(step) === "lapse" ? "" : showReply(await client.send(step)),
      );
    client.close();
    replies.push(shown);
  }
  const [resp2 = [], resp3 = []] = replies;
  const rows = steps.flatMap((step, i) => [
    `> ${lineOf(step)}`,
    ...(resp2[i] === "" ? [] : [resp2[i]]),
    ...(resp2[i] === resp3[i] ? [] : [`= ${resp3[i]}`]),
  ]);
  return ["# a difference", ...rows].join("\n");
}
