/**
 * `strongroom cluster token` prints what a new node needs to find its group.
 * @module
 */

import type { Command } from "commander";
import type { AdminClient } from "../../servers/admin/client.ts";
import { settingsInToken } from "../../servers/admin/join-token.ts";
import type { FileEntry } from "../../setup/file.ts";
import type { Settings } from "../../setup/resolve.ts";
import { addGroupTarget, inGroups } from "../admin/groups.ts";
import { print } from "../admin/print.ts";
import { clientOf, type Options } from "../admin/target.ts";
import type { CliContext } from "../context.ts";
import { type SettingsContext, settingsOf } from "../settings/read.ts";

/** The token of the group that the client is connected to. @throws CLUSTER_NONE. */
export async function tokenOf(client: AdminClient): Promise<string> {
  return (await client.getCluster({ runningOnly: true })).joinToken;
}

/**
 * The settings of `cluster join`. The token is reused at every start, but etcd can move, so it only
 * supplies defaults for the addresses and the root. Its ids still prevent joining another group.
 * @throws CONFIG_INVALID, CONFIG_UNREADABLE, CONFIG_UNSAFE.
 */
export function joinSettingsOf(
  context: SettingsContext,
  token: string,
  options: Options,
  redisFlags?: readonly FileEntry[],
): Settings {
  const { clusterId, group, ...defaults } = settingsInToken(token);
  const settings = settingsOf(context, { clusterId, group, ...options }, redisFlags, defaults);
  // Neither an old token nor an old file may admit a peer key that the other has locked out.
  const peerKeyMin = Math.max(settings["peer-key-min"], Number(defaults.peerKeyMin) || 0);
  return { ...settings, "peer-key-min": peerKeyMin };
}

async function printToken(context: CliContext, options: Options): Promise<void> {
  const token = await tokenOf(await clientOf(context, options));
  print(context, options, { token }, () => [token]);
}

export function addJoinToken(cluster: Command, context: CliContext): void {
  addGroupTarget(cluster.command("token"))
    .summary("print the token for `cluster join`")
    .description(
      "Prints the token for a new node. For a cluster from `cluster init`, it contains a " +
        "wrapped key, so protect it like a copy of the data; `keys rotate peer` revokes it. With " +
        "an external etcd, it is not confidential.",
    )
    .addHelpText("after", "\nExample:\n  $ strongroom cluster token --data-dir rooms")
    .action((options: Options) => inGroups(context, options, printToken));
}
