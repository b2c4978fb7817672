/**
 * Restores the key and field expiries that the import shifted into the far future. The application
 * may already be using the target, so a key that it changes in the meantime keeps its new expiry.
 * @module
 */
import type { Word } from "../../resp/requests.ts";
import { ReplyError, type Value } from "../../resp/values.ts";
import { type RedisClient, replyText, sideError } from "../client.ts";
import { checkStop, type Report } from "../report.ts";
import { scanKeys } from "../scan/source.ts";
import { keyCounts } from "../target.ts";
import { expiryShiftMs, isShifted } from "../times.ts";

const pageKeys = 4000;
const pageFields = 1000;
const hashesAtOnce = 200;

/** A key, or one of its fields. */
interface Timed {
  readonly key: Buffer;
  readonly field?: Buffer;
}

const asking = ({ key, field }: Timed): Word[] =>
  field === undefined ? ["PEXPIRETIME", key] : ["HPEXPIRETIME", key, "FIELDS", "1", field];

const setting = ({ key, field }: Timed, time: string): Word[] =>
  field === undefined ? ["PEXPIREAT", key, time] : ["HPEXPIREAT", key, time, "FIELDS", "1", field];

/** A read may fail only because the application has changed the key's type. */
async function read(target: RedisClient, commands: readonly Word[][]): Promise<Value[]> {
  const replies = await target.exchange(commands);
  for (const [n, reply] of replies.entries())
    if (reply instanceof ReplyError && reply.code !== "WRONGTYPE")
      throw sideError("target", `${commands[n][0]}: ${replyText(reply)}`);
  return replies;
}

/**
 * Returns false if some items remain, because a key changed concurrently or the values are too
 * large for one transaction. A later call skips the items that are done.
 */
async function restore(target: RedisClient, all: readonly Timed[]): Promise<boolean> {
  const watches = [...new Set(all.map(({ key }) => key))].map((key) => ["WATCH", key]);
  const times = (await read(target, [...watches, ...all.map(asking)])).slice(watches.length);
  const moved = all.flatMap((timed, n) => {
    const time = Number(times[n]);
    return isShifted(time) ? [setting(timed, String(time - expiryShiftMs))] : [];
  });
  if (moved.length === 0) {
    await target.call("UNWATCH");
    return true;
  }
  const result = (await target.exchange([["MULTI"], ...moved, ["EXEC"]])).at(-1);
  const refused = [result].flat().find((reply) => reply instanceof ReplyError);
  if (refused !== undefined && all.length === 1)
    throw sideError("target", `${moved[0][0]}: ${replyText(refused)}`);
  return Array.isArray(result) && refused === undefined;
}

async function restoreAll(target: RedisClient, all: readonly Timed[]): Promise<void> {
  while (all.length === 1) if (await restore(target, all)) return;
  if (all.length === 0 || (all.length <= pageKeys && (await restore(target, all)))) return;
  // Smaller batches are less likely to conflict with a busy application.
  const half = Math.ceil(all.length / 2);
  await restoreAll(target, all.slice(0, half));
  await restoreAll(target, all.slice(half));
}

async function restoreFields(target: RedisClient, hashes: readonly Buffer[]): Promise<void> {
  for (let open = hashes.map((key) => ({ key, cursor: "0" })); open.length > 0;) {
    const options = ["COUNT", String(pageFields), "NOVALUES"];
    const scans = open.map(({ key, cursor }) => ["HSCAN", key, cursor, ...options]);
    const pages = (await read(target, scans)).map((reply, n) => {
      const [cursor, fields] = Array.isArray(reply) ? (reply as [Buffer, Buffer[]]) : ["0", []];
      return { key: open[n].key, cursor: String(cursor), fields };
    });
    const filled = pages.filter(({ fields }) => fields.length > 0);
    const times = await read(
      target,
      filled.map(({ key, fields }) => [
        "HPEXPIRETIME",
        key,
        "FIELDS",
        `${fields.length}`,
        ...fields,
      ]),
    );
    const moved = filled.flatMap(({ key, fields }, n) =>
      fields
        .filter((_, at) => isShifted(Number((times[n] as Value[])[at])))
        .map((field) => ({ key, field })),
    );
    await restoreAll(target, moved);
    open = pages.filter(({ cursor }) => cursor !== "0");
  }
}

async function restorePage(target: RedisClient, keys: readonly Buffer[]): Promise<void> {
  const asked = ["PEXPIRETIME", "TYPE"].flatMap((name) => keys.map((key) => [name, key]));
  const replies = await read(target, asked);
  const moved = keys.filter((_, n) => isShifted(Number(replies[n]))).map((key) => ({ key }));
  await restoreAll(target, moved);
  const hashes = keys.filter((_, n) => replies[keys.length + n] === "hash");
  for (let at = 0; at < hashes.length; at += hashesAtOnce)
    await restoreFields(target, hashes.slice(at, at + hashesAtOnce));
}

/** @throws IMPORT_TARGET_FAILED, IMPORT_INTERRUPTED. A later call resumes the work. */
export async function restoreExpiries(target: RedisClient, report: Report): Promise<void> {
  let seen = 0;
  for (const database of (await keyCounts(target)).keys()) {
    await target.call("SELECT", String(database));
    for await (const keys of scanKeys(target)) {
      checkStop(report);
      await restorePage(target, keys);
      seen += keys.length;
      report.progress(`restoring expiries: ${seen} keys checked`);
    }
  }
  await target.call("SELECT", "0");
}
