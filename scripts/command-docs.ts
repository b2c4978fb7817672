/**
 * Writes the arguments, histories and deprecations of all commands to documentation.json, from what
 * COMMAND DOCS of a running redis-server 7.0 says:
 *
 *     redis-server --port 7000 &
 *     sh scripts/run.sh scripts/command-docs.ts 7000
 * @module
 */
import { writeFileSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { RawClient } from "../test/differential/client.ts";
import { readTree, type Tree } from "../test/differential/wire.ts";

const path = new URL(
  "../src/servers/redis/commands/introspection/command/documentation.json",
  import.meta.url,
);

type Fields = Map<string, Tree>;

function items(tree: Tree | undefined): Tree[] {
  return tree === undefined || typeof tree === "string" ? [] : tree.items;
}

function fieldsOf(tree: Tree | undefined): Fields {
  const found = new Map<string, Tree>();
  const all = items(tree);
  for (let i = 0; i < all.length; i += 2) found.set(textOf(all[i]), all[i + 1]);
  return found;
}

/** Without the type. */
function textOf(tree: Tree | undefined): string {
  return typeof tree === "string" ? tree.slice(1) : "";
}

const marks: Readonly<Record<string, string>> = {
  optional: "?",
  multiple: "*",
  multiple_token: "+",
};

function tokenText(token: string, name: string): string {
  if (token === name.toUpperCase()) return "=";
  return /^[A-Z0-9-]+$/.test(token) ? `=${token}` : `='${token}'`;
}

function argumentText(tree: Tree): string {
  const fields = fieldsOf(tree);
  const text = (name: string): string => textOf(fields.get(name));
  const [name, type] = [text("name"), text("type")];
  const inner = items(fields.get("arguments")).map(argumentText);
  const key = fields.has("key_spec_index");
  const token = fields.has("token");
  const group = inner.length === 1 ? "block" : type;
  const simple = key ? "key" : token ? "pure-token" : "string";
  const usual = inner.length > 0 ? group : simple;
  return [
    /^[\w/-]+$/.test(name) ? name : `'${name}'`,
    type === usual ? "" : `:${type}`,
    key ? `@${text("key_spec_index")}` : "",
    token ? tokenText(text("token"), name) : "",
    fields.has("since") ? `^${text("since")}` : "",
    fields.has("deprecated_since") ? `!${text("deprecated_since")}` : "",
    items(fields.get("flags"))
      .map((flag) => marks[textOf(flag)])
      .join(""),
    inner.length === 0 ? "" : `{${inner.join(type === "oneof" ? "|" : " ")}}`,
  ].join("");
}

function addCommands(found: Record<string, Record<string, string>>, commands: Tree | undefined) {
  for (const [name, docs] of fieldsOf(commands)) {
    const fields = fieldsOf(docs);
    const flags = items(fields.get("doc_flags")).map(textOf);
    const history = items(fields.get("history")).map((change) =>
      items(change).map(textOf).join(" "),
    );
    const row = {
      flags: flags.join(" "),
      deprecatedSince: textOf(fields.get("deprecated_since")),
      replacedBy: textOf(fields.get("replaced_by")),
      history: history.join("\n"),
      arguments: items(fields.get("arguments")).map(argumentText).join(" "),
    };
    const given = Object.entries(row).filter(([, text]) => text !== "");
    if (given.length > 0) found[name] = Object.fromEntries(given);
    addCommands(found, fields.get("subcommands"));
  }
}

const client = await RawClient.open(Number(process.argv[2]));
const found: Record<string, Record<string, string>> = {};
addCommands(found, readTree(await client.call("COMMAND", "DOCS")));
client.close();
const sorted = Object.fromEntries(Object.entries(found).sort(([a], [b]) => (a < b ? -1 : 1)));
writeFileSync(fileURLToPath(path), `${JSON.stringify(sorted, null, 2)}\n`);
