/**
 * Commands for the stored log whose replies become data. A script folds each reply into a digest in
 * one key, so the log also detects a changed read or error, and a write that a later one hides.
 * @module
 */
import { commands } from "../../src/state/commands/table.ts";
import { families, scriptsOf } from "../../src/state/commands/testing/script.ts";
import type { Argument, Client } from "../support/resp.ts";

type Command = readonly Argument[];

/** The conversations run in this database, which they empty. The digest is in the one below. */
export const conversationDatabase = 15;

/** ARGV has the RESP version, and then the commands, each preceded by its number of words. */
const script = `local function select(db) redis.call('select', db) end
select(${conversationDatabase - 1})
local digest, at = redis.call('get', 'replies') or '', 2
select(${conversationDatabase})
redis.setresp(tonumber(ARGV[1]))
while at <= #ARGV do
  digest = redis.sha1hex(digest .. cmsgpack.pack(redis.pcall(unpack(ARGV, at + 1, at + ARGV[at]))))
  at = at + 1 + ARGV[at]
end
select(${conversationDatabase - 1})
return redis.call('set', 'replies', digest)`;

/** These would affect the data in other databases. */
const isTooWide = ([name]: Command): boolean => /^(flushall|swapdb|select)$/i.test(String(name));

/** Runs the commands on an empty database. @throws if the script fails. */
export async function converse(client: Client, resp: 2 | 3, all: readonly Command[]) {
  const kept = [["FLUSHDB"], ...all].filter((command) => !isTooWide(command));
  const digest = String(await client.call("SCRIPT", "LOAD", script));
  const words = kept.flatMap((command) => [command.length, ...command]);
  await client.call("EVALSHA", digest, 0, resp, ...words);
}

/** The recorded conversations with Redis, and a call of each command without arguments. */
export function conversations(): Command[][] {
  const recorded = families.flatMap(scriptsOf).map(({ rows }) => rows.map(({ args }) => args));
  const bare = commands.map(({ name, subcommands }) => (subcommands ? [name, "HELP"] : [name]));
  return [...recorded, bare];
}

/** Writes that scripts cannot call. Each one must succeed. */
export const definitions: readonly Command[] = [
  "ACL SETUSER ann on >secret ~ann:* %R~shared:* &news +@read +@JSON -keys +client|id (+set ~own)",
  "ACL SETUSER bob on nopass allkeys allcommands -@dangerous +select|1",
  "ACL SETUSER gone on",
  "ACL DELUSER gone",
  "FT.CREATE h PREFIX 2 h: i: FILTER @n>1 SCORE 0.5 STOPWORDS 2 The \xc3\x9cber NOHL SCHEMA " +
    "t TEXT WEIGHT 2.5 NOSTEM SORTABLE n NUMERIC c TAG SEPARATOR ; CASESENSITIVE g GEO",
  "FT.CREATE j ON JSON SCHEMA $.v AS v VECTOR HNSW 8 TYPE FLOAT32 DIM 4 DISTANCE_METRIC L2 M 8",
  "FT.CREATE l LANGUAGE German LANGUAGE_FIELD l SCHEMA t TEXT " +
    "v VECTOR SVS-VAMANA 8 TYPE FLOAT32 DIM 4 DISTANCE_METRIC IP COMPRESSION lvq4x8",
  "FT.CREATE gone SCHEMA t TEXT",
  "FT.ALTER h SCHEMA ADD more TAG INDEXMISSING",
  "FT.ALIASADD kept h",
  "FT.ALIASUPDATE kept j",
  "FT.ALIASADD deleted h",
  "FT.ALIASDEL deleted",
  "FT.DROPINDEX gone",
].map((line) => line.split(" "));
