/**
 * Moves the expiries back that the import has moved into the far future. The application may
 * already use the target: a key that it changes meanwhile keeps the application's expiry.
 * @module
 */
import { ReplyError } from "../../resp/values.ts";
import { type RedisClient, replyText, sideError } from "../client.ts";
import type { Report } from "../report.ts";
import { expiryShiftMs } from "./expiry.ts";

const pageKeys = 4000;

/** Databases in which a key has an expiry. */
async function databasesOf(target: RedisClient): Promise<string[]> {
  const info = String(await target.call("INFO", "keyspace"));
  return [...info.matchAll(/^db(\d+):keys=\d+,expires=[1-9]/gm)].map(([, number]) =>
    String(number),
  );
}

/**
 * Returns false if some keys are not done: one of them changed meanwhile, or the values are too
 * large for one transaction. Keys that are done do not count when it is called again.
 */
async function restore(target: RedisClient, keys: readonly Buffer[]): Promise<boolean> {
  const asked = keys.map((key) => ["PEXPIRETIME", key]);
  const times = (await target.exchange([["WATCH", ...keys], ...asked])).slice(1).map(Number);
  const moved = keys.flatMap((key, n) => {
    const time = times[n] - expiryShiftMs;
    return time >= 0 ? [["PEXPIREAT", key, String(time)]] : [];
  });
  if (moved.length === 0) {
    await target.call("UNWATCH");
    return true;
  }
  const result = (await target.exchange([["MULTI"], ...moved, ["EXEC"]])).at(-1);
  const refused = [result].flat().find((reply) => reply instanceof ReplyError);
  if (refused !== undefined && keys.length === 1)
    throw sideError("target", `PEXPIREAT: ${replyText(refused)}`);
  return Array.isArray(result) && refused === undefined;
}

/** The keys whose expiry is a moved one. */
async function movedOf(target: RedisClient, keys: readonly Buffer[]): Promise<Buffer[]> {
  const times = await target.exchange(keys.map((key) => ["PEXPIRETIME", key]));
  return keys.filter((_, n) => Number(times[n]) >= expiryShiftMs);
}

async function restorePage(target: RedisClient, keys: readonly Buffer[]): Promise<void> {
  if (keys.length === 0 || (await restore(target, keys))) return;
  // Smaller parts have a better chance against a busy application.
  const half = Math.ceil(keys.length / 2);
  await restorePage(target, keys.slice(0, half));
  await restorePage(target, keys.slice(half));
}

/** @throws IMPORT_TARGET_FAILED. A later call continues. */
export async function restoreExpiries(target: RedisClient, report: Report): Promise<void> {
  let seen = 0;
  for (const database of await databasesOf(target)) {
    await target.call("SELECT", database);
    let cursor = "0";
    do {
      const page = await target.call("SCAN", cursor, "COUNT", String(pageKeys));
      const [next, keys] = page as [Buffer, Buffer[]];
      await restorePage(target, await movedOf(target, keys));
      seen += keys.length;
      report.progress(`restoring expiries: ${seen} keys checked`);
      cursor = String(next);
    } while (cursor !== "0");
  }
  await target.call("SELECT", "0");
}
