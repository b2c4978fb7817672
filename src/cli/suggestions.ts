/**
 * Suggests a command for a word that is not one. Commander only finds misspellings among the
 * commands of one level. This also finds subcommands, and the words that other tools use.
 * @module
 */
import type { Command } from "commander";
import { editDistance } from "../base/edit-distance.ts";
import { findSetting } from "../settings/table.ts";

const synonyms: Readonly<Record<string, readonly string[]>> = {
  serve: ["start", "run", "server", "up", "init", "redis-server", "valkey-server"],
  status: ["info", "ping", "stats"],
  console: ["ui", "web", "gui", "dashboard"],
  cli: ["redis-cli", "valkey-cli", "client", "shell", "connect", "get", "set"],
  keygen: ["genkey", "generate-key"],
  import: ["migrate"],
  "backup export": ["dump"],
};

/** Advice for words that no command corresponds to. */
const advice: readonly (readonly [words: RegExp, text: string])[] = [
  [/^(stop|shutdown|down|restart)$/, "To stop a node, press Ctrl-C or send it SIGTERM."],
];

/** The commands that the word may stand for, each as its words after "strongroom". */
function commandsLike(program: Command, word: string): string[] {
  const synonym = Object.keys(synonyms).find((name) => synonyms[name].includes(word));
  if (synonym !== undefined) return [synonym];
  const paths = program.commands.flatMap((outer) => [
    [outer.name()],
    ...outer.commands.map((inner) => [outer.name(), inner.name()]),
  ]);
  // A subcommand counts as slightly further away, so that `stauts` suggests only `status`.
  const distanceTo = (path: string[]): number =>
    Math.min(editDistance(word, path[path.length - 1]), editDistance(word, path.join("-"))) +
    (path.length - 1) / 2;
  const least = Math.min(...paths.map(distanceTo));
  if (least >= Math.min(3, 1 + word.length / 4)) return [];
  return paths.filter((path) => distanceTo(path) === least).map((path) => path.join(" "));
}

/**
 * @param word - The first argument of the command line, or the one after `help`.
 * @returns the lines of an error message, or null if Commander should handle the word.
 */
export function unknownCommand(program: Command, word: string): string[] | null {
  if (findSetting(/^--([\w-]+)/.exec(word)?.[1] ?? "") !== null)
    return [
      "error: the command must come before its options",
      "(To start a node: strongroom serve …)",
    ];
  const isKnown = word === "help" || program.commands.some((command) => command.name() === word);
  if (isKnown || !/^\w[\w-]{0,40}$/.test(word)) return null;
  const lowerCase = word.toLowerCase();
  const similar = commandsLike(program, lowerCase).map((words) => `\`strongroom ${words}\``);
  const hint =
    advice.find(([words]) => words.test(lowerCase))?.[1] ??
    (similar.length > 0 ? `Did you mean ${similar.join(" or ")}?` : "See `strongroom --help`.");
  return [`error: unknown command '${word}'`, `(${hint})`];
}
