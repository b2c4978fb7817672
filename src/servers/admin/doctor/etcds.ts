/**
 * Combines what the groups report about their etcds, and finds problems in them. Each line
 * describes a problem and its remedy.
 * @module
 */
import { errorTable } from "../../../base/errors.ts";
import type { EtcdReport, ExaminedNode } from "../client.ts";
import { machineProblems } from "./machines.ts";

/** The same threshold as in the `StrongroomEtcdAlmostFull` alert. */
const usedShareMax = 0.4;
const fileShareMax = 0.9;

const percent = (share: number): string => `${Math.round(share * 100)} %`;

export function hasQuorum({ endpoints }: EtcdReport): boolean {
  return endpoints.length === 0 || endpoints.some(({ failure }) => failure === "");
}

/**
 * Neither an address nor an id alone identifies an etcd: `localhost` differs between machines, and
 * etcds with the same configuration have the same id. An etcd that only some groups reach is listed
 * twice, so that the report of the others does not hide their problem.
 */
function isSame(one: EtcdReport, other: EtcdReport): boolean {
  const urls = one.endpoints.map(({ endpoint }) => endpoint);
  return (
    one.clusterId === other.clusterId &&
    hasQuorum(one) === hasQuorum(other) &&
    other.endpoints.some(({ endpoint }) => urls.includes(endpoint))
  );
}

/** Lists each etcd once, with all of its roles. */
export function distinctEtcds(reports: readonly EtcdReport[]): EtcdReport[] {
  const found: EtcdReport[] = [];
  for (const report of reports) {
    const at = found.findIndex((one) => isSame(one, report));
    if (at < 0) found.push(report);
    else {
      const groups = [...found[at].groups, ...report.groups].sort((one, other) => one - other);
      const isDirectory = found[at].isDirectory || report.isDirectory;
      found[at] = { ...found[at], groups, isDirectory };
    }
  }
  return found;
}

function nameOf({ groups, isDirectory }: EtcdReport): string {
  if (groups.length === 0) return "the directory etcd";
  const owners = `group${groups.length === 1 ? "" : "s"} ${groups.join(", ")}`;
  return `the etcd of ${owners}${isDirectory ? " (the directory)" : ""}`;
}

function memberProblems(etcd: EtcdReport, name: string): string[] {
  const { endpoints, members } = etcd;
  const failing = endpoints.filter(({ failure }) => failure !== "");
  if (!hasQuorum(etcd)) {
    const errors = failing
      .map(({ endpoint, failure }) => (failure.includes(endpoint) ? "" : `${endpoint}: `) + failure)
      .join("; ");
    const todo = "start a majority of its members, and check the network and the credentials";
    return [`${name} has no quorum, or the queried node cannot reach it (${errors}): ${todo}`];
  }
  const todo = etcd.alarms.length > 0 ? "a node may be defragmenting it" : "start or replace it";
  const member = name === "etcd" ? "the etcd member" : `in ${name}, the member`;
  const found = failing.map(
    ({ endpoint, failure }) => `${member} at ${endpoint} is not working (${failure}): ${todo}`,
  );
  const names = endpoints.map((one) => one.name);
  const unknown = members.filter((one) => !names.includes(one));
  const setting = etcd.groups.length === 0 ? "directory-etcd" : "etcd";
  if (unknown.length > 0 && !names.includes(""))
    found.push(
      `${name} has members that are missing from the \`${setting}\` setting ` +
        `(${unknown.join(", ")}): add them, or remove them from etcd`,
    );
  return found;
}

/** @param all - The result of `distinctEtcds`. The only etcd of a cluster is just "etcd". */
export function etcdProblems(etcd: EtcdReport, all: readonly EtcdReport[]): string[] {
  const sized = etcd.endpoints.filter(({ quotaBytes }) => quotaBytes > 0);
  const used = Math.max(0, ...sized.map((one) => one.usedBytes / one.quotaBytes));
  if (etcd.machines) return machineProblems(etcd.machines, etcd, used > usedShareMax);
  const name = all.length === 1 && etcd.isDirectory ? "etcd" : nameOf(etcd);
  const found = memberProblems(etcd, name);
  for (const { member, kind } of etcd.alarms)
    found.push(
      kind === "NOSPACE"
        ? `${name} is full and refuses all writes (NOSPACE alarm on member ${member}): delete ` +
            "other keys or raise --quota-backend-bytes; the nodes then clear the alarm"
        : `member ${member} of ${name} has corrupted data (alarm ${kind}): replace it`,
    );
  const file = Math.max(0, ...sized.map((one) => one.fileBytes / one.quotaBytes));
  // Only the logs stop growing at half of the quota.
  if (used > usedShareMax && etcd.groups.length > 0)
    found.push(
      `${name} is using ${percent(used)} of its quota, and writes stop at 50 or 60 %: start the ` +
        "stopped nodes of its groups, delete other keys, or raise --quota-backend-bytes",
    );
  else if (file > fileShareMax)
    found.push(
      `a database file of ${name} takes up ${percent(file)} of the quota: run \`etcdctl defrag\``,
    );
  return found;
}

/** True if a node's complaint only repeats that the directory has no quorum. */
export function repeatsOutage(text: string, etcds: readonly EtcdReport[]): boolean {
  const isDown = etcds.some((etcd) => etcd.isDirectory && !hasQuorum(etcd));
  return isDown && text.includes(errorTable.DIRECTORY_UNREACHABLE.what);
}

/**
 * Compares the directories by the ids that they report, because nodes may reach the same one at
 * different addresses.
 * @param nodes - Of all groups.
 */
export function directoryProblems(nodes: readonly ExaminedNode[]): string[] {
  const names = (some: readonly ExaminedNode[]): string =>
    `node ${some.map(({ nodeId }) => nodeId).join(", ")}`;
  const answered = nodes.filter(({ directoryId }) => directoryId !== "");
  const sets = [...Map.groupBy(answered, ({ directoryId }) => directoryId).values()].map(
    (same) => `${same[0].directoryEndpoints.join(",")} for ${names(same)}`,
  );
  const complaining = nodes.filter(({ directoryProblem }) => directoryProblem !== "");
  const found = [...Map.groupBy(complaining, ({ directoryProblem }) => directoryProblem)].map(
    ([problem, same]) => `${names(same)}: ${problem}`,
  );
  if (sets.length > 1)
    found.unshift(
      `the nodes use different directories (${sets.join("; ")}), so groups can lose sight of ` +
        "each other: restart them with the same --directory-etcd",
    );
  return found;
}
