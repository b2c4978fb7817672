/**
 * Finds problems in the descriptions of all nodes. Each line names a problem and what to do.
 * @module
 */

import { parseSlots, slotCount, union } from "../../base/slots.ts";
import type { KekInfo } from "../../replica/api/key-api.ts";
import type { ClusterMember } from "../../servers/admin/client.ts";
import { groupsOf, lagOf } from "./status.ts";

/** A follower that is this far behind needs seconds to take over. */
const lagMax = 10_000;

function problemOf(member: ClusterMember, members: readonly ClusterMember[]): string | null {
  const { nodeId, clientAddress, peerAddress, alive, state, problem } = member;
  const name = `node ${nodeId} (${clientAddress})`;
  if (!alive)
    return `${name} does not run: start it, or run \`strongroom cluster remove ${nodeId}\``;
  if (state === "unreachable")
    return `${name} does not answer at ${peerAddress}: check --announce, --peer-port and firewalls`;
  if (state === "waiting") return `${name} waits: ${problem}`;
  if (state === "halted") return `${name} has halted: ${problem}`;
  if (problem !== "" && member.leads) return `${name} refuses writes: ${problem}`;
  if (problem !== "") return `${name} has a problem: ${problem}`;
  const lag = lagOf(member, members);
  if (lag > lagMax) return `${name} is ${lag} log entries behind: check its disk and CPU`;
  return null;
}

function problemsOfGroup(members: readonly ClusterMember[]): string[] {
  const found = members.flatMap((member) => problemOf(member, members) ?? []);
  // A waiting node names the reason why nobody leads.
  if (!members.some(({ leads, state }) => leads || state === "waiting"))
    found.unshift(
      "no node leads, so there are no writes: check that most members of etcd run and answer",
    );
  if (members.filter(({ alive }) => alive).length === 1)
    found.push("only one node runs: if it fails, there is no service. Start another one");
  return found;
}

/** @param keks - The KEKs of the node that was asked. */
export function problemsOf(
  members: readonly ClusterMember[],
  keks: readonly Pick<KekInfo, "id" | "healthy">[],
): string[] {
  const groups = groupsOf(members);
  const found = groups.flatMap(([group, nodes]) => {
    const inGroup = groups.length === 1 ? "" : `group ${group}: `;
    return problemsOfGroup(nodes).map((problem) => inGroup + problem);
  });
  const served = groups
    .map(([, [node]]) => parseSlots(node?.slots ?? "none"))
    .reduce(union, new Uint8Array(slotCount));
  if (served.includes(0))
    found.push(
      "some hash slots have no group: if this lasts longer than a minute, start all nodes of " +
        "every group again",
    );
  for (const { id, healthy } of keks)
    if (!healthy) found.push(`KEK ${id} fails on the asked node: see \`strongroom keys status\``);
  return found;
}
