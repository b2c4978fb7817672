/**
 * The retention period of a group. Hazard: whichever node leads prunes the backup of all, so a
 * mistyped `--backup-keep` on one machine would delete restore points for good. The longest setting
 * among the running nodes therefore applies.
 * @module
 */
import { isStrongroomError } from "../../base/errors.ts";
import { definePeerCall } from "../../replica/api/peer-call.ts";
import type { NodeSystem } from "../../replica/node-context.ts";
import { settingOf } from "../../settings/options.ts";

export const keepCall = definePeerCall(
  "backup-keep",
  { idempotent: true, timeoutMs: 1000 },
  async ({ node }: { readonly node: NodeSystem }): Promise<number> =>
    node.destination === null ? 0 : settingOf(node.options, "backup-keep"),
);

/** A node that does not answer is omitted, because it must not fill the destination. */
export async function groupKeepMs(node: NodeSystem, ownMs: number): Promise<number> {
  if (node.cluster === null) return ownMs;
  const settings = await node.peers.atEveryNode(keepCall, undefined, (error) => {
    if (!isStrongroomError(error)) throw error;
    return 0;
  });
  return Math.max(ownMs, ...settings);
}
