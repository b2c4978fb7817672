/**
 * COMMAND DOCS: a map from names to summary, since, group, complexity, history, arguments and
 * subcommands. History and arguments are those of Redis 7.0 (documentation.json, which
 * scripts/command-docs.ts writes), for every command that Redis has.
 * @module
 */
import type { Reply } from "../../../../../resp/reply.ts";
import type { TableEntry } from "../../../context.ts";
import { type Argument, parseArguments } from "./arguments.ts";
import documentation from "./documentation.json" with { type: "json" };

interface Documentation {
  /** Separated by spaces. */
  readonly flags?: string;
  readonly deprecatedSince?: string;
  readonly replacedBy?: string;
  /** Lines "version change". */
  readonly history?: string;
  readonly arguments?: string;
}

type Write = (reply: Reply) => void;
type Field = readonly [name: string, value: Write];

const documented: Readonly<Record<string, Documentation>> = documentation;

function text(name: string, value: string | undefined | null): Field[] {
  return value === undefined || value === null ? [] : [[name, (reply) => reply.bulkText(value)]];
}

function flags(name: string, words: readonly string[]): Field[] {
  const write: Write = (reply) => {
    reply.set(words.length);
    for (const word of words) reply.simple(word);
  };
  return words.length === 0 ? [] : [[name, write]];
}

function list<Item>(
  name: string,
  items: readonly Item[],
  writeItem: (reply: Reply, item: Item) => void,
  kind: "array" | "set" = "array",
): Field[] {
  const write: Write = (reply) => {
    reply[kind](items.length);
    for (const item of items) writeItem(reply, item);
  };
  return items.length === 0 ? [] : [[name, write]];
}

function writeFields(reply: Reply, fields: readonly Field[]): void {
  reply.map(fields.length);
  for (const [name, write] of fields) {
    reply.bulkText(name);
    write(reply);
  }
}

function writeArgument(reply: Reply, argument: Argument): void {
  const { name, type, keySpec, token, since, deprecatedSince, inner } = argument;
  writeFields(reply, [
    ...text("name", name),
    ...text("type", type),
    ...(keySpec < 0 ? [] : [["key_spec_index", (to: Reply) => to.integer(keySpec)] as const]),
    ...text("token", token),
    ...text("since", since),
    ...text("deprecated_since", deprecatedSince),
    ...flags("flags", argument.flags),
    ...list("arguments", inner, writeArgument),
  ]);
}

function writeChange(reply: Reply, line: string): void {
  const space = line.indexOf(" ");
  reply.array(2);
  reply.bulkText(line.slice(0, space));
  reply.bulkText(line.slice(space + 1));
}

export function writeDocs(reply: Reply, entries: readonly TableEntry[]): void {
  reply.map(entries.length);
  for (const entry of entries) {
    const about = entry.spec ?? entry.server!;
    const subcommands = [...(entry.subcommands?.values() ?? [])];
    const more = documented[entry.name] ?? {};
    reply.bulkText(entry.name);
    writeFields(reply, [
      ...text("summary", about.summary),
      ...text("since", about.since),
      ...text("group", entry.spec?.group ?? entry.server?.group ?? "server"),
      ...text("complexity", about.complexity),
      ...flags("doc_flags", more.flags?.split(" ") ?? []),
      ...text("deprecated_since", more.deprecatedSince),
      ...text("replaced_by", more.replacedBy),
      ...list("history", more.history?.split("\n") ?? [], writeChange, "set"),
      ...list("arguments", parseArguments(more.arguments ?? ""), writeArgument),
      ...(subcommands.length === 0
        ? []
        : [["subcommands", (to: Reply) => writeDocs(to, subcommands)] as const]),
    ]);
  }
}
