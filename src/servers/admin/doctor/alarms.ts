/**
 * Finds a node's problems that need an operator, each with its remedy. The thresholds match the
 * rules in ops/alerts.
 * @module
 */

import { errorTable, isErrorCode } from "../../../base/errors.ts";
import type { Alarm as AlarmMessage } from "../../../proto/strongroom/admin/v1/admin_pb.ts";
import type { BackupStatus } from "../../../replica/api/backup-api.ts";
import { etcdRefusalsIn } from "../../../replica/api/doctor-api.ts";
import type { ClusterMember } from "../client.ts";
import type { Plain } from "../convert.ts";
import { kekWarnings } from "../health.ts";
import type { Snapshot } from "../metrics/family.ts";
import { type Risk, riskAreas } from "./risks.ts";

export type Alarm = Plain<AlarmMessage>;
type Area = "service" | "encryption" | "backup";
type Row = readonly [isCritical: boolean, what: string, todo: string];

const backupLagMsMax = 30_000;
const reservesMin = 4;
const searchMemoryShareMax = 0.8;

export const alarmOf = (area: Area, [isCritical, what, todo]: Row): Alarm => ({
  area,
  isCritical,
  what,
  todo,
  risk: "",
});

export const alarmOfRisk = ({ name, level, what, todo }: Risk): Alarm => ({
  area: riskAreas[name],
  isCritical: level === "critical",
  what,
  todo,
  risk: name,
});

/**
 * Extracts the facts and the remedy from a message that contains an error code. Returns null for
 * other messages.
 */
function explained(text: string): [what: string, todo: string] | null {
  const [, before, code = "", rest] = /^(.*?)\[([A-Z_]+)\] (.*)$/s.exec(text) ?? [];
  if (!isErrorCode(code)) return null;
  const { what, kept, todo } = errorTable[code];
  const [told] = rest.split(`; ${kept};`);
  return [before + (told.startsWith(what) ? told : `${what} (${told})`), todo];
}

/** Splits a line of the form "problem: remedy", as printed by `cluster doctor` and `/readyz`. */
export function alarmIn(area: Area, isCritical: boolean, line: string): Alarm {
  const at = line.search(/: (?![^(]*\))/);
  const plain = at < 0 ? ([line, ""] as const) : ([line.slice(0, at), line.slice(at + 2)] as const);
  return alarmOf(area, [isCritical, ...(explained(line) ?? plain)]);
}

const verifyBackup =
  "verify the backup, and check for a cloned node or a lifecycle rule that expires objects";

const seeGuide = "see docs/operations/corruption.md";

/** Logged events that leave no other trace. They are reported for ten minutes. */
const eventAlarms: Readonly<Record<string, readonly [Area, ...Row]>> = {
  "backup-damaged": ["backup", true, "the backup has a missing or corrupted object", verifyBackup],
  "backup-new-timeline": ["backup", false, "the backup has started a new timeline", verifyBackup],
  "backup-unreadable": [
    "backup",
    false,
    "the backup destination refuses reads",
    "allow the node to list and read its objects",
  ],
  "clock-outvoted": [
    ...(["service", false, "this node's clock disagrees with those of its group"] as const),
    "correct the system clock, because a second wrong clock could expire keys early",
  ],
  "entry-dropped": [
    "service",
    false,
    "a request crashed the node, and its log entry was dropped",
    "find its user and command in the node's log, and see docs/operations/failed-entries.md",
  ],
  "flush-failed": ["service", false, "a flush to the store failed", "check the disk"],
  "leader-unreachable": [
    ...(["service", false, "the node has handed over because no follower could reach it"] as const),
    "check its peer port and the firewalls",
  ],
  "lock-soon": [
    ...(["encryption", true, "no KEK can unwrap the data keys, so the node will stop"] as const),
    "repair a KEK before --lock-without-kek expires",
  ],
  "log-end-discarded": [
    ...(["service", false, "the start has discarded an incomplete write in the log"] as const),
    `unless a crash has interrupted that write, check the disk, and ${seeGuide}`,
  ],
  "log-entry-corrupted": [
    ...(["service", false, "a member of etcd has returned a corrupted log entry"] as const),
    `check the disks of etcd, and ${seeGuide}`,
  ],
  "mixed-versions": [
    ...(["service", false, "a node of the cluster has run an incompatible version"] as const),
    "find its name in this node's log, and see docs/operations/upgrade.md",
  ],
  "position-unrecorded": [
    "service",
    false,
    "the state directory cannot record the log's position",
    "check its free space and permissions",
  ],
  "record-damaged": [
    ...(["service", true, "a stored record is corrupted"] as const),
    `run \`strongroom verify\`, delete no files, and ${seeGuide}`,
  ],
  "search-indexing-failed": [
    ...(["service", false, "documents cannot be read for a search index"] as const),
    "read the node's log, check the disk, and run `strongroom verify`",
  ],
  "store-repaired": [
    ...(["service", false, "the store was corrupted, and has been repaired"] as const),
    `check the disk, and ${seeGuide}`,
  ],
  "rewrite-failed": ["encryption", false, "a rewrite cannot finish", "read the node's log"],
  "rotation-failed": ["encryption", false, "a key rotation failed", "read the node's log"],
};

