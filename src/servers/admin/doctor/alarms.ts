/**
 * Checks a node for problems that need an operator. Both `health` and `strongroom_alarm_active`
 * report the result, so they cannot disagree. A problem that names no alarm has its own metric, and
 * a rule with the same threshold in ops/alerts.
 * @module
 */

import { alarmTable } from "../../../base/alarm.ts";
import { parseError } from "../../../base/errors.ts";
import type { BackupStatus } from "../../../replica/api/backup-api.ts";
import type { ClusterMember } from "../client.ts";
import { kekProblems } from "../health.ts";
import type { Snapshot } from "../metrics/family.ts";
import { type Alarm, alarmOf, type Problem, problemFor } from "./problem.ts";
import { raisedProblems, recentEvents } from "./raised.ts";
import { type Risk, riskAreas } from "./risks.ts";

export type Facts = Pick<
  Snapshot,
  "node" | "keyring" | "capability" | "audit" | "groups" | "risks"
>;
/** The results of some checks, with false for each one that has passed. */
type Found = (Problem | false)[];

const backupLagMsMax = 30_000;
const reservesMin = 4;
const searchMemoryShareMax = 0.8;

export function alarmOfRisk({ name, level, what, todo }: Risk): Alarm {
  const isCritical = level === "critical";
  return { ...alarmOf({ what, todo, isCritical }, riskAreas[name]), risk: name };
}

/** In a cluster, the check of the members reports refused writes. */
function stateProblems({ node: { status }, groups }: Facts): Found {
  const { cluster, state, haltReason = "", writesRefused } = status;
  const directory = groups?.directory?.problem ?? null;
  const isRefusing = cluster === undefined && state !== "halted" && writesRefused !== undefined;
  return [
    state === "halted" && { event: "halted", what: "the node has halted", error: haltReason },
    isRefusing && { isCritical: true, what: "the node is refusing writes", error: writesRefused },
    directory !== null && {
      what: "",
      error: directory.explain(),
      ...(directory.code === "DIRECTORY_CONFLICT" && { event: "directory-conflict" }),
      ...(directory.code === "DIRECTORY_UNREACHABLE" && { event: "directory-unreachable" }),
    },
  ];
}

function speedProblems({ node: { status } }: Facts): Found {
  const speed = status.cluster?.speed;
  const stall = status.isStoreStalled === true && problemFor("store-stalled");
  if (!speed?.slowness) return [stall];
  const command = `strongroom cluster failover --away-from ${status.nodeId}`;
  const what = `machine ${speed.address} is slow: ${speed.slowness}`;
  const todo = `move all leadership away with \`${command}\`, and then check its disk and CPU`;
  return [stall, { event: "machine-slow", what, todo }];
}

const auditProblems = {
  unwritable: () => ({
    what: "the audit log cannot be written",
    todo: "free some disk space, or correct the file's permissions",
  }),
  hanging: (path: string) => ({
    what: `the audit log cannot be written, because the volume of ${path} does not respond`,
    todo: "repair that volume. Clients are not affected, but the node can buffer only 17 MiB",
  }),
  "almost-full": (path: string) => ({
    what: `the volume of ${path} is almost full, so the audit log omits keys, and may stop`,
    todo: "enlarge the volume, archive the oldest audit files, or shorten --audit-keep",
  }),
};

function volumeProblems({ node: { stalledVolumes } }: Facts): Found {
  const what = `a volume does not respond: ${stalledVolumes.toSorted().join(", ")}`;
  return [stalledVolumes.length > 0 && { ...problemFor("volume-stalled"), what }];
}

function spaceProblems({ node: { disk, index, alarmAgesMs }, audit }: Facts): Found {
  return [
    disk.freeBytes < reservesMin * disk.reserveBytes && {
      what: "the disk is almost full, so the node will soon refuse writes",
      todo: alarmTable["disk-full"].remedy,
      ...(alarmAgesMs.has("disk-full") && { event: "disk-full" }),
    },
    index.records >= 0.9 * index.recordsMax && {
      ...problemFor("index-memory"),
      what: "the key index has used over 90% of its memory; at 100%, keys are evicted or refused",
    },
    audit?.problem != null && auditProblems[audit.problem](audit.path),
  ];
}

function corruptionProblems({ node }: Facts): Found {
  const { corruption, status, jobFailures } = node;
  const recent = recentEvents(node);
  const isRepaired = recent.includes("store-repaired") && corruption.length === 0;
  const record = recent.includes("record-damaged") && !isRepaired && problemFor("record-damaged");
  if (corruption.length === 0) return [record];
  const todo =
    status.cluster === undefined
      ? "keep the directory, and overwrite the unreadable keys or restore a backup"
      : "the node repairs itself once another one has verified its store";
  const repair = jobFailures.find(({ alarm }) => alarm === "store-repair-waits");
  return [
    {
      event: "store-corrupted",
      what: `some store segments are corrupted or unreadable, such as ${corruption[0]}`,
      todo: `${todo}; see docs/operations/troubleshooting.md#data-is-corrupted`,
    },
    repair !== undefined && {
      event: "store-repair-waits",
      what: "the store cannot be repaired yet",
      error: repair.problem,
    },
    record,
  ];
}

function searchProblems({ node: { search } }: Facts): Found {
  return [
    search.discarded > 0 && problemFor("search-index-discarded"),
    search.incomplete > 0 && problemFor("search-document-incomplete"),
    search.suspended > 0 && problemFor("search-index-suspended"),
    search.bytes > searchMemoryShareMax * search.bytesMax && {
      what:
        "the search indexes are close to their memory limit, at which writes to their keys " +
        "fail",
      todo: alarmTable["search-index-discarded"].remedy,
    },
  ];
}

