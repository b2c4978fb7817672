/**
 * `strongroom cluster …` shows the nodes of a cluster, finds its problems, moves slots, and stops a
 * node.
 * @module
 */
import type { Command } from "commander";
import { StrongroomError } from "../../base/errors.ts";
import { change } from "../admin/call.ts";
import { print } from "../admin/print.ts";
import { addTarget, clientOf, type Options } from "../admin/target.ts";
import type { CliContext } from "../context.ts";
import type { CommandSections } from "../help.ts";
import { clientAdvice } from "../status.ts";
import { addAssignSlots } from "./assign-slots.ts";
import { diagnose, renderDiagnosis } from "./examine.ts";
import { addFailover } from "./failover.ts";
import { allMembers } from "./members.ts";
import { addSlots } from "./slots.ts";
import { renderMachines, renderMembers } from "./status.ts";
import { addSyncUsers } from "./sync-users.ts";

export const clusterSections: CommandSections = {
  "Create a cluster:": ["init", "join", "token"],
  "Inspect and maintain it:": ["status", "doctor", "failover", "remove"],
  "Several groups:": ["slots", "move", "balance", "assign-slots", "sync-users", "remove-group"],
  "Recover from a loss:": ["recover", "close"],
  "Convert a stopped node:": ["attach", "detach"],
};

const clusterExamples = `
Example:
  On the first machine, which prints a token:
  $ strongroom cluster init --announce 10.0.0.1 --kek file:/etc/strongroom/kek

  On two or four other machines, with its own address and the same KEK:
  $ strongroom cluster join TOKEN --announce 10.0.0.2 \\
      --kek file:/etc/strongroom/kek`;

/** @param end - Called with false if the command succeeded but found a problem. */
export function addCluster(
  program: Command,
  context: CliContext,
  end: (well: boolean) => void,
): Command {
  const cluster = program
    .command("cluster")
    .summary("show, add and remove the nodes of a cluster; recover it")
    .description(
      "Creates, inspects and repairs a cluster. A command for a running cluster connects to any " +
        "node, which reports on all nodes.",
    )
    .addHelpText("after", clusterExamples);
  addTarget(cluster.command("status"))
    .summary("show all nodes")
    .description(
      "Shows the address, role and progress of every node. For a cluster from `cluster init`, " +
        "it also shows the machines, and how many of them the cluster can lose.",
    )
    .addHelpText("after", "\nExample:\n  $ strongroom cluster status --data-dir rooms")
    .action(async (options: Options) => {
      const client = await clientOf(context, options);
      const {
        machines,
        node: { clientMode },
      } = await client.status({ examineMachines: true });
      // Only etcd knows the stopped nodes.
      const members =
        machines?.hasMajority === false
          ? (await client.getCluster({ runningOnly: true })).members
          : await allMembers(context, options);
      print(context, options, { members, clientMode, ...machines }, () => [
        ...renderMembers(members),
        ...(clientMode ? ["", `clients: ${clientAdvice[clientMode]}`] : []),
        ...(machines ? ["", ...renderMachines(machines)] : []),
      ]);
    });
  addTarget(cluster.command("doctor"))
    .summary("find problems in the cluster")
    .description(
      "Checks etcd, and the state, position and KEKs of all nodes. Lists each problem and what " +
        "to do about it. Exits with status 3 if there are any.",
    )
    .option(
      "--deep",
      "also compare the nodes' data; they read all of it while they continue to serve",
    )
    .addHelpText("after", "\nExample:\n  $ strongroom cluster doctor --data-dir rooms")
    .action(async (options: Options) => {
      const diagnosis = await diagnose(context, options);
      print(context, options, diagnosis, () => renderDiagnosis(diagnosis));
      end(diagnosis.problems.length === 0);
    });
  addSlots(cluster, context);
  addFailover(cluster, context);
  addSyncUsers(cluster, context);
  addAssignSlots(cluster, context);
  addRemove(cluster, context);
  return cluster;
}

function addRemove(cluster: Command, context: CliContext): void {
  addTarget(cluster.command("remove"))
    .summary("permanently stop a node, or forget one that is not running")
    .description(
      "Removes a node from the cluster, which may be the one that receives the command. A " +
        "running node stops as after SIGTERM, so a leader first hands over. Delete its data " +
        "afterwards, because it may be encrypted under keys that are retired later. In a " +
        "cluster from `cluster init`, a running machine that votes can be removed only if at " +
        "least three others vote, and all of them work.",
    )
    .argument("<node>", "id of the node, as in `cluster status`, or the address of a machine")
    .option("--request-id <id>", "retry a request whose response was lost")
    .addHelpText("after", "\nExample:\n  $ strongroom cluster remove node-62927a06e686fbbe")
    .action(async (node: string, options: Options) => {
      // To the admin API, an empty id means the node itself.
      if (node === "") throw new StrongroomError("CONFIG_INVALID", "the node's id is empty");
      const found = (await allMembers(context, options)).find(({ nodeId }) => nodeId === node);
      const client = await clientOf(context, { ...options, group: found?.group });
      const done = await change(context, options, (requestId) =>
        client.leaveCluster({ nodeId: node, requestId }),
      );
      print(context, options, done, () => [`node ${node} has been removed`]);
    });
}
