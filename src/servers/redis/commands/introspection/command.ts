/**
 * COMMAND and its subcommands: describe the commands of this server to clients.
 * @module
 */
import { idsIn } from "../../../../state/acl/catalog.ts";
import type { CommandDocs } from "../../../../state/commands/command.ts";
import { syntaxError } from "../../../../state/commands/errors.ts";
import { globMatches } from "../../../../state/commands/glob.ts";
import { lowerName } from "../../../../state/commands/renames.ts";
import { CommandError } from "../../../../state/keyspace/errors.ts";
import type { Call, ServerCommand, TableEntry } from "../../context.ts";
import { moduleOf } from "../../modules.ts";
import { always, container, command as define } from "../define.ts";
import { writeDocs } from "./command/docs.ts";
import { getKeys, getKeysAndFlags } from "./command/getkeys.ts";
import { writeInfo } from "./command/info.ts";

type Run = NonNullable<ServerCommand["run"]>;

const unordered = ["nondeterministic_output_order"];

function sub(name: string, arity: number, docs: Omit<CommandDocs, "group">, run: Run) {
  return define({ name, arity, flags: always, ...docs, run });
}

/** This limit exceeds the number of commands. Each name can add 10,000 bytes to the reply. */
const namesMax = 2000;

function named({ server, args }: Call): (TableEntry | null)[] {
  if (args.count > namesMax)
    throw new CommandError(`ERR too many names; ask for at most ${namesMax} commands at once`);
  const found: (TableEntry | null)[] = [];
  const { table } = server;
  for (let i = 0; i < args.count; i++) {
    const [name, ...subcommand] = lowerName(args.text(i)).split("|");
    found.push(table.byName([table.renames.originalOf(name), ...subcommand].join("|")));
  }
  return found;
}

function writeInfos({ reply }: Call, entries: readonly (TableEntry | null)[]): void {
  reply.array(entries.length);
  for (const entry of entries) {
    if (entry === null) reply.nil();
    else writeInfo(reply, entry);
  }
}

function filtered(call: Call): TableEntry[] {
  const { server, args } = call;
  const all = server.table.entries.flatMap((one) => [one, ...(one.subcommands?.values() ?? [])]);
  if (args.count === 0) return all;
  if (args.count !== 3 || !args.is(0, "filterby")) throw syntaxError();
  if (args.is(1, "pattern")) {
    const lower = Buffer.from(args.text(2).toLowerCase(), "latin1");
    return all.filter((entry) => globMatches(lower, Buffer.from(entry.name)));
  }
  if (args.is(1, "aclcat")) {
    const ids = idsIn(args.text(2)) ?? [];
    return all.filter(({ access }) => ids.includes(access.id));
  }
  if (args.is(1, "module")) return all.filter(({ spec }) => moduleOf(spec?.group) === args.text(2));
  throw syntaxError();
}

const ofAll = { complexity: "O(commands)", tips: unordered };
const ofNames = { complexity: "O(1) per command", arguments: "command-name?*", tips: unordered };
const ofCall = { complexity: "O(arguments)", arguments: "command arg?*" };

function docs(call: Call): void {
  const all = call.args.count === 0 ? call.server.table.entries : named(call);
  writeDocs(
    call.reply,
    all.filter((entry) => entry !== null),
  );
}

function list(call: Call): void {
  const entries = filtered(call);
  call.reply.array(entries.length);
  for (const entry of entries) call.reply.bulkText(entry.name);
}

const early = { since: "2.8.13" };
const late = { since: "7.0.0" };
const filters = "filterby=?{module-name:string=MODULE|category:string=ACLCAT|pattern:pattern=}";

const subcommands = [
  sub("count", 2, { ...early, summary: "Counts the commands" }, ({ server, reply }) =>
    reply.integer(server.table.entries.length),
  ),
  sub("docs", -2, { ...late, ...ofNames, summary: "Shows summaries and arguments" }, docs),
  sub("getkeys", -3, { ...early, ...ofCall, summary: "Extracts the keys from a command" }, getKeys),
  sub(
    "getkeysandflags",
    -3,
    { ...late, ...ofCall, summary: "Extracts the keys from a command, with their access flags" },
    getKeysAndFlags,
  ),
  sub("info", -2, { ...early, ...ofNames, summary: "Shows arity, flags and keys" }, (call) =>
    writeInfos(call, call.args.count === 0 ? call.server.table.entries : named(call)),
  ),
  sub(
    "list",
    -2,
    { ...late, ...ofAll, summary: "Lists the command names", arguments: filters },
    list,
  ),
];

export const command = container({
  name: "command",
  arity: -1,
  since: "2.8.13",
  helpSince: "5.0.0",
  summary: "Describes the commands of this server",
  complexity: "O(commands)",
  flags: always,
  tips: unordered,
  subcommands,
  run: (call) => writeInfos(call, call.server.table.entries),
});
