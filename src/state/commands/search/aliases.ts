/**
 * FT.ALIASADD alias index, FT.ALIASUPDATE alias index, FT.ALIASDEL alias and FT.ALIASLIST index
 *
 * An alias is a second name for an index. Changing one requires write access to the keys of the
 * index that it refers to, both before and after the change.
 * https://redis.io/docs/latest/commands/ft.aliasadd/
 * @module
 */
import { CommandError } from "../../keyspace/errors.ts";
import type { ArgumentReader } from "./arguments.ts";
import { defineListCommand, defineSearchCommand, replyTexts, type SearchCall } from "./define.ts";

function parseAlias(reader: ArgumentReader) {
  return { alias: reader.name("the alias"), name: reader.name("the index") };
}

function setAlias(call: SearchCall, alias: string, name: string, mayExist: boolean): void {
  const { catalog } = call;
  if (catalog.textOf(name) === undefined)
    throw new CommandError("Unknown index name (or name is an alias itself)");
  call.definitionToChange(name);
  if (catalog.textOf(alias) !== undefined)
    throw new CommandError("Alias conflicts with an existing index name");
  const former = catalog.targetOf(alias);
  if (former !== undefined && !mayExist) throw new CommandError("Alias already exists");
  if (former !== undefined) call.definitionToChange(former);
  catalog.setAlias(alias, name);
}

export const ftAliasadd = defineSearchCommand({
  name: "ft.aliasadd",
  code: 0x0f04,
  arity: 3,
  summary: "Adds an alias for a search index",
  complexity: "O(1)",
  arguments: "alias index",
  parse: parseAlias,
  run(call, { alias, name }, reply) {
    setAlias(call, alias, name, false);
    reply.ok();
  },
});

export const ftAliasupdate = defineSearchCommand({
  name: "ft.aliasupdate",
  code: 0x0f05,
  arity: 3,
  summary: "Adds an alias, or points it to another search index",
  complexity: "O(1)",
  arguments: "alias index",
  parse: parseAlias,
  run(call, { alias, name }, reply) {
    setAlias(call, alias, name, true);
    reply.ok();
  },
});

export const ftAliasdel = defineSearchCommand({
  name: "ft.aliasdel",
  code: 0x0f06,
  arity: 2,
  frees: true,
  summary: "Removes an alias of a search index",
  complexity: "O(1)",
  arguments: "alias",
  parse: (reader) => reader.name("the alias"),
  run(call, alias, reply) {
    const name = call.catalog.targetOf(alias);
    if (name === undefined) throw new CommandError("Alias does not exist");
    call.definitionToChange(name);
    call.catalog.deleteAlias(alias);
    reply.ok();
  },
});

export const ftAliaslist = defineListCommand({
  name: "ft.aliaslist",
  arity: 2,
  summary: "Lists the aliases of a search index",
  complexity: "O(aliases)",
  arguments: "index",
  parse: (reader) => reader.name("the index"),
  indexOf: () => null,
  list: (call, index) => call.catalog.aliasesOf(call.handleOf(index).name),
  combine: ([aliases]) => aliases,
  write: replyTexts,
});
