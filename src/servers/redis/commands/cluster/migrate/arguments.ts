/**
 * Parses the arguments of MIGRATE, with the checks and errors of Redis 7.0 in the same order.
 * @module
 */

import type { Args } from "../../../../../state/commands/args.ts";
import { ByteNames } from "../../../../../state/commands/distinct.ts";
import { syntaxError } from "../../../../../state/commands/errors.ts";
import { CommandError } from "../../../../../state/keyspace/errors.ts";

export interface MigrateRequest {
  readonly host: string;
  readonly port: number;
  /** The target database, as text. */
  readonly database: string;
  readonly timeoutMs: number;
  readonly copies: boolean;
  readonly replaces: boolean;
  /** The arguments of AUTH, or null if there are none. */
  readonly login: readonly Buffer[] | null;
  /** Contains no duplicates. */
  readonly keys: readonly Buffer[];
}

const keyAt = 2;
const optionsFrom = 5;
const timeoutMsDefault = 1000;
const timeoutMsMax = 2 ** 31 - 1;

/**
 * The position of the word KEYS, or -1 if it is absent. Note that a password could also be "KEYS".
 */
function keysOptionAt(args: Args): number {
  for (let at = optionsFrom; at < args.count; at++) {
    if (args.is(at, "keys")) return at;
    if (args.is(at, "auth")) at++;
    else if (args.is(at, "auth2")) at += 2;
  }
  return -1;
}

/** Positions of the keys in `args`. */
export function migratedKeys(args: Args): number[] {
  const option = keysOptionAt(args);
  if (option < 0 || args.length(keyAt) > 0) return [keyAt];
  return Array.from({ length: args.count - option - 1 }, (_, n) => option + 1 + n);
}

/**
 * Copies the arguments, because the command runs after their buffer has been reused. @throws
 * CommandError
 */
export function parseMigrate(args: Args): MigrateRequest {
  const copyOf = (at: number): Buffer => Buffer.from(args.bytes(at));
  const end = keysOptionAt(args);
  let copies = false;
  let replaces = false;
  let login: Buffer[] | null = null;
  for (let at = optionsFrom; at < (end < 0 ? args.count : end); at++) {
    const words = args.is(at, "auth") ? 1 : args.is(at, "auth2") ? 2 : 0;
    if (args.is(at, "copy")) copies = true;
    else if (args.is(at, "replace")) replaces = true;
    else if (words === 0 || at + words >= args.count) throw syntaxError();
    else {
      login = Array.from({ length: words }, (_, n) => copyOf(at + 1 + n));
      at += words;
    }
  }
  if (end >= 0 && args.length(keyAt) > 0)
    throw new CommandError(
      "ERR When using MIGRATE KEYS option, the key argument must be set to the empty string",
    );
  const timeout = args.long(4);
  const names = new ByteNames();
  const keys = new Map(migratedKeys(args).map((at) => [names.of(args.bytes(at)), copyOf(at)]));
  return {
    host: args.text(0),
    port: Number.parseInt(args.text(1), 10) || 0,
    database: String(args.int64(3)),
    timeoutMs: timeout <= 0 ? timeoutMsDefault : Math.min(timeout, timeoutMsMax),
    copies,
    replaces,
    login,
    keys: [...keys.values()],
  };
}
