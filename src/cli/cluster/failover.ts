/**
 * `cluster failover` hands leadership of a group to another node.
 * @module
 */
import type { Command } from "commander";
import { StrongroomError } from "../../base/errors.ts";
import { change } from "../admin/call.ts";
import { print } from "../admin/print.ts";
import { addTarget, clientOf, type Options } from "../admin/target.ts";
import type { CliContext } from "../context.ts";

export function addFailover(cluster: Command, context: CliContext): void {
  addTarget(cluster.command("failover"))
    .summary("hand leadership of a group to another node")
    .description("The leader finishes the writes in flight, then hands over. No write is lost.")
    .argument("<node>", "id of the new leader, as shown by `cluster status`")
    .option("--request-id <id>", "retry a request whose response was lost")
    .addHelpText("after", "\nExample:\n  $ strongroom cluster failover node-62927a06e686fbbe")
    .action(async (nodeId: string, options: Options) => {
      const { members } = await (await clientOf(context, options)).getCluster({
        runningOnly: true,
      });
      const group = members.find((one) => one.nodeId === nodeId)?.group;
      if (group === undefined) throw new StrongroomError("CLUSTER_NO_SUCCESSOR", nodeId);
      const client = await clientOf(context, { ...options, group });
      const done = await change(context, options, (requestId) =>
        client.failover({ nodeId, requestId }),
      );
      print(context, options, done, () => [`node ${done.leader} leads group ${group}`]);
    });
}
