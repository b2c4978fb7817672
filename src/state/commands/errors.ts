/**
 * Error replies that several commands share, with Redis's exact wording, because clients and their
 * test suites compare them.
 * @module
 */
import { CommandError } from "../keyspace/errors.ts";

export const integerText = "ERR value is not an integer or out of range";
export const floatText = "ERR value is not a valid float";

export const syntaxError = (): CommandError => new CommandError("ERR syntax error");
export const notAnInteger = (): CommandError => new CommandError(integerText);
export const notAFloat = (): CommandError => new CommandError(floatText);
export const noSuchKey = (): CommandError => new CommandError("ERR no such key");
export const sameObject = (): CommandError =>
  new CommandError("ERR source and destination objects are the same");
export const badExpire = (command: string): CommandError =>
  new CommandError(`ERR invalid expire time in '${command}' command`);
export const databaseRange = (): CommandError => new CommandError("ERR DB index is out of range");

const nameInErrorBytesMax = 1 << 16;

/**
 * Formats a name for an error reply. Redis truncates it at a zero byte, and two full names might
 * not fit in a string.
 */
export const nameInError = (name: Buffer): string =>
  name.toString("latin1", 0, nameInErrorBytesMax).split("\0", 1)[0];

/** @param count - Number of arguments without the name of the command or container. */
export function arityFits(arity: number, count: number): boolean {
  return arity >= 0 ? count + 1 === arity : count + 1 >= -arity;
}

/** @param command - Full name in lower case, such as "object|encoding" for a subcommand. */
export const arityText = (command: string): string =>
  `ERR wrong number of arguments for '${command}' command`;
export const wrongArity = (command: string): CommandError => new CommandError(arityText(command));

/** The start of the error for a transaction in which no command was executed. */
export const transactionRefused = "EXECABORT Transaction discarded because of: ";

/** The reply to a write while there are fewer followers than `min-replicas-to-write` requires. */
export const outOfMemory = "OOM command not allowed when used memory > 'maxmemory'.";
export const noReplicas = "NOREPLICAS Not enough good replicas to write.";
