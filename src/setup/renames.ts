/**
 * Interprets `rename-command NAME NEW-NAME`. As in Redis, the lines apply in order, and an empty
 * new name disables the command. Errors never repeat a name, because a new name is a secret.
 * @module
 */

import { type CommandRenames, lowerName, newNameBytesMax } from "../state/commands/renames.ts";
import { redisCommandNames } from "./command-names.ts";
import type { FileEntry } from "./file.ts";
import { invalid } from "./parse.ts";

const isCommand = (name: string): boolean => redisCommandNames.has(name);

/** @returns `renames` with one more line applied. @throws CONFIG_INVALID. */
export function withRename(renames: CommandRenames, { words, origin }: FileEntry): CommandRenames {
  const refusal = (problem: string) => invalid(origin, `rename-command: ${problem}`);
  if (words.length !== 2)
    throw refusal('takes the name of a command and its new name, or "" to disable the command');
  const [from, to] = words.map(lowerName);
  // A file and a flag may both disable the same command.
  if (to === "" && isCommand(from) && renames.nameOf(from) === "") return renames;
  if (from.includes("|"))
    throw refusal("a subcommand cannot be renamed. Forbid it with an ACL rule such as -config|set");
  const original = renames.originalOf(from);
  if (!isCommand(original))
    throw refusal("there is no such command. Correct the name, or remove the line");
  if (to.length > newNameBytesMax || /[ \t\r\n\0|]/.test(to))
    throw refusal(`the new name must have at most ${newNameBytesMax} bytes, without spaces or |`);
  if (to !== from && isCommand(renames.originalOf(to)))
    throw refusal("another command already has the new name");
  return renames.with(original, to);
}
