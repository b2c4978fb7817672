/**
 * `strongroom cluster token` prints what a new node needs to find its group. Hazard: a node with a
 * mistyped `--etcd-root` would create a new, empty cluster. So the token also has the id of the
 * group, and that of its peer key, so that etcd cannot show the node an older key. It contains no
 * secret: the new node proves with a KEK that it may join.
 * @module
 */
import type { Command } from "commander";
import { StrongroomError } from "../../base/errors.ts";
import type { AdminClient } from "../../servers/admin/client.ts";
import { addGroupTarget, inGroups } from "../admin/groups.ts";
import { print } from "../admin/print.ts";
import { clientOf, type Options } from "../admin/target.ts";
import type { CliContext } from "../context.ts";

const prefix = "join1.";

/** As the flags of `serve`. */
interface JoinSettings {
  readonly clusterId: string;
  readonly group: string;
  readonly peerKeyMin: string;
  readonly etcdRoot: string;
  readonly etcd: readonly string[];
}

export function joinToken({ clusterId, group, peerKeyMin, etcdRoot, etcd }: JoinSettings): string {
  const text = JSON.stringify([clusterId, group, peerKeyMin, etcdRoot, ...etcd]);
  return prefix + Buffer.from(text).toString("base64url");
}

/** @throws CONFIG_INVALID. */
export function settingsInToken(token: string): JoinSettings {
  const fields = token.startsWith(prefix) ? parsed(token.slice(prefix.length)) : null;
  if (!Array.isArray(fields) || fields.length < 5 || fields.some((one) => typeof one !== "string"))
    throw new StrongroomError("CONFIG_INVALID", "copy the whole token from `cluster token`");
  const [clusterId, group, peerKeyMin, etcdRoot, ...etcd] = fields;
  return { clusterId, group, peerKeyMin, etcdRoot, etcd };
}

function parsed(text: string): unknown {
  try {
    return JSON.parse(Buffer.from(text, "base64url").toString());
  } catch {
    return null;
  }
}

/** The token of the group that the client reaches. @throws CLUSTER_NONE. */
export async function tokenOf(client: AdminClient): Promise<string> {
  const { etcdEndpoints: etcd, etcdRoot, members } = await client.getCluster();
  const { clusterId, active } = (await client.status()).node;
  const group = String(members.find(({ self }) => self)?.group);
  return joinToken({ clusterId, group, peerKeyMin: String(active.peer), etcdRoot, etcd });
}

async function printToken(context: CliContext, options: Options): Promise<void> {
  const token = await tokenOf(await clientOf(context, options));
  print(context, options, { token }, () => [token]);
}

export function addJoinToken(cluster: Command, context: CliContext): void {
  addGroupTarget(cluster.command("token"))
    .summary("print the token for `cluster join`")
    .description("Prints the addresses of etcd and the id of a group as one word. It is no secret.")
    .addHelpText("after", "\nExample:\n  $ strongroom cluster token --data-dir rooms")
    .action((options: Options) => inGroups(context, options, printToken));
}
