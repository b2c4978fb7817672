/**
 * `strongroom cluster token` prints what a new node needs to find its group.
 * @module
 */
import type { Command } from "commander";
import type { AdminClient } from "../../servers/admin/client.ts";
import { addGroupTarget, inGroups } from "../admin/groups.ts";
import { print } from "../admin/print.ts";
import { clientOf, type Options } from "../admin/target.ts";
import type { CliContext } from "../context.ts";

/** The token of the group that the client is connected to. @throws CLUSTER_NONE. */
export async function tokenOf(client: AdminClient): Promise<string> {
  return (await client.getCluster({ runningOnly: true })).joinToken;
}

async function printToken(context: CliContext, options: Options): Promise<void> {
  const token = await tokenOf(await clientOf(context, options));
  print(context, options, { token }, () => [token]);
}

export function addJoinToken(cluster: Command, context: CliContext): void {
  addGroupTarget(cluster.command("token"))
    .summary("print the token for `cluster join`")
    .description(
      "Prints the etcd addresses and a group's id as a single token. The token is not " +
        "confidential.",
    )
    .addHelpText("after", "\nExample:\n  $ strongroom cluster token --data-dir rooms")
    .action((options: Options) => inGroups(context, options, printToken));
}
