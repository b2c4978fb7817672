/**
 * Compares this node's data with the group's log in etcd. Hazard: etcd can lose entries, for
 * example if it is restored from a backup, and another node can then write different entries at the
 * same log indexes. This node's store may then be the only copy of the lost writes, which clients
 * have seen acknowledged. See docs/design/recovery.md#recovering-a-group.
 * @module
 */

import { assert } from "../../base/assert.ts";
import type { LogIndex } from "../../base/brand.ts";
import { equalBytes } from "../../base/bytes.ts";
import { isStrongroomError } from "../../base/errors.ts";
import { migratedAt } from "../../control/document.ts";
import { entryHeaderIn, logDigestOf } from "../../formats/codec/log-entry.ts";
import type { NodeContext } from "../../replica/node-context.ts";
import type { Replica } from "../../replica/replica.ts";
import type { LogCondition, LogRecovery } from "../../storage/log/cluster-recovery.ts";
import { areUnrelated, claimedDocument, peerKeyIdOf } from "../keyring/document.ts";

/**
 * How the group's log in etcd relates to the entries that a node has applied:
 * - `continues`: the log contains the node's last entry, or starts with the next one.
 * - `behind`: the node needs a copy of another node's store, usually because its next entry has
 *   already been truncated from the log.
 * - `ahead`: the log ends before the node's last entry, or is empty.
 * - `fork`: the log has a different entry in the place of the node's last one.
 */
export type LogMatch = "continues" | "behind" | "ahead" | "fork";

/**
 * Compares this node's last applied entry with the log. Waits while etcd is not responding.
 * @throws LOG_CLOSED.
 */
export async function matchLog({ log, machine, control, node }: Replica): Promise<LogMatch> {
  const { appliedIndex } = machine;
  if (log.last < Math.max(1, appliedIndex)) return "ahead";
  if (log.first > appliedIndex + 1) return "behind";
  // If encryption was enabled after the group's creation, the first log entries are plaintext, and
  // etcd could have forged them. An empty node therefore copies another node's store instead of
  // replaying them.
  if (appliedIndex === 0) return migratedAt(node.keeper.document) > 0 ? "behind" : "continues";
  const at = Math.max(appliedIndex, log.first) as LogIndex;
  const matches = (entry: Buffer): boolean => {
    const digest =
      at === appliedIndex
        ? logDigestOf(entry, control.deps.sha256)
        : entryHeaderIn(entry)?.previous;
    return digest !== undefined && equalBytes(digest, control.logDigest);
  };
  try {
    for await (const { entry } of log.follow(at, at)) {
      if (matches(entry)) return "continues";
      for await (const copy of log.copiesOf?.(at, 0) ?? []) {
        if (!matches(copy.entry)) continue;
        node.alarm("log-entry-corrupted", `entry ${at}; the copy at ${copy.server} is intact`);
        return "continues";
      }
      return "fork";
    }
  } catch (error) {
    if (!isStrongroomError(error, "LOG_TRUNCATED")) throw error;
  }
  return "behind";
}

/**
 * Finds out whether etcd holds the same database as this node, by comparing the group's keyring
 * (its list of encryption keys) in etcd with the node's own keyring file. The keyring in etcd is
 * not authenticated here, so the result must never be a reason to change a file.
 * @returns `foreign` for a different database; `copy` if one database was made from a copy of the
 *   other, such as a backup; `recovered` if the group has been through a recovery that this node
 *   has missed; otherwise `same`.
 */
export function lineageOf(
  { document }: LogCondition,
  { keeper, cluster }: NodeContext,
): "same" | "foreign" | "copy" | "recovered" {
  assert(cluster !== null);
  const own = keeper.document;
  const claimed = claimedDocument(document, cluster.root.place);
  if (claimed === null) return "same";
  if (!claimed.cluster.equals(own.cluster)) return "foreign";
  if (areUnrelated(claimed, own)) return "copy";
  return claimed.generation > own.generation ? "recovered" : "same";
}

/**
 * How many recoveries the group has been through, according to the unauthenticated copy of its
 * keyring in etcd. Infinity if etcd has no such copy.
 */
export function claimedGeneration({ document }: LogCondition, { cluster }: NodeContext): number {
  assert(cluster !== null);
  return claimedDocument(document, cluster.root.place)?.generation ?? Number.POSITIVE_INFINITY;
}

/**
 * True if a recovery has continued from a node whose peer key (with which nodes authenticate each
 * other) is older than this node's. A node never goes back to an older peer key, so this node
 * cannot talk to the recovered nodes. The check relies on the group's keyring in etcd, without
 * authenticating it.
 */
export function hasLaterPeerKey(seen: LogCondition, node: NodeContext): boolean {
  assert(node.cluster !== null);
  const claimed = claimedDocument(seen.document, node.cluster.root.place);
  if (claimed === null || claimed.generation <= node.keeper.document.generation) return false;
  return peerKeyIdOf(claimed) < (node.trust?.keysOf()?.active ?? 0);
}

/**
 * The index of the newest log entry that this node knows to have existed. Changes to encryption
 * keys are saved in the node's keyring file before the store is flushed, so that file can record a
 * later entry than the store does.
 */
export function knownIndex({ machine, node }: Replica): number {
  return Math.max(1, machine.appliedIndex, node.keeper.document.appliedIndex);
}

/**
 * Marks the log as lost in etcd if it ends before this node's last entry, so that no node can
 * become the leader until an operator has run `cluster recover`. Nothing is marked if an earlier
 * recovery has discarded this node's data, or if the log belongs to a different database.
 * @throws LOG_UNREACHABLE, LOG_ACCESS_DENIED.
 */
export async function reportLoss(replica: Replica, recovery: LogRecovery): Promise<void> {
  const seen = await recovery.inspect();
  if (seen.isLost || lineageOf(seen, replica.node) !== "same") return;
  await recovery.reportLoss(seen, knownIndex(replica));
}
