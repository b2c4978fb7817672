/**
 * Lists the nodes of a cluster.
 * @module
 */
import type { ClusterMember } from "../../servers/admin/client.ts";
import { clientOf, type Options } from "../admin/target.ts";
import type { CliContext } from "../context.ts";

/** The nodes of all groups. A stopped node is known only to its own group. */
export async function allMembers(context: CliContext, options: Options): Promise<ClusterMember[]> {
  const { members } = await (await clientOf(context, options)).getCluster();
  const own = members.find(({ self }) => self)?.group;
  const stopped = members
    .filter(({ group, leads, state }) => group !== own && leads && state !== "unreachable")
    .map(async ({ group }) => {
      const known = (await (await clientOf(context, { ...options, group })).getCluster()).members;
      return known.filter(({ state }) => state === "stopped");
    });
  return [...members, ...(await Promise.all(stopped)).flat()];
}