/** A job that has an alarm is reported with that alarm. */
function jobProblems({ node: { jobFailures } }: Facts): Found {
  return jobFailures.map(({ name, problem: error, alarm, isStuck }): Problem | false => {
    if (parseError(error)?.code === "JOB_SUSPENDED")
      return { event: "job-suspended", what: "", error };
    // No failover causes these two failures, so there is no need to wait until the job is stuck.
    if (alarm === "etcd-refuses") return { event: alarm, what: "", error };
    if (alarm === "kek-renewal-failed")
      return { event: alarm, what: "a KEK's token was not renewed", error };
    return alarm === null && isStuck && { what: `the background job ${name} keeps failing`, error };
  });
}

function encryptionProblems({ node: { status }, keyring, capability }: Facts): Found {
  const hasPlaintext = keyring.keys.some(({ id, bytes }) => id === 0 && bytes > 0);
  return [
    !status.encryption && {
      isCritical: true,
      what: "the node is writing unencrypted data",
      todo:
        "follow docs/operations/plaintext-to-sealed.md, starting at `strongroom encryption " +
        "bootstrap`",
    },
    status.encryption &&
      hasPlaintext && {
        what: "the store still contains unencrypted data",
        todo: "run `strongroom keys rewrite 0`",
      },
    keyring.bootstrapped &&
      !capability.sidecarUsable && {
        what: "the keyring file is not up to date",
        todo:
          "check the data directory's free space and permissions, then run `strongroom keys " +
          "resync`",
      },
  ];
}

function keyProblems({ node, keyring }: Facts): Found {
  const { erasure, cluster } = node.status;
  const recent = recentEvents(node);
  const isIncapable = cluster?.incapable != null;
  const hasOutgrown =
    recent.includes("erasure-late") && (node.alarmCodes.get("ERASE_DEADLINE_SHORT") ?? 0) > 0;
  return [
    (erasure?.late === true || hasOutgrown) && problemFor("erasure-late"),
    erasure !== undefined && erasure.problem !== "" && problemFor("erasure-blocked"),
    ...kekProblems(keyring),
    isIncapable && recent.includes("kek-unavailable") && problemFor("kek-unavailable"),
    isIncapable && node.alarmAgesMs.has("registration-waits") && problemFor("registration-waits"),
  ];
}

function ownBackupProblems({ node: { status, alarmAgesMs }, risks }: Facts): Found {
  const { backup } = status;
  const isMissed = risks.some(({ name }) => name === "no-backup");
  return [
    isMissed && alarmAgesMs.has("backup-missing") && problemFor("backup-missing"),
    backup !== undefined &&
      backup.state !== "standby" &&
      backup.problem !== "" &&
      backupFailure(backup),
  ];
}

/** Adds the alarms that are not named yet, so that the most detailed description is kept. */
export function withUnnamed(alarms: readonly Alarm[], more: readonly Alarm[]): Alarm[] {
  const named = new Set(alarms.map(({ event }) => event));
  return [...alarms, ...more.filter(({ event }) => event === "" || !named.has(event))];
}

/** Everything that only this node can know about, including its risks. */
export function nodeAlarms(facts: Facts): Alarm[] {
  const run = (area: string, ...checks: ((facts: Facts) => Found)[]): Alarm[] =>
    checks.flatMap((check) => check(facts)).flatMap((one) => (one ? [alarmOf(one, area)] : []));
  const checked = [
    ...run("service", stateProblems, corruptionProblems, spaceProblems, searchProblems),
    ...run("service", speedProblems, volumeProblems, jobProblems),
    ...run("encryption", encryptionProblems, keyProblems),
    ...run("backup", ownBackupProblems),
  ];
  const raised = raisedProblems(facts.node).map((problem) => alarmOf(problem));
  const all = raised.reduce((known, alarm) => withUnnamed(known, [alarm]), checked);
  return [...all, ...facts.risks.map(alarmOfRisk)];
}

type BackupFacts = Pick<BackupStatus, "problem" | "lagMs"> & { readonly state: string };

function backupFailure({ state, problem, lagMs }: BackupFacts): Problem {
  const isCritical = lagMs > backupLagMsMax || (state !== "current" && state !== "degraded");
  return { event: "backup-failed", isCritical, what: "the backup is failing", error: problem };
}

/** @param backup - The leader's backup status. */
export function backupAlarms(backup: BackupFacts): Alarm[] {
  const { state, problem, lagMs } = backup;
  const waiting = (what: string, isCritical: boolean): Alarm[] => {
    const todo = "wait for the base backup that the node is uploading";
    return [alarmOf({ what, todo, isCritical }, "backup")];
  };
  if (problem !== "") return [alarmOf(backupFailure(backup))];
  if (state === "gap") return waiting("the newest writes cannot be restored", true);
  return state === "starting" ? waiting("the backup is not ready", lagMs > backupLagMsMax) : [];
}

/** The followers that could not continue the backup after a failover. */
export function standbyAlarms(members: readonly ClusterMember[]): Alarm[] {
  return members.flatMap(({ nodeId, backup }) => {
    if (backup?.state !== "standby" || backup.problem === "") return [];
    const what = `node ${nodeId} cannot continue the backup`;
    return [alarmOf({ event: "backup-not-shared", what, error: backup.problem })];
  });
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
