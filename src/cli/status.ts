/**
 * Renders the output of `status`.
 * @module
 */
import type { NodeStatus } from "../replica/api/api.ts";
import type { BackupStatus } from "../replica/api/backup-api.ts";
import type { MachineReport } from "../servers/admin/client.ts";
import { failoverVerdict } from "../servers/admin/doctor/machines.ts";
import { renderTime } from "./admin/print.ts";
import { renderBytes, renderTable } from "./table.ts";

/** Also shown in the banner of `serve`. */
export const everysecText = "appendfsync everysec: A CRASH LOSES up to a second of writes";

function backupFacts(backup: BackupStatus): string[][] {
  const { destination, timeline, state, lagMs, oldestMs, newestMs, baseBytesLeft } = backup;
  const place = ["backup", `${destination}${timeline === "" ? "" : `, timeline ${timeline}`}`];
  const drill = [
    "last drill",
    backup.drillMs === 0 ? "none on this machine" : renderTime(backup.drillMs),
  ];
  if (state === "standby") return [place, ["", "the leader writes it"], drill];
  // Rounded up, so that `--time` accepts it.
  const fromMs = Math.ceil(oldestMs / 1000) * 1000;
  const restores = `restores ${renderTime(fromMs)} to ${renderTime(newestMs)}`;
  const behind = `${(lagMs / 1000).toFixed(1)} s behind`;
  const progress = {
    starting: "NOT READY: it has no base backup yet, or the node could not read it",
    current: `${restores}; ${behind}`,
    degraded: `DEGRADED: ${restores}, but not with every KEK; for the others, it is ${behind}`,
    gap: `GAP: ${restores}; later writes only after the next base backup`,
  }[state];
  return [
    place,
    ["", progress],
    ...(baseBytesLeft > 0 ? [["", `the base backup has ${renderBytes(baseBytesLeft)} left`]] : []),
    ...(backup.problem === "" ? [] : [["", `FAILS: ${backup.problem}`]]),
    drill,
  ];
}

export const clientAdvice = {
  standalone: "use a standalone client, through any node or a load balancer (cluster-enabled no)",
  cluster: "use a client for Redis Cluster, starting from any node (cluster-enabled yes)",
} as const;

/** The lines of the output. */
export function renderStatus(status: NodeStatus, machines?: MachineReport): string[] {
  const { log, store, resident, active } = status;
  const reason = status.state === "waiting" ? status.writesRefused : status.haltReason;
  const refused = status.state === "serving" && status.writesRefused !== undefined;
  const facts = [
    ["node", status.nodeId],
    ["cluster", status.clusterId],
    ["state", `${status.state}${reason === undefined ? "" : `: ${reason}`}`],
    ...(refused ? [["writes", `REFUSED: ${status.writesRefused}`]] : []),
    ...(machines ? [["failover", failoverVerdict(machines)]] : []),
    ...(status.clientMode ? [["clients", clientAdvice[status.clientMode]]] : []),
    ["encryption", status.encryption ? "on" : "OFF: all data is written as plaintext"],
    ["durability", status.appendfsync ? everysecText : "each write is durable before its reply"],
    ["cryptography", cryptographyOf(status)],
    [
      "feature level",
      `${status.featureLevel}; this version supports up to ${status.featureLevelMax}`,
    ],
    ["applied", `up to log entry ${status.appliedIndex}; flushed up to ${status.durableIndex}`],
    ["log", `entries ${log.first} to ${log.last}, ${renderBytes(log.bytes)}`],
    [
      "store",
      `${store.segments} segments, ${renderBytes(store.bytes)}, ` +
        `${renderBytes(store.deadBytes)} obsolete`,
    ],
    [
      "memory",
      `${renderBytes(resident.bytes)} of ${renderBytes(resident.limit)} used, ` +
        `${renderBytes(resident.dirtyBytes)} not flushed yet`,
    ],
  ];
  if (status.encryption)
    facts.push([
      "active keys",
      `storage ${active.storage}, log ${active.log}, index ${active.index}`,
    ]);
  if (status.auditKey !== undefined) facts.push(["audit key", status.auditKey]);
  if (status.backup !== undefined) facts.push(...backupFacts(status.backup));
  for (const { name, problem } of status.failingJobs ?? [])
    facts.push([`job ${name}`, `FAILING: ${problem}`]);
  const lines = renderTable(facts);
  if (status.keys.length === 0) return lines;
  const keys = [...status.keys]
    .sort((a, b) => a.id - b.id)
    .map((key) => [key.id, key.purpose, key.state, key.records, renderBytes(key.bytes)]);
  return [...lines, "", ...renderTable([["key", "purpose", "state", "records", "size"], ...keys])];
}

function cryptographyOf({
  primitives,
  fipsMode,
}: {
  primitives: string;
  fipsMode?: boolean;
}): string {
  const name = primitives === "native" ? "native addon" : "node:crypto";
  return fipsMode === true ? `${name}, with OpenSSL in FIPS mode` : name;
}
