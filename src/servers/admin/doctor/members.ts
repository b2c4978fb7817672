/**
 * Finds problems in the descriptions of all nodes.
 * @module
 */

import { parseSlots, slotCount, union } from "../../../base/slots.ts";
import type { ClusterMember, MachineReport } from "../client.ts";
import { lineOf, type Problem } from "./problem.ts";

/** A follower that is this far behind needs seconds to take over. */
const lagMax = 10_000;
const backupLagMsMax = 10_000;
const noLeader = "there is no leader, so writes are unavailable";

/** Number of log entries that the most advanced node has applied and this one has not. */
export function lagOf(member: ClusterMember, members: readonly ClusterMember[]): number {
  // A waiting node may have entries from a different history.
  const alike = members.filter(
    ({ state }) => (state === "waiting") === (member.state === "waiting"),
  );
  return Math.max(...alike.map(({ appliedIndex }) => appliedIndex)) - member.appliedIndex;
}

/** The reason why a node is a worse choice as the leader. Empty if there is none. */
export function drawbackOf({ rank, drawback, drawbackEnded }: ClusterMember): string {
  return rank > 0 ? `${drawback} (rank ${rank}${drawbackEnded ? ", until recently" : ""})` : "";
}

/** The groups in order, each with its nodes. */
export function groupsOf(
  members: readonly ClusterMember[],
): [group: number, nodes: readonly ClusterMember[]][] {
  const groups = new Map<number, ClusterMember[]>();
  for (const member of members) groups.getOrInsert(member.group, []).push(member);
  return [...groups].sort(([one], [other]) => one - other);
}

function problemOf(member: ClusterMember, members: readonly ClusterMember[]): Problem | null {
  const { nodeId, clientAddress, peerAddress, alive, state, problem: error } = member;
  const name = `node ${nodeId} (${clientAddress})`;
  const answers = state !== "stopped" && state !== "unreachable";
  if (!alive && !answers)
    return {
      what: `${name} is not running or is cut off`,
      todo: `start it. If it is permanently gone, run \`strongroom cluster remove ${nodeId}\``,
    };
  if (state === "unreachable")
    return {
      what: `${name} is unreachable at ${peerAddress}`,
      todo: "unless it has just stopped, check --announce, --peer-port and firewalls",
    };
  if (state === "waiting") return { what: `${name} waits`, error };
  if (state === "halted") return { event: "halted", what: `${name} has halted`, error };
  if (error !== "" && member.leads) return { what: `${name} refuses writes`, error };
  if (error !== "") return { what: `${name} has a problem`, error };
  if (!alive)
    return {
      what: `${name} is running, but its liveness record has expired`,
      todo: "check its link to etcd",
    };
  const lag = lagOf(member, members);
  if (lag <= lagMax) return null;
  return { what: `${name} is ${lag} log entries behind`, todo: "check its disk and CPU" };
}

/** Any node can become the leader, so all of them need the same destination. */
function backupProblems(members: readonly ClusterMember[]): string[] {
  const serving = members.filter(({ state }) => state === "serving");
  const [first] = serving.flatMap(({ backup }) => backup?.destination ?? []);
  if (first === undefined) return [];
  return serving.flatMap(({ nodeId, backup, group }) => {
    const name = `node ${nodeId} of group ${group}`;
    if (backup?.destination !== first) {
      const own = backup === undefined ? "no backup" : `the backup ${backup.destination}`;
      return `${name} has ${own}, but another node has ${first}: give all nodes the same --backup`;
    }
    if (backup.problem !== "") return `the backup of ${name} is failing: ${backup.problem}`;
    if (backup.lagMs <= backupLagMsMax) return [];
    const seconds = Math.round(backup.lagMs / 1000);
    return `the backup of ${name} is ${seconds} s behind: it is still uploading a base backup`;
  });
}

/** A waiting node already reports the reason, and a running one that is silent may lead. */
function lacksLeader(members: readonly ClusterMember[]): boolean {
  return !members.some(
    ({ leads, state, alive }) => leads || state === "waiting" || (alive && state === "unreachable"),
  );
}

