/**
 * Describes the machines for an operator. Hazard: the report is needed most when there is no
 * majority, so it takes the machines from the member file instead of etcd's member list.
 * @module
 */
import {
  failoverProblem,
  type MachineCondition,
  type MachineReport,
  type MemberFile,
} from "../../replica/api/machine-api.ts";
import type { StorageReport } from "../../storage/log/cluster-log.ts";
import { clientUrlOf } from "./addresses.ts";

/** A node that has responded. */
export interface RespondingNode {
  readonly address: string;
  readonly nodeId: string;
  /** True if it could take over as the leader. */
  readonly isReady: boolean;
}

interface Observed {
  readonly isVoter: boolean;
  /** True if its etcd member or its node has responded. */
  readonly responds: boolean;
  /** True if its etcd member has served a read, which needs a majority. */
  readonly votes: boolean;
  readonly node: RespondingNode | undefined;
}

function conditionOf({ isVoter, responds, votes, node }: Observed): MachineCondition {
  if (!responds) return "down";
  if (!isVoter) return "joining";
  if (!votes) return "not voting";
  if (node === undefined) return "node down";
  return node.isReady ? "up" : "node not ready";
}

/** @param running - The addresses of the nodes that should respond, according to etcd. */
export function reportMachines(
  {
    voters,
    learners,
    nodes: known,
    rollover,
  }: Pick<MemberFile, "voters" | "learners" | "nodes" | "rollover">,
  { endpoints, alarms }: Pick<StorageReport, "endpoints" | "alarms">,
  nodes: readonly RespondingNode[],
  running: readonly string[] = [],
): MachineReport {
  const all = [...voters, ...learners].map((address) => {
    const member = endpoints.find(({ endpoint }) => endpoint === clientUrlOf(address));
    const node = nodes.find((one) => one.address === address);
    const isVoter = voters.includes(address);
    const votes = member?.failure === "";
    const responds = votes || node !== undefined || (member?.fileBytes ?? 0) > 0;
    const isMemberUp = isVoter ? votes : responds;
    return { address, node, isVoter, votes, responds, isMemberUp, hasStore: !!node?.isReady };
  });
  const machines = all.map((one) => ({
    address: one.address,
    nodeId: one.node?.nodeId ?? known[one.address] ?? "",
    isVoter: one.isVoter,
    condition: conditionOf(one),
  }));
  const hasMajority = all.some(({ votes }) => votes);
  const ofLog = alarms.length > 0 ? "its log is refusing writes" : "";
  // Unlike a node that is down, such a node can win an election, and then serves no other node.
  const hidden = all.find((one) => one.isVoter && !one.node && running.includes(one.address));
  const ofNode = hidden && `the node at ${hidden.address} is running, but cannot be reached`;
  const problem = hasMajority ? (failoverProblem(all) ?? ofNode ?? ofLog) : "it has no majority";
  return { machines, hasMajority, failoverProblem: problem, isReplacingAuthority: !!rollover };
}
