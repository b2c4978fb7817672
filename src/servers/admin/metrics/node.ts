/**
 * Metrics for the node, log, store, memory and commands.
 * @module
 */

import { codeIn } from "../../../audit/event.ts";
import { type AlarmEvent, alarmEvents, alarmTable } from "../../../base/alarm.ts";
import { usedCertificates } from "../../../platform/net/expiry.ts";
import type { NodeStatus } from "../../../replica/api/api.ts";
import { Histogram } from "../../../replica/counters/histogram.ts";
import { nodeAlarms } from "../doctor/alarms.ts";
import { riskAreas } from "../doctor/risks.ts";
import {
  counter,
  countsBy,
  type Family,
  gauge,
  histogram,
  type Snapshot,
  sample,
} from "./family.ts";

const byAlarm = (value: (event: AlarmEvent) => number) =>
  alarmEvents.map((event) => sample({ event, severity: alarmTable[event].severity }, value(event)));

const states: readonly NodeStatus["state"][] = ["serving", "waiting", "halted", "stopping"];

const statusOf = (read: (status: NodeStatus) => number) => (snapshot: Snapshot) =>
  read(snapshot.node.status);

const general: readonly Family[] = [
  gauge("strongroom_info", "Always 1; the labels describe the node", ({ node }) => {
    const { nodeId, clusterId, primitives } = node.status;
    return [sample({ node: nodeId, cluster: clusterId, cryptography: primitives }, 1)];
  }),
  gauge("strongroom_state", "1 for the current state of the node", ({ node }) =>
    states.map((state) => sample({ state }, state === node.status.state ? 1 : 0)),
  ),
  gauge(
    "strongroom_writes_refused",
    "1 while writes are refused, with the error code; /readyz says what to do",
    ({ node: { status } }) => {
      const { writesRefused } = status;
      return writesRefused === undefined ? 0 : [sample({ code: codeIn(writesRefused) }, 1)];
    },
  ),
  gauge(
    "strongroom_risk",
    "For each risk in this node's setup: 0 if absent or accepted, 2 if critical, otherwise 1",
    ({ risks }) =>
      Object.keys(riskAreas).map((risk) => {
        const level = risks.find(({ name }) => name === risk)?.level;
        return sample({ risk }, level === undefined ? 0 : level === "critical" ? 2 : 1);
      }),
  ),
  gauge(
    "strongroom_certificate_expiry_timestamp_seconds",
    "When each certificate or authority that this node depends on expires",
    () =>
      usedCertificates
        .list()
        .map(({ name, expiresMs }) => sample({ certificate: name }, expiresMs / 1000)),
  ),
  gauge(
    "strongroom_job_failing",
    "1 for each background job whose last run has failed",
    ({ node: { jobFailures } }) =>
      jobFailures.length === 0
        ? 0
        : jobFailures.map(({ name, alarm }) => sample({ name, alarm: alarm ?? "" }, 1)),
  ),
  gauge(
    "strongroom_uptime_seconds",
    "Time since the node started",
    ({ node }) => node.uptimeMs / 1000,
  ),
  counter("strongroom_alarms_total", "Alarms in the log, by event", ({ node }) =>
    byAlarm((event) => node.alarms.get(event) ?? 0),
  ),
  gauge("strongroom_alarm_active", "1 for each alarm that needs an operator now", (all) => {
    const active = new Set(nodeAlarms(all).map(({ event }) => event));
    return byAlarm((event) => (active.has(event) ? 1 : 0));
  }),
  counter("strongroom_alarm_codes_total", "Alarms in the log, by error code", ({ node }) =>
    countsBy("code", node.alarmCodes),
  ),
  gauge(
    "strongroom_applied_index",
    "Last log entry that was applied",
    statusOf((s) => s.appliedIndex),
  ),
  gauge(
    "strongroom_durable_index",
    "Last log entry that was flushed to the store",
    statusOf((s) => s.durableIndex),
  ),
];

const log: readonly Family[] = [
  gauge(
    "strongroom_log_first_index",
    "Oldest entry in the log",
    statusOf((s) => s.log.first),
  ),
  gauge(
    "strongroom_log_last_index",
    "Newest durable entry in the log",
    statusOf((s) => s.log.last),
  ),
  gauge(
    "strongroom_log_bytes",
    "Size of the log on disk",
    statusOf((s) => s.log.bytes),
  ),
];

