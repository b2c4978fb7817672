/**
 * What INFO reveals about changes that a feed misses: whether the source is still the same master,
 * how many writes it has executed, and whether one of them replaced a whole database.
 * @module
 */
import { commandNamed } from "../../state/commands/table.ts";
import { sideError } from "../client.ts";
import { helloField } from "../shards.ts";
import { callCountsIn } from "../usage.ts";
import type { ScanSource } from "./source.ts";

/** After these commands the feed may have missed any change. CONFIG SET can switch it off. */
const disruptive = [
  ...["flushall", "flushdb", "sflush", "trimslots", "cluster|flushslot", "swapdb"],
  ...["replicaof", "slaveof", "config|resetstat"],
];
const reconfiguring = "config|set";

/** Writes that the command table does not list under these names. */
const otherWrites = /^(function\|(load|delete|flush|restore)|xgroup\|.*|migrate|restore-asking)$/;

export interface SourceStatus {
  /** Changes when the server restarts, or another one takes its place. Empty if it is hidden. */
  readonly runId: string;
  /** Changes when the master gains or loses a slot. */
  readonly slots: string;
  /** Null if the source hides `INFO commandstats`. */
  readonly calls: {
    readonly all: number;
    readonly writes: number;
    readonly disruptions: number;
    readonly reconfigurations: number;
  } | null;
}

function isWrite(name: string): boolean {
  return otherWrites.test(name) || (commandNamed(name)?.flags.includes("write") ?? false);
}

/** Asks the source which of the commands that Strongroom lacks are writes, as a module's may be. */
async function foreignWrites(source: ScanSource, names: readonly string[]): Promise<string[]> {
  const foreign = names.filter((name) => commandNamed(name) === undefined);
  // Without arguments, the reply would describe all commands.
  if (foreign.length === 0) return [];
  const [rows] = await source.client.exchange([["COMMAND", "INFO", ...foreign]]);
  const flagsOf = (row: unknown) => (Array.isArray(row) && Array.isArray(row[2]) ? row[2] : []);
  if (!Array.isArray(rows)) return [];
  return foreign.filter((_, n) => flagsOf(rows[n]).some((flag) => String(flag) === "write"));
}

async function callsIn(source: ScanSource, info: string): Promise<SourceStatus["calls"]> {
  const counts = [...callCountsIn(info)];
  if (counts.length === 0) return null;
  const foreign = await foreignWrites(
    source,
    counts.map(([name]) => name),
  );
  const sum = (includes: (name: string) => boolean): number =>
    counts.reduce((total, [name, calls]) => (includes(name) ? total + calls : total), 0);
  return {
    all: sum(() => true),
    writes: sum((name) => isWrite(name) || foreign.includes(name)),
    disruptions: sum((name) => disruptive.includes(name)),
    reconfigurations: sum((name) => name === reconfiguring),
  };
}

/** @throws IMPORT_SOURCE_FAILED, also if the server is a replica. */
export async function statusOf(source: ScanSource, isCluster: boolean): Promise<SourceStatus> {
  const sections = ["server", "replication", "commandstats"].map((name) => source.info(name));
  const [server, replication, statistics] = await Promise.all(sections);
  const role = /^role:(\w+)/m.exec(replication)?.[1] ?? (await helloField(source.client, "role"));
  const isFollower = /^strongroom_leader:0/m.test(replication);
  if (role === "slave" || role === "replica" || isFollower)
    throw sideError("source", "it is a replica, which may lack writes; use the primary's address");
  const nodes = isCluster ? String(await source.client.call("CLUSTER", "NODES")) : "";
  // The epoch and the slots follow the node's id, address, flags, master and two timestamps.
  const own = nodes.split("\n").find((line) => line.includes("myself")) ?? "";
  return {
    runId: /^run_id:(\w+)/m.exec(server)?.[1] ?? "",
    slots: own.split(" ").slice(6).join(" "),
    calls: await callsIn(source, statistics),
  };
}

/**
 * Compares two statuses of the source to detect changes that the change feed may have missed.
 * @param isConfigured - True if the feed uses keyspace notifications, which CONFIG SET can disable.
 * @returns the reason why changes may be missing, or null if there is none.
 */
export function gapBetween(earlier: SourceStatus, now: SourceStatus, isConfigured: boolean) {
  if (now.runId !== earlier.runId) return "another server has taken the source's place";
  if (now.slots !== earlier.slots) return "the source's slots have changed";
  if (earlier.calls === null) return null;
  if (now.calls === null || now.calls.all < earlier.calls.all)
    return "the source's statistics were reset";
  if (now.calls.disruptions !== earlier.calls.disruptions)
    return "the source has flushed or swapped a database, or reset its statistics";
  if (isConfigured && now.calls.reconfigurations !== earlier.calls.reconfigurations)
    return "the source's configuration has changed";
  return null;
}