/** In a cluster, the doctor reports the state of the members. */
function stateAlarms({ status }: Snapshot["node"]): Alarm[] {
  const { cluster, state, haltReason, writesRefused } = status;
  if (cluster !== undefined) return [];
  if (state === "halted") return [alarmIn("service", true, `the node has halted: ${haltReason}`)];
  if (writesRefused === undefined) return [];
  return [alarmIn("service", true, `the node is refusing writes: ${writesRefused}`)];
}

function serviceRows({ node: { disk, index }, audit }: Facts): (Row | false)[] {
  return [
    disk.freeBytes < reservesMin * disk.reserveBytes && [
      false,
      "the disk is almost full, so the node will soon refuse writes",
      "enlarge the disk, or delete keys or other files on it",
    ],
    index.records >= 0.9 * index.recordsMax && [
      false,
      "the key index has used over 90% of its memory; at 100%, keys are evicted or refused",
      "delete keys, give the nodes more memory, or move slots to another group",
    ],
    audit?.failing === true && [
      false,
      "the audit log cannot be written",
      "free some disk space, or correct the file's permissions",
    ],
  ];
}

function corruptionAlarms({ corruption, status }: Snapshot["node"]): Alarm[] {
  if (corruption.length === 0) return [];
  const what = `some store segments are corrupted or unreadable, such as ${corruption[0]}`;
  const todo =
    status.cluster === undefined
      ? `keep the directory, and overwrite the unreadable keys or restore a backup; ${seeGuide}`
      : `the node repairs itself once another one has verified its store; ${seeGuide}`;
  const waits = (status.failingJobs ?? []).filter(({ name }) => name === "store-repair");
  return [
    alarmOf("service", [true, what, todo]),
    ...waits.map(({ problem }) => alarmIn("service", true, problem)),
  ];
}

function searchRows({ node: { search } }: Facts): (Row | false)[] {
  const todo = "raise `search-bytes-max`, or drop an index";
  return [
    search.discarded > 0 && [true, "a search index was discarded, so its queries fail", todo],
    search.suspended > 0 && [
      true,
      "a search index is suspended, so its queries fail",
      "find it with FT.INFO; drop it with FT.DROPINDEX, or resume it with ACL UNBLOCK (or by " +
        "removing `--search-indexing off`)",
    ],
    search.bytes > searchMemoryShareMax * search.bytesMax && [
      false,
      "the search indexes are close to their memory limit, at which writes to their keys fail",
      todo,
    ],
  ];
}

function encryptionRows({ node: { status }, keyring, capability }: Facts): (Row | false)[] {
  const { encryption, erasure } = status;
  return [
    !encryption && [
      true,
      "the node is writing unencrypted data",
      "follow docs/operations/plaintext-to-sealed.md, starting at `strongroom encryption " +
        "bootstrap`",
    ],
    encryption &&
      keyring.keys.some(({ id, bytes }) => id === 0 && bytes > 0) && [
        false,
        "the store still contains unencrypted data",
        "run `strongroom keys rewrite 0`",
      ],
    keyring.bootstrapped &&
      !capability.sidecarUsable && [
        false,
        "the keyring file is not up to date",
        "check the data directory's free space and permissions, then run `strongroom keys resync`",
      ],
    erasure !== undefined &&
      (erasure.problem !== "" || erasure.late) && [
        erasure.late,
        erasure.late ? "erasure may miss its deadline" : "an erasure cannot continue",
        "`strongroom erase status` shows the reason",
      ],
  ];
}

