/**
 * Gives the target the search indexes of a running source. Definitions are not keys, and their form
 * in RDB data and in the replication stream is private to each module, so they are read with
 * FT.INFO instead: after the keys have been loaded, and again at the end of the import.
 * @module
 */
import { ReplyError, type Value } from "../../resp/values.ts";
import { CommandError } from "../../state/keyspace/errors.ts";
import { RedisClient, replyText, sideError } from "../client.ts";
import { type Findings, quoted } from "../findings.ts";
import type { Report } from "../report.ts";
import { locate, type Shard, withClient } from "../shards.ts";
import type { Target } from "../target.ts";
import { bytesOf, commandFromInfo, textOf } from "./info.ts";

type Client = Pick<RedisClient, "exchange">;

interface SourceIndex {
  /** FT.CREATE and its arguments. Null if the target cannot have the index. */
  readonly command: readonly string[] | null;
  readonly aliases: readonly string[];
}

const shown = (name: string): string => `the search index ${quoted(Buffer.from(name, "latin1"))}`;

async function ask(client: Client, ...words: string[]): Promise<Value> {
  return (await client.exchange([bytesOf(words)]))[0];
}

const namesIn = (reply: Value): string[] => (Array.isArray(reply) ? reply.map(textOf) : []);

/** @returns null if the server cannot list aliases, as most versions of Redis cannot. */
async function aliasesOf(source: Client, name: string): Promise<string[] | null> {
  const own = await ask(source, "FT.ALIASLIST", name);
  if (Array.isArray(own)) return namesIn(own);
  // MemoryDB lists all aliases, each followed by its index.
  const all = await ask(source, "FT._ALIASLIST");
  if (!Array.isArray(all)) return null;
  return namesIn(all.flat()).filter((_, n, words) => n % 2 === 0 && words[n + 1] === name);
}

/** @throws IMPORT_DATA_UNSUPPORTED, unless the import skips such data. */
function commandOf(name: string, info: Value, findings: Findings): string[] | null {
  try {
    if (info instanceof ReplyError) throw new CommandError(`FT.INFO: ${info.message}`);
    return commandFromInfo(name, info);
  } catch (error) {
    if (!(error instanceof CommandError)) throw error;
    findings.mention(`cannot create ${shown(name)}: ${replyText(error)}`);
    findings.unsupported("a search index");
    return null;
  }
}

/** Reads the indexes of one server, by their names. */
export async function indexesOf(source: Client, findings: Findings) {
  const indexes = new Map<string, SourceIndex>();
  const names = await ask(source, "FT._LIST");
  // A server without the module answers that the command is unknown.
  if (names instanceof ReplyError && names.code === "NOPERM")
    findings.mention("left out: any search indexes, because the source refuses FT._LIST");
  for (const name of namesIn(names)) {
    const info = await ask(source, "FT.INFO", name);
    // The index may have been dropped since it was listed.
    if (info instanceof ReplyError && !namesIn(await ask(source, "FT._LIST")).includes(name))
      continue;
    const command = commandOf(name, info, findings);
    const aliases = await aliasesOf(source, name);
    if (aliases === null)
      findings.mention("left out: any aliases of search indexes; run FT.ALIASADD again");
    indexes.set(name, { command, aliases: aliases ?? [] });
  }
  return indexes;
}

/** Reads the indexes of all masters. @throws IMPORT_SOURCE_FAILED, IMPORT_DATA_UNSUPPORTED */
export async function readIndexes(masters: readonly Shard[], findings: Findings) {
  const indexes = new Map<string, SourceIndex>();
  for (const master of masters) {
    const opening = RedisClient.open(await locate(master, "source"), "source");
    for (const [name, index] of await withClient(opening, (client) => indexesOf(client, findings)))
      if (!indexes.has(name)) indexes.set(name, index);
  }
  return indexes;
}

/** Creates or replaces the indexes that differ, and keeps all others. It is safe to repeat. */
export async function createIndexes(
  target: Client,
  indexes: ReadonlyMap<string, SourceIndex>,
  findings: Findings,
): Promise<void> {
  const change = async (name: string, ...words: string[]): Promise<boolean> => {
    const reply = await ask(target, ...words);
    // The command was not executed, and the caller repeats it once the target has a leader.
    if (reply instanceof ReplyError && reply.code === "CLUSTERDOWN")
      throw sideError("target", `${words[0]}: ${replyText(reply)}`);
    if (reply instanceof ReplyError)
      findings.alters(`the target refuses ${words[0]} for ${shown(name)}: ${replyText(reply)}`);
    return !(reply instanceof ReplyError);
  };
  const existing = namesIn(await ask(target, "FT._LIST"));
  for (const [name, { command, aliases }] of indexes) {
    if (command === null) continue;
    const info = existing.includes(name) ? await ask(target, "FT.INFO", name) : null;
    const present = Array.isArray(info) ? commandFromInfo(name, info) : null;
    const isEqual = JSON.stringify(present) === JSON.stringify(command);
    // Dropping an index removes its aliases, which the operator may have added.
    const kept = present && !isEqual ? namesIn(await ask(target, "FT.ALIASLIST", name)) : [];
    if (present !== null && !isEqual) await change(name, "FT.DROPINDEX", name);
    if (!isEqual && (await change(name, ...command))) findings.mention(`created ${shown(name)}`);
    for (const alias of [...kept, ...aliases]) await change(name, "FT.ALIASUPDATE", alias, name);
  }
  for (const name of existing)
    if (!indexes.has(name)) findings.mention(`kept ${shown(name)}, which the source does not have`);
}

interface Sides {
  readonly masters: readonly Shard[];
  readonly target: Target;
  readonly findings: Findings;
}

/** @throws the errors of `readIndexes`; IMPORT_TARGET_FAILED. */
export async function copyIndexes({ masters, target, findings }: Sides, report: Report) {
  const indexes = await readIndexes(masters, findings);
  // Any group passes the definitions on to the others.
  await target.resuming(target.groups[0], report, (client) =>
    createIndexes(client, indexes, findings),
  );
}
