/**
 * Finds problems in etcd, in the nodes' positions and KEKs, and in the comparison of their data.
 * Each line describes a problem and its remedy.
 * @module
 */
import type { Comparison } from "../../../replica/api/doctor-api.ts";
import type { ClusterMember, EtcdReport, ExaminedNode } from "../client.ts";

/** The same threshold as in the `StrongroomEtcdAlmostFull` alert. */
const usedShareMax = 0.4;
const fileShareMax = 0.9;

const percent = (share: number): string => `${Math.round(share * 100)} %`;

export function hasQuorum({ endpoints }: EtcdReport): boolean {
  return endpoints.length === 0 || endpoints.some(({ failure }) => failure === "");
}

function memberProblems(etcd: EtcdReport): string[] {
  const { endpoints, members } = etcd;
  const failing = endpoints.filter(({ failure }) => failure !== "");
  if (!hasQuorum(etcd)) {
    const errors = failing.map(({ endpoint, failure }) => `${endpoint}: ${failure}`).join("; ");
    const todo = "start a majority of its members, and check the network and the credentials";
    return [`etcd has no quorum, or the queried node cannot reach it (${errors}): ${todo}`];
  }
  const todo = etcd.alarms.length > 0 ? "a node may be defragmenting it" : "start or replace it";
  const found = failing.map(
    ({ endpoint, failure }) =>
      `the etcd member at ${endpoint} is not working (${failure}): ${todo}`,
  );
  const names = endpoints.map(({ name }) => name);
  const unknown = members.filter((name) => !names.includes(name));
  if (unknown.length > 0 && !names.includes(""))
    found.push(
      `etcd has members that are missing from the \`etcd\` setting (${unknown.join(", ")}): add ` +
        "them, or remove them from etcd",
    );
  return found;
}

export function etcdProblems(etcd: EtcdReport): string[] {
  const found = memberProblems(etcd);
  for (const { member, kind } of etcd.alarms)
    found.push(
      kind === "NOSPACE"
        ? `etcd is full and refuses all writes (NOSPACE alarm on member ${member}): delete ` +
            "other keys or raise --quota-backend-bytes; the nodes then clear the alarm"
        : `etcd member ${member} has corrupted data (alarm ${kind}): replace it`,
    );
  const sized = etcd.endpoints.filter(({ quotaBytes }) => quotaBytes > 0);
  const used = Math.max(0, ...sized.map((one) => one.usedBytes / one.quotaBytes));
  const file = Math.max(0, ...sized.map((one) => one.fileBytes / one.quotaBytes));
  if (used > usedShareMax)
    found.push(
      `etcd is using ${percent(used)} of its quota, and writes stop at 50 or 60 %: start the ` +
        "stopped nodes of all groups, delete other keys, or raise --quota-backend-bytes",
    );
  else if (file > fileShareMax)
    found.push(
      `an etcd database file takes up ${percent(file)} of the quota: run \`etcdctl defrag\``,
    );
  return found;
}

/** @param members - The nodes of the same group. */
export function nodeProblems(
  nodes: readonly ExaminedNode[],
  members: readonly ClusterMember[],
): string[] {
  const named = ({ nodeId, index }: ExaminedNode): string => `node ${nodeId} (entry ${index})`;
  const lacks = (one: ExaminedNode, other: ExaminedNode) => one.lacks.includes(other.nodeId);
  const found = nodes.flatMap((one, n) =>
    nodes
      .slice(n + 1)
      .filter((other) => lacks(one, other) && lacks(other, one))
      .map(
        (other) =>
          `the histories of ${named(one)} and ${named(other)} have forked: each has writes that ` +
          "the other lacks. Keep both data directories, and see docs/operations/recovery.md",
      ),
  );
  const newest = nodes.find((one) => one.lacks.length === 0);
  const waits = (id: string) => members.some((one) => one.nodeId === id && one.state === "waiting");
  const behind = newest === undefined ? [] : nodes.filter((one) => lacks(one, newest));
  if (newest !== undefined && waits(newest.nodeId) && behind.length > 0)
    found.push(
      `${named(newest)} has the newest data, which ${behind.map(named).join(" and ")} ` +
        `${behind.length === 1 ? "lacks" : "lack"}: keep its data directory`,
    );
  for (const { nodeId, kekProblems } of nodes)
    for (const problem of kekProblems) found.push(`node ${nodeId}: ${problem}`);
  return found;
}

export function comparisonProblems({ index, replicas }: Comparison): string[] {
  const found = replicas
    .filter(({ failure }) => failure !== "")
    .map(({ nodeId, failure }) => `node ${nodeId} could not be compared: ${failure}`);
  const compared = replicas.filter(({ variant }) => variant !== 0);
  const sets = [...Map.groupBy(compared, ({ variant }) => variant).values()].map(
    (equal) => `${equal.map(({ nodeId }) => nodeId).join(" and ")} (${equal[0].keys} keys)`,
  );
  if (sets.length > 1)
    found.push(
      `the nodes' data differs at log entry ${index}: ${sets.join(" against ")}. Keep copies of ` +
        "their data directories, and report the bug. Restart any node that differs from the " +
        "majority with an empty directory",
    );
  return found;
}