/** The KEK itself passes its health checks until the token has expired. */
function renewalAlarms({ status: { failingJobs = [] } }: Snapshot["node"]): Alarm[] {
  return failingJobs
    .filter(({ name }) => name === "kek-renewal")
    .map(({ problem }) =>
      alarmIn("encryption", false, `a KEK's token was not renewed: ${problem}`),
    );
}

/** The jobs whose failures have alarms of their own. */
const reportedJobs = /^(backup|erasure|kek-renewal|search-indexing|store-repair)|etcd-access$/;

function jobAlarms({ status, stuckJobs }: Snapshot["node"]): Alarm[] {
  const isSuspended = ({ problem }: { problem: string }) => problem.startsWith("[JOB_SUSPENDED]");
  const suspended = (status.failingJobs ?? []).filter(isSuspended);
  const stuck = stuckJobs
    .filter((job) => !reportedJobs.test(job.name) && !isSuspended(job))
    .map(({ name, problem }) => `the background job ${name} keeps failing: ${problem}`);
  const lines = [...etcdRefusalsIn(status.failingJobs), ...stuck];
  return [
    ...suspended.map(({ problem }) => alarmIn("service", true, problem)),
    ...lines.map((line) => alarmIn("service", false, line)),
  ];
}

export type Facts = Pick<Snapshot, "node" | "keyring" | "capability" | "audit">;

/** @param events - The names of the events in the last ten minutes. */
export function nodeAlarms(facts: Facts, events: readonly string[]): Alarm[] {
  const inArea = (area: Area, rows: (Row | false)[]) =>
    rows.flatMap((row) => (row === false ? [] : [alarmOf(area, row)]));
  const isRepaired = events.includes("store-repaired") && facts.node.corruption.length === 0;
  return [
    ...stateAlarms(facts.node),
    ...corruptionAlarms(facts.node),
    ...inArea("service", [...serviceRows(facts), ...searchRows(facts)]),
    ...inArea("encryption", encryptionRows(facts)),
    ...renewalAlarms(facts.node),
    ...jobAlarms(facts.node),
    ...kekWarnings(facts.keyring).map((line) => alarmIn("encryption", /^no KEK/.test(line), line)),
    ...Object.entries(eventAlarms)
      .filter(([event]) => events.includes(event))
      .filter(([event]) => event !== "record-damaged" || !isRepaired)
      .map(([, [area, ...row]]) => alarmOf(area, row)),
  ];
}

/** @param backup - The leader's backup status. */
export function backupAlarms(
  backup: Pick<BackupStatus, "problem" | "lagMs"> & { readonly state: string },
): Alarm[] {
  const { state, problem, lagMs } = backup;
  const isLate = lagMs > backupLagMsMax;
  const wait = "wait for the base backup that the node is uploading";
  if (problem !== "")
    return [alarmIn("backup", isLate || state !== "current", `the backup is failing: ${problem}`)];
  if (state === "gap")
    return [alarmOf("backup", [true, "the newest writes cannot be restored", wait])];
  return state === "starting" ? [alarmOf("backup", [isLate, "the backup is not ready", wait])] : [];
}

/** The followers that could not continue the backup after a failover. */
export function standbyAlarms(members: readonly ClusterMember[]): Alarm[] {
  return members.flatMap(({ nodeId, backup }) =>
    backup?.state === "standby" && backup.problem !== ""
      ? [alarmIn("backup", false, `node ${nodeId} cannot continue the backup: ${backup.problem}`)]
      : [],
  );
}

/**
 * Lists each alarm once. If only some nodes have it, its description starts with their ids.
 * @param byNode - The alarms of the nodes that responded.
 */
export function mergeAlarms(byNode: ReadonlyMap<string, readonly Alarm[]>): Alarm[] {
  const all = [...byNode].flatMap(([nodeId, alarms]) => alarms.map((alarm) => ({ nodeId, alarm })));
  const same = Map.groupBy(all, ({ alarm }) => alarm.what);
  return [...same.values()].flatMap((found) => {
    const { alarm } = found.find((one) => one.alarm.isCritical) ?? found[0];
    if (found.length === byNode.size) return [alarm];
    // A drill on any one machine tests the backup for all nodes.
    if (alarm.risk === "no-drill") return [];
    const nodes = found.map(({ nodeId }) => nodeId).join(", ");
    return [{ ...alarm, what: `node ${nodes}: ${alarm.what}` }];
  });
}
