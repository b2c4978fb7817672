/**
 * Tracks the keys whose value in the target may differ from the source. Redis versions disagree
 * about some commands, so the target may reject one that the source executed, or get a different
 * result. If a command uses a suspect key, the keys that it changes become suspect too.
 * @module
 */
import type { Word } from "../../resp/requests.ts";
import type { KeyPlace } from "../findings.ts";
import { databasesIn, nameOf } from "./changes.ts";
import { keysOf } from "./routing.ts";
import { lacksTime } from "./series-commands.ts";

type Words = readonly Word[];

/** Each consists of a database number, a space, and a key with one character per byte. */
export type SuspectKeys = readonly string[];

export const suspectKeyOf = (database: number, key: Word): string =>
  `${database} ${Buffer.from(key).toString("latin1")}`;

export function placeOf(suspectKey: string): KeyPlace {
  const space = suspectKey.indexOf(" ");
  const key = Buffer.from(suspectKey.slice(space + 1), "latin1");
  return { database: Number(suspectKey.slice(0, space)), key };
}

/** Common commands that no version rejects if another version has executed them. */
const alwaysAccepted = new Set([
  ...["select", "publish", "spublish", "set", "setnx", "mset", "append", "del", "unlink"],
  ...["pexpireat", "persist", "rename", "incr", "incrby", "decr", "setbit", "pfadd"],
  ...["hset", "hmset", "hsetnx", "hdel", "hincrby", "sadd", "srem", "smove"],
  ...["lpush", "rpush", "lpop", "rpop", "lmove", "rpoplpush", "lrem", "ltrim"],
  ...["zadd", "zincrby", "zrem", "zpopmin", "zpopmax", "zremrangebyscore", "zremrangebyrank"],
  ...["lset", "linsert", "setrange", "hpexpireat", "hpersist", "hsetex"],
  ...["xadd", "xtrim", "xdel", "xack", "xclaim", "xgroup"],
]);

export const mayFail = (words: Words): boolean => !alwaysAccepted.has(nameOf(words));

/**
 * True if a command's result may depend on the server's version or platform, for example through
 * the order of elements with equal weights or the last digits of a distance.
 */
export function mayDiffer(words: Words): boolean {
  const name = nameOf(words);
  if (name === "sort") return words.slice(2).some((word) => /^by$/i.test(String(word)));
  // Before Redis 8, a document that has lost its last member is not deleted.
  if (name === "json.del" || name === "json.forget") return !/^[$.]$/.test(String(words[2] ?? "$"));
  // The last digits of a power depend on the platform.
  if (name === "json.numpowby") return true;
  return lacksTime(words) || name.startsWith("georadius") || name === "geosearchstore";
}

function swap(suspectKeys: Set<string>, [one, other]: number[]): void {
  const swapped = [...suspectKeys].map(placeOf).map(({ database, key }) => {
    return suspectKeyOf(database === one ? other : database === other ? one : database, key);
  });
  suspectKeys.clear();
  for (const suspectKey of swapped) suspectKeys.add(suspectKey);
}

function spread(suspectKeys: Set<string>, words: Words, database: number, isWrong: boolean): void {
  const name = nameOf(words);
  const keys = keysOf(words);
  const [other = database] = databasesIn(words);
  const places = keys.map(({ key, isChanged }, n) => ({
    suspectKey: suspectKeyOf(name === "copy" && n === 1 ? other : database, key),
    isChanged,
  }));
  if (name === "move") places.push({ suspectKey: suspectKeyOf(other, words[1]), isChanged: true });
  // SORT patterns can refer to any key.
  const hasPattern = name === "sort" && words.slice(2).some((word) => String(word).includes("*"));
  if (!isWrong && (name === "del" || name === "unlink"))
    for (const { suspectKey } of places) suspectKeys.delete(suspectKey);
  else if (isWrong || hasPattern || places.some(({ suspectKey }) => suspectKeys.has(suspectKey)))
    for (const { suspectKey, isChanged } of places) if (isChanged) suspectKeys.add(suspectKey);
}

/**
 * The suspect keys after the given commands.
 * @param database - The database selected before the first command.
 * @param isWrong - True for a command that may have had a different effect than in the source.
 */
export function suspectKeysAfter(
  before: SuspectKeys,
  commands: readonly Words[],
  database: number,
  isWrong: (words: Words, at: number) => boolean,
): SuspectKeys {
  const suspectKeys = new Set(before);
  let selected = database;
  for (const [at, words] of commands.entries()) {
    const name = nameOf(words);
    if (name === "select") [selected] = databasesIn(words);
    else if (name === "swapdb") swap(suspectKeys, databasesIn(words));
    else if (name === "flushall") suspectKeys.clear();
    else if (suspectKeys.size > 0 || isWrong(words, at))
      spread(suspectKeys, words, selected, isWrong(words, at));
  }
  return [...suspectKeys];
}

/** True if the command uses a suspect key. */
export const usesSuspectKey = (suspectKeys: SuspectKeys, words: Words, database: number): boolean =>
  suspectKeys.length > 0 &&
  keysOf(words).some(({ key }) => suspectKeys.includes(suspectKeyOf(database, key)));
