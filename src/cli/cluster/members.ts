/**
 * Lists the nodes of a cluster.
 * @module
 */
import type { ClusterMember } from "../../servers/admin/client.ts";
import { clientOf, type Options } from "../admin/target.ts";
import type { CliContext } from "../context.ts";

/**
 * The nodes of all groups. Each leader lists its own group, because the directory could hide a
 * node, and does not know the stopped ones.
 */
export async function allMembers(context: CliContext, options: Options): Promise<ClusterMember[]> {
  const { members } = await (await clientOf(context, options)).getCluster();
  const own = members.find(({ self }) => self)?.group;
  const leaders = members.filter(
    ({ group, leads, state }) => group !== own && leads && state !== "unreachable",
  );
  const asked = [...new Set(leaders.map(({ group }) => group))];
  const answers = asked.map(async (group) => {
    const known = (await (await clientOf(context, { ...options, group })).getCluster()).members;
    return known.filter((one) => one.group === group).map((one) => ({ ...one, self: false }));
  });
  const others = (await Promise.all(answers)).flat();
  return [...members.filter(({ group }) => !asked.includes(group)), ...others];
}
