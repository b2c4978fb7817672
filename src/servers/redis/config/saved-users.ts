/**
 * The last step of ACL SAVE and CONFIG REWRITE. Hazard: the next start could mistake the written
 * users for an operator's edit, and undo later commands.
 * @module
 */
import type { ServerContext } from "../context.ts";

/**
 * Records that a file contains the current users, so that the next start does not load it. If this
 * fails, the next start loads the file, as Redis does.
 */
export async function noteSaved(
  { users, cluster, relays }: Pick<ServerContext, "users" | "cluster" | "relays">,
  text: string,
): Promise<void> {
  const atLeader = relays ? cluster?.view.changeUsers.bind(cluster.view) : undefined;
  await users.saved(text, atLeader).catch(() => {});
}
