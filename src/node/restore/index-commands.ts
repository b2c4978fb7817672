/**
 * The search indexes of an export, as commands in the syntax of redis-cli. The RDB format of each
 * search module is private, so the definitions cannot go into the RDB file.
 * @module
 */
import { createWords } from "../../state/commands/search/create-words.ts";
import type { IndexCatalog } from "../../state/search/schema/catalog.ts";

function quoted(word: string): string {
  if (/^[\w.:$-]+$/.test(word)) return word;
  const escaped = (text: string) => `\\x${text.charCodeAt(0).toString(16).padStart(2, "0")}`;
  return `"${word.replace(/[^ -~]|["\\]/g, escaped)}"`;
}

/** One line for each index and each alias. */
export function indexCommands(catalog: IndexCatalog): string {
  const commands = catalog.names.flatMap((name) => [
    createWords(name, catalog.definitionOf(name)),
    ...catalog.aliasesOf(name).map((alias) => ["FT.ALIASADD", alias, name]),
  ]);
  return commands.map((words) => `${words.map(quoted).join(" ")}\n`).join("");
}
