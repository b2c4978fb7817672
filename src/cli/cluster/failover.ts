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

type FailoverOptions = Options & { readonly awayFrom?: string };

export function addFailover(cluster: Command, context: CliContext): void {
  addTarget(cluster.command("failover"))
    .summary("hand leadership of a group to another node")
    .description("The leader finishes the writes in flight, then hands over. No write is lost.")
    .argument("[node]", "id or peer address of the new leader, as shown by `cluster status`")
    .option(
      "--away-from <node>",
      "instead, move the leaders of the group and of its own etcd off this node's machine",
    )
    .option("--request-id <id>", "retry a request whose response was lost")
    .addHelpText("after", "\nExample:\n  $ strongroom cluster failover node-62927a06e686fbbe")
    .action(async (given: string | undefined, options: FailoverOptions, command: Command) => {
      if ((given === undefined) === (options.awayFrom === undefined))
        command.error("error: name either the new leader, or a node with '--away-from'");
      const { members } = await (await clientOf(context, options)).getCluster({
        // The etcd member of a stopped node may still lead.
        runningOnly: given !== undefined,
      });
      const name = given ?? options.awayFrom ?? "";
      const machines = members.map((one) => ({ ...one, address: one.peerAddress }));
      const { findMachine } = await import("../../cluster/machines/machines.ts");
      const found = findMachine(machines, name);
      if (found === undefined) {
        const code = given === undefined ? "CLUSTER_NODE_UNKNOWN" : "CLUSTER_NO_SUCCESSOR";
        const known = machines.map(({ nodeId, address }) => `${nodeId} ${address}`.trim());
        throw new StrongroomError(code, `${name}; choose one of ${known.join(", ")}`);
      }
      const { group } = found;
      const [nodeId, awayFrom] = given === undefined ? ["", found.nodeId] : [found.nodeId, ""];
      const client = await clientOf(context, { ...options, group });
      const done = await change(context, options, (requestId) =>
        client.failover({ nodeId, awayFrom, requestId }),
      );
      print(context, options, done, () => [`node ${done.leader} leads group ${group}`]);
    });
}
