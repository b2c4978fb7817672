/**
 * Estimates how many bytes of values a part of the changes touches. Hazard: a transaction of
 * Strongroom refuses further commands after 256 MiB, and an EXPIRE of a large string counts as much
 * as the string.
 * @module
 */
import type { Word } from "../../resp/requests.ts";
import type { RedisClient } from "../client.ts";
import type { Changes } from "./changes.ts";

/** Commands that change or copy the string that their first argument names. */
const changing = new Set([
  ...["append", "setrange", "setbit", "bitfield", "copy", "rename", "renamenx", "move"],
  ...["expire", "pexpire", "expireat", "pexpireat", "persist", "getex"],
]);

/** Bytes that a string has at least after the command, according to its offset. */
function grownTo(name: string, words: readonly Word[]): number {
  if (name === "setrange") return Number(String(words[2])) + words[3].length;
  if (name === "setbit") return Number(String(words[2])) / 8;
  return 0;
}

/** The weight of each part in bytes. */
export async function weigh(
  target: RedisClient,
  database: number,
  parts: readonly Changes[],
): Promise<number[]> {
  const weights = parts.map(() => 0);
  const asked: (readonly Word[])[] = [["SELECT", String(database)]];
  /** The part for which each question was asked; -1 for SELECT. */
  const owners = [-1];
  for (const [n, { commands }] of parts.entries())
    for (const words of commands) {
      const name = String(words[0]).toLowerCase();
      if (name === "select") asked.push(words);
      else if (changing.has(name)) asked.push(["STRLEN", words[1]]);
      else continue;
      owners.push(name === "select" ? -1 : n);
      weights[n] = weights[n] + grownTo(name, words);
    }
  if (owners.every((owner) => owner < 0)) return weights;
  const replies = await target.exchange([...asked, ["SELECT", "0"]]);
  for (const [at, owner] of owners.entries()) {
    const length = replies[at];
    // Other types have small records.
    if (owner >= 0 && typeof length === "number") weights[owner] = (weights[owner] ?? 0) + length;
  }
  return weights;
}
