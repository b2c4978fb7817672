/**
 * Accepts the command line of `redis-server`, where each redis.conf line can be a flag:
 * `--save 60 1 --appendonly yes`. Such a flag takes all words up to the next flag, which a
 * conventional parser cannot express. So these flags are taken out first, and are then treated
 * like additional lines at the end of the configuration file.
 * @module
 */
import { meaningOf } from "../../servers/redis/config/lines.ts";
import { findSetting } from "../../settings/table.ts";
import { bytesOf, type FileEntry, textOf, wordsIn } from "../../setup/file.ts";
import { directives, renamed } from "../../setup/from-file.ts";

const isFlag = (word: string): boolean => word.startsWith("--");

/** True for a name that redis.conf accepts but that is not a flag of `serve` itself. */
function isOfRedis(name: string): boolean {
  if (findSetting(name) !== null) return false;
  return directives.has(name) || renamed.has(name) || meaningOf(name, [""]) !== null;
}

/** Splits an argument such as "--save 60 1", which is common in Kubernetes manifests. */
function splitFlag(argument: string): string[] {
  const flag = /^--[\w-]+(?=\s)/.exec(argument)?.[0];
  return flag === undefined ? [argument] : wordsIn(bytesOf(argument), flag).map(textOf);
}

/**
 * @param argv - The arguments of `serve` or `cluster join`.
 * @returns the Redis flags as lines, and all other arguments.
 * @throws CONFIG_INVALID for an argument with an unclosed quote.
 */
export function takeRedisFlags(argv: readonly string[]): { lines: FileEntry[]; rest: string[] } {
  const left = [...argv];
  const lines: FileEntry[] = [];
  const rest: string[] = [];
  const takeWords = (): string[] => {
    const end = left.findIndex(isFlag);
    return left.splice(0, end < 0 ? left.length : end);
  };
  while (left.length > 0 && left[0] !== "--") {
    const [argument, ...values] = splitFlag(left.shift() as string);
    left.unshift(...values);
    const [, given = "", attached] = /^--([\w-]+)(?:=(.*))?$/s.exec(argument) ?? [];
    const name = given.toLowerCase();
    const row = findSetting(name);
    // Like the same line in a file, `--appendfsync no` is reported as having no effect.
    if (isOfRedis(name) || (name === "appendfsync" && (attached ?? left[0]) === "no")) {
      const words = attached === undefined ? takeWords() : [attached];
      // Redis reads a bare `--save` as `--save ""`.
      if (words.length === 0 && name === "save") words.push("");
      lines.push({ name, words: words.map(bytesOf), origin: `--${name}` });
    } else if (row === null || row.kind === "switch" || attached !== undefined) rest.push(argument);
    else if (row.kind === "list" && row.redis === true) rest.push(argument, takeWords().join(" "));
    // The value may itself look like a flag, as a password can.
    else rest.push(argument, ...left.splice(0, 1));
  }
  return { lines, rest: [...rest, ...left] };
}
