/**
 * Finds what a source's clients rely on and the target lacks. All keys may move, and the
 * application still fail afterwards, for example on a module's commands over ordinary hashes.
 * @module
 */
import { ReplyError } from "../resp/values.ts";
import { RedisClient } from "./client.ts";
import type { Report } from "./report.ts";
import { helloField, type Shard, withClient } from "./shards.ts";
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

/** Redis 6 counts all subcommands of OBJECT together. */
const accessTimeCommands = {
  "object|idletime": "use OBJECT IDLETIME",
  "object|freq": "use OBJECT FREQ",
  object: "use OBJECT, perhaps with IDLETIME",
};

function warnOfAccessTimes(calls: ReadonlyMap<string, number>, report: Report): void {
  for (const [name, usage] of Object.entries(accessTimeCommands))
    if ((calls.get(name) ?? 0) > 0)
      report.list(
        `warning: the source's clients ${usage} (${calls.get(name)} calls). In Strongroom, a key ` +
          "looks new after the import, a restart or a reload from disk, so a job that deletes " +
          "unused keys would keep them. Give such keys an expiry instead",
      );
}

/** Warns if clients would detect another mode than on the source. @throws IMPORT_TARGET_FAILED */
export async function warnOfOtherMode(master: Shard, target: Target, report: Report) {
  const [group] = target.groups;
  const mode = await withClient(target.connect(group), (client) => helloField(client, "mode"));
  if (master.slots !== null && mode === "standalone")
    report.list(
      "warning: the source is a Redis Cluster, but the target is in standalone mode, which " +
        "cluster clients refuse. Send `CONFIG SET cluster-enabled yes` to the target, after " +
        "`cluster init` if it is a single node, or switch to standalone clients",
    );
  if (master.slots === null && mode === "cluster")
    report.list(
      "warning: the source is a standalone server, but the target is in cluster mode, in which " +
        "some clients refuse commands with several keys, or use other key names. " +
        (group.slots === null
          ? "Send `CONFIG SET cluster-enabled no` to the target"
          : "Test the application with cluster clients, or use a cluster with one group"),
    );
}

/**
 * Lists the missing commands, and warns of those that answer differently.
 * @returns the number of missing ones. @throws IMPORT_*_FAILED
 */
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
  warnOfAccessTimes(calls, report);
  // The import itself sends these commands.
  calls.delete("ft._aliaslist");
  calls.delete("spexpiretime");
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
