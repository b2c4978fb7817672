/**
 * `strongroom cluster …` shows the nodes of a cluster, finds its problems, moves slots, and stops a
 * node.
 * @module
 */
import type { Command } from "commander";
import { change } from "../admin/call.ts";
import { print } from "../admin/print.ts";
import { addTarget, clientOf, type Options } from "../admin/target.ts";
import type { CliContext } from "../context.ts";
import { diagnose, renderDiagnosis } from "./examine.ts";
import { addFailover } from "./failover.ts";
import { allMembers } from "./members.ts";
import { addSlots } from "./slots.ts";
import { renderMembers } from "./status.ts";

/** @param end - Called with false if the command worked but found a problem. */
export function addCluster(
  program: Command,
  context: CliContext,
  end: (well: boolean) => void,
): Command {
  const cluster = program
    .command("cluster")
    .summary("show, add and remove the nodes of a cluster; recover it")
    .description("Asks one node of a cluster about all nodes. Any node can be asked.");
  addTarget(cluster.command("status"))
    .summary("show all nodes")
    .description("Shows the address, role and progress of every node of the cluster.")
    .addHelpText("after", "\nExample:\n  $ strongroom cluster status --data-dir rooms")
    .action(async (options: Options) => {
      const members = await allMembers(context, options);
      print(context, options, { members }, () => renderMembers(members));
    });
  addTarget(cluster.command("doctor"))
    .summary("find problems of the cluster")
    .description(
      "Checks etcd, and the state, position and KEKs of all nodes. Names each problem and what " +
        "to do. The exit status is 3 if there is one.",
    )
    .option("--deep", "also compare the data of the nodes; they read all of it, and go on serving")
    .addHelpText("after", "\nExample:\n  $ strongroom cluster doctor --data-dir rooms")
    .action(async (options: Options) => {
      const diagnosis = await diagnose(context, options);
      print(context, options, diagnosis, () => renderDiagnosis(diagnosis));
      end(diagnosis.problems.length === 0);
    });
  addSlots(cluster, context);
  addFailover(cluster, context);
  addTarget(cluster.command("leave"))
    .summary("stop a node for good")
    .description(
      "Stops the node like SIGTERM. If it leads, it first finishes the writes in progress and " +
        "lets another node lead. The cluster forgets the node. Then delete its data directory.",
    )
    .option("--request-id <id>", "repeat a request whose result was lost")
    .addHelpText("after", "\nExample:\n  $ strongroom cluster leave --data-dir rooms")
    .action(async (options: Options) => {
      const client = await clientOf(context, options);
      const done = await change(context, options, (requestId) =>
        client.leaveCluster({ requestId }),
      );
      print(context, options, done, () => ["the node is stopping"]);
    });
  addTarget(cluster.command("remove"))
    .summary("stop another node for good, or forget one that does not run")
    .description(
      "Removes another node of the cluster, as `cluster leave` does there. Its data must be " +
        "deleted, or gone already: it may contain data under keys that are retired later.",
    )
    .argument("<node>", "id of the node, as in `cluster status`")
    .option("--request-id <id>", "repeat a request whose result was lost")
    .addHelpText("after", "\nExample:\n  $ strongroom cluster remove node-62927a06e686fbbe")
    .action(async (node: string, options: Options) => {
      const found = (await allMembers(context, options)).find(({ nodeId }) => nodeId === node);
      const client = await clientOf(context, { ...options, group: found?.group });
      const done = await change(context, options, (requestId) =>
        client.leaveCluster({ nodeId: node, requestId }),
      );
      print(context, options, done, () => [`node ${node} is removed`]);
    });
  return cluster;
}
