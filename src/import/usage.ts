/**
 * Finds the commands that a source's clients use and the target lacks. All keys may move, and the
 * application still fail afterwards, for example on a module's commands over ordinary hashes.
 * @module
 */
import { ReplyError } from "../resp/values.ts";
import { RedisClient } from "./client.ts";
import type { Report } from "./report.ts";
import { type Shard, withClient } from "./shards.ts";
import type { Target } from "./target.ts";

/** Commands that replicas, Sentinels and cluster tools send, rather than applications. */
const betweenServers =
  /^(p?sync|replconf|replicaof|slaveof|failover|restore-asking|debug|pfselftest|cluster|module)\b/;

/** The calls of each command, by its name in lower case. @param info - `INFO commandstats`. */
export function callCountsIn(info: string): Map<string, number> {
  const rows = [...info.matchAll(/^cmdstat_([!-9;-~]{1,100}):calls=(\d+)/gm)];
  return new Map(rows.map(([, name, calls]) => [name.toLowerCase(), Number(calls)]));
}

async function callCountsOf({ endpoint }: Shard): Promise<Map<string, number>> {
  const [reply] = await withClient(RedisClient.open(endpoint, "source"), (client) =>
    client.exchange([["INFO", "commandstats"]]),
  );
  return callCountsIn(reply instanceof ReplyError ? "" : String(reply));
}

/** Lists the missing commands. @returns their number. @throws IMPORT_*_FAILED */
export async function listMissingCommands(
  masters: readonly Shard[],
  target: Target,
  report: Report,
) {
  const calls = new Map<string, number>();
  for (const master of masters)
    for (const [name, count] of await callCountsOf(master))
      calls.set(name, (calls.get(name) ?? 0) + count);
  if (masters.length > 0 && calls.size === 0)
    report.note("the source hides INFO commandstats, so the commands in use were not checked");
  // The import itself sends this command.
  calls.delete("ft._aliaslist");
  const used = [...calls].filter(([name, count]) => count > 0 && !betweenServers.test(name));
  if (used.length === 0) return 0;
  // The target's own table also reflects the commands that its operator has disabled.
  const known = await withClient(target.connect(target.groups[0]), (client) =>
    client.call("COMMAND", "INFO", ...used.map(([name]) => name)),
  );
  const missing = used.filter((_, n) => !Array.isArray((known as unknown[])[n]));
  for (const [name, count] of missing.sort(([, one], [, other]) => other - one))
    report.list(`missing command: ${name.toUpperCase().replace("|", " ")} (${count} calls)`);
  return missing.length;
}