const raisePriority = "start another node, or restart one with a higher replica-priority";

/** @param todo - The advice if the priorities are not the cause. */
function missingLeader(members: readonly ClusterMember[], todo: string): Problem {
  const running = members.filter(({ alive }) => alive);
  if (running.length === 0 || running.some(({ neverLeads }) => !neverLeads))
    return { what: noLeader, todo };
  return { what: noLeader, todo: `all running nodes have replica-priority 0, so ${raisePriority}` };
}

/** Omits what `machineProblems` reports: missing nodes, and the effects of a lost majority. */
function problemsOnMachines(members: readonly ClusterMember[], report: MachineReport): Problem[] {
  const isCovered = ({ nodeId, state }: ClusterMember): boolean =>
    state === "stopped" || state === "unreachable"
      ? report.machines.some((one) => one.nodeId === nodeId && one.condition !== "up")
      : state === "serving" && !report.hasMajority;
  const found = members.flatMap((one) => (isCovered(one) ? [] : (problemOf(one, members) ?? [])));
  if (report.hasMajority && lacksLeader(members))
    found.unshift(missingLeader(members, "if this persists, read the logs"));
  return found;
}

export function problemsOfGroup(
  members: readonly ClusterMember[],
  copies: number,
  machines?: MachineReport,
): Problem[] {
  if (machines !== undefined) return problemsOnMachines(members, machines);
  const found = members.flatMap((member) => problemOf(member, members) ?? []);
  if (lacksLeader(members))
    found.unshift(
      missingLeader(members, "check that a majority of etcd members are running and responding"),
    );
  const running = members.filter(({ alive, state }) => alive || state === "serving");
  if (running.length === 1 && (copies > 1 || members.length > 1))
    found.push({
      what: "only one node is running",
      todo: "if it fails, the service is down. Start another one",
    });
  const followers = running.filter(({ leads }) => !leads);
  if (!lacksLeader(members) && followers.length > 0 && followers.every((one) => one.neverLeads))
    found.push({
      what: "no node can replace the leader, because all running followers have replica-priority 0",
      todo: raisePriority,
    });
  return found;
}

export const ifGroupIsLost = (group: number): string =>
  "If its data is permanently lost, restore its backup, or give up its keys with " +
  `\`strongroom cluster remove-group ${group} --force --give-slots-to GROUP\``;

/**
 * The lines of `cluster doctor` about the members of all groups.
 * @param copies - The `copies` setting. If it is 1, a group may intentionally have only one node.
 * @param known - The numbers of all groups, including those without a member in the directory.
 */
export function problemsOf(
  members: readonly ClusterMember[],
  copies = 2,
  known: readonly number[] = [],
  machines?: MachineReport,
): string[] {
  const groups = groupsOf(members);
  const found = groups.flatMap(([group, nodes]) => {
    const inGroup = groups.length === 1 ? "" : `group ${group}: `;
    const problems = problemsOfGroup(nodes, copies, machines).map(lineOf);
    if (nodes.every(({ alive, state }) => !alive && ["stopped", "unreachable"].includes(state)))
      problems.push(`none of its nodes is running. ${ifGroupIsLost(group)}`);
    return problems.map((problem) => inGroup + problem);
  });
  const absent = known.filter((number) => !members.some(({ group }) => group === number));
  for (const group of absent)
    found.push(
      `group ${group}: none of its nodes is visible: start them, and check their etcd, ` +
        `--etcd-root and --directory-etcd. ${ifGroupIsLost(group)}`,
    );
  const served = groups
    .map(([, [node]]) => parseSlots(node?.slots ?? "none"))
    .reduce(union, new Uint8Array(slotCount));
  if (absent.length === 0 && served.includes(0))
    found.push(
      "some hash slots have no group: if this persists for more than a minute, check that every " +
        "group is running and that all nodes use the same --directory-etcd; if a group was " +
        "recovered from older data, run `strongroom cluster assign-slots`, and otherwise restart " +
        "all nodes of every group",
    );
  return [...found, ...backupProblems(members)];
}