const store: readonly Family[] = [
  gauge("strongroom_store_segments", "Number of store segments", ({ node }) => node.store.segments),
  gauge("strongroom_store_bytes", "Size of the store on disk", ({ node }) => node.store.bytes),
  gauge(
    "strongroom_store_dead_bytes",
    "Obsolete bytes in the store",
    ({ node }) => node.store.deadBytes,
  ),
  gauge("strongroom_store_records", "Records in the store, including obsolete ones", ({ node }) => {
    return node.store.records;
  }),
  gauge(
    "strongroom_store_index_bytes",
    "Memory used by the record index",
    ({ node }) => node.store.indexBytes,
  ),
  gauge(
    "strongroom_store_index_records",
    "Existing keys and pages in the index",
    ({ node }) => node.index.records,
  ),
  gauge(
    "strongroom_store_index_records_limit",
    "Keys and pages that fit into the memory of every node of the group",
    ({ node }) => node.index.recordsMax,
  ),
  gauge(
    "strongroom_store_damaged_segments",
    "Segments that are corrupted or could not be read",
    ({ node }) => node.corruption.length,
  ),
  gauge(
    "strongroom_scrub_completed_timestamp_seconds",
    "When the scrubber last completed a pass over the whole store; 0 if it never has",
    statusOf((s) => (s.scrub?.completedMs ?? 0) / 1000),
  ),
  gauge(
    "strongroom_scrub_progress_ratio",
    "Fraction of the store that the current pass has verified; 1 between passes",
    statusOf((s) => (s.scrub?.isRunning === true ? s.scrub.share : 1)),
  ),
  counter(
    "strongroom_store_flushes_total",
    "Flushes to the store",
    ({ node }) => node.store.flushes,
  ),
  counter(
    "strongroom_store_flushed_bytes_total",
    "Bytes flushed to the store",
    ({ node }) => node.store.flushedBytes,
  ),
  counter(
    "strongroom_store_compactions_total",
    "Completed compactions",
    ({ node }) => node.store.compactions,
  ),
  counter(
    "strongroom_store_compacted_bytes_total",
    "Bytes re-encrypted and copied by compactions",
    ({ node }) => node.store.compactedBytes,
  ),
];

const disk: readonly Family[] = [
  gauge(
    "strongroom_disk_free_bytes",
    "Free space of the data volume, including the reserve",
    ({ node }) => node.disk.freeBytes,
  ),
  gauge(
    "strongroom_disk_reserve_bytes",
    "Space that the node reserves for deletes, flushes and startup",
    ({ node }) => node.disk.reserveBytes,
  ),
];

const memory: readonly Family[] = [
  gauge(
    "strongroom_resident_bytes",
    "Memory used by cached data",
    statusOf((s) => s.resident.bytes),
  ),
  gauge(
    "strongroom_resident_limit_bytes",
    "Memory limit for cached data",
    statusOf((s) => s.resident.limit),
  ),
  gauge(
    "strongroom_resident_dirty_bytes",
    "Memory used by changes that have not been flushed yet",
    statusOf((s) => s.resident.dirtyBytes),
  ),
  gauge("strongroom_keys", "Number of keys by database", ({ node }) =>
    node.databases.map(({ db, keys }) => sample({ db: String(db) }, keys)),
  ),
  counter("strongroom_hits_total", "Lookups that found the key", ({ node }) => node.hits),
  counter(
    "strongroom_misses_total",
    "Lookups that did not find the key",
    ({ node }) => node.misses,
  ),
  counter("strongroom_expired_total", "Keys that expired", ({ node }) => node.expired),
  counter(
    "strongroom_evicted_total",
    "Keys that were evicted because of maxmemory",
    ({ node }) => node.evicted,
  ),
];

const commands: readonly Family[] = [
  histogram(
    "strongroom_command_duration_seconds",
    "Writes: time until durable and answered. Reads: time from arrival until answered",
    ({ node, commands }) => [
      [{ kind: "write" }, node.writes],
      [{ kind: "read" }, commands?.reads ?? new Histogram()],
    ],
  ),
  counter("strongroom_batches_total", "Batches of writes appended to the log", ({ node }) => {
    return node.batches;
  }),
  counter("strongroom_commands_total", "Calls of each command", ({ commands }) =>
    (commands?.commands ?? []).map(({ name, calls }) => sample({ command: name }, calls)),
  ),
  counter("strongroom_commands_failed_total", "Calls that returned an error", ({ commands }) =>
    (commands?.commands ?? []).map(({ name, failed }) => sample({ command: name }, failed)),
  ),
  counter("strongroom_commands_rejected_total", "Calls rejected before execution", ({ commands }) =>
    (commands?.commands ?? []).map(({ name, rejected }) => sample({ command: name }, rejected)),
  ),
  gauge("strongroom_clients", "Connected clients", ({ commands }) => commands?.connections ?? 0),
  counter(
    "strongroom_connections_total",
    "Connections accepted",
    ({ commands }) => commands?.connectionsTotal ?? 0,
  ),
  counter(
    "strongroom_connections_rejected_total",
    "Connections refused",
    ({ commands }) => commands?.rejectedTotal ?? 0,
  ),
  counter(
    "strongroom_input_bytes_total",
    "Bytes received from clients",
    ({ commands }) => commands?.inputBytes ?? 0,
  ),
  counter(
    "strongroom_output_bytes_total",
    "Bytes sent to clients",
    ({ commands }) => commands?.outputBytes ?? 0,
  ),
];

const audit: readonly Family[] = [
  counter("strongroom_audit_lines_total", "Lines written to the audit log", ({ audit }) => {
    return audit?.written ?? 0;
  }),
  counter(
    "strongroom_audit_lost_total",
    "Events that could not be written to the audit log",
    ({ audit }) => {
      return audit?.lost ?? 0;
    },
  ),
  gauge("strongroom_audit_failing", "1 while the audit log cannot be written", ({ audit }) => {
    return audit?.problem == null ? 0 : 1;
  }),
];

export const nodeFamilies: readonly Family[] = [
  ...general,
  ...log,
  ...store,
  ...disk,
  ...memory,
  ...commands,
  ...audit,
];
