/**
 * Sends commands so that each one reaches the log, which pins its reply and its cost.
 * @module
 */
import { isWrite } from "../../../src/state/commands/command.ts";
import { commandNamed } from "../../../src/state/commands/table.ts";
import type { Argument, Client } from "../../support/resp.ts";

export type Command = readonly Argument[];

export const lines = (text: string): string[][] =>
  text.split(/[\n;]/).map((line) => line.trim().split(" "));

/** The log is encrypted and cannot be compressed, so most recorded commands must be short. */
export const fits = (command: Command, bytesMax: number): boolean =>
  command.join("").length <= bytesMax;

/** Runs the reads through a script, because they are not logged otherwise. */
export async function sendLogged(client: Client, commands: readonly Command[]): Promise<void> {
  const logged = commands.map((words) => {
    const spec = commandNamed(String(words[0]));
    const isDirect = spec?.group === "scripting" || (spec && isWrite(spec) && !spec.waits);
    return isDirect ? words : ["EVAL", "return redis.pcall(unpack(ARGV))", 0, ...words];
  });
  for (let at = 0; at < logged.length; at += 10)
    await Promise.all(client.sendAll(logged.slice(at, at + 10)));
}
