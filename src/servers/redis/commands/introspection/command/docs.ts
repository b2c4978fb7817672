/**
 * COMMAND DOCS: a map from the names of commands to their `CommandDocs` and subcommands.
 * @module
 */
import type { Reply } from "../../../../../resp/reply.ts";
import { type Argument, parseArguments } from "../../../../../state/commands/syntax.ts";
import type { TableEntry } from "../../../context.ts";
import { moduleOf } from "../../../modules.ts";

type Write = (reply: Reply) => void;
type Field = readonly [name: string, value: Write];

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
): Field[] {
  const write: Write = (reply) => {
    reply.array(items.length);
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
    ...text("display_text", argument.shown),
    ...(keySpec < 0 ? [] : [["key_spec_index", (to: Reply) => to.integer(keySpec)] as const]),
    ...text("token", token),
    ...text("since", since),
    ...text("deprecated_since", deprecatedSince),
    ...flags("flags", argument.flags),
    ...list("arguments", inner, writeArgument),
  ]);
}

export function writeDocs(reply: Reply, entries: readonly TableEntry[]): void {
  reply.map(entries.length);
  for (const entry of entries) {
    const about = entry.spec ?? entry.server!;
    const subcommands = [...(entry.subcommands?.values() ?? [])];
    const { deprecated } = about;
    const module = moduleOf(about.group);
    reply.bulkText(entry.name);
    writeFields(reply, [
      ...text("summary", about.summary),
      ...text("since", about.since),
      ...text("group", module === undefined ? about.group : "module"),
      ...text("complexity", about.complexity),
      ...text("module", module),
      ...flags("doc_flags", [
        ...(deprecated ? ["deprecated"] : []),
        ...(about.isSystem ? ["syscmd"] : []),
      ]),
      ...text("deprecated_since", deprecated?.since),
      ...text("replaced_by", deprecated && `\`${deprecated.use}\``),
      ...list("arguments", parseArguments(about.arguments ?? ""), writeArgument),
      ...(subcommands.length === 0
        ? []
        : [["subcommands", (to: Reply) => writeDocs(to, subcommands)] as const]),
    ]);
  }
}
