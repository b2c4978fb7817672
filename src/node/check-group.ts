/**
 * Authenticates a group's keyring document at startup, and compares it with the node's keyring
 * file. Hazard: a node that is started in the group of another database, or of a restored copy,
 * must not disturb that group's log.
 * @module
 */

import { equalBytes } from "../base/bytes.ts";
import { isStrongroomError, StrongroomError } from "../base/errors.ts";
import {
  acceptDocument,
  claimedDocument,
  isOutdated,
  isRefusal,
  peekDocument,
  precedesRecovery,
  requirePeerKey,
} from "../cluster/keyring/document.ts";
import { activeKey, historiesDiffer, type KeyringFileDocument } from "../control/document.ts";
import { waitForKek } from "../crypto/kek/kek-retry.ts";
import type { Primitives } from "../platform/crypto/primitives.ts";
import type { NodeOptions } from "../replica/api/api.ts";
import type { NodeSystem } from "../replica/node-context.ts";
import type { ClusterRoot } from "../storage/log/cluster-log.ts";
import { awaitsRecovery } from "../storage/log/cluster-recovery.ts";
import type { KeySources } from "./data-keys.ts";
import type { KnownData } from "./known-database.ts";

interface MemberDeps extends Pick<KeySources, "keks" | "waiting"> {
  readonly root: ClusterRoot;
  readonly primitives: Primitives;
  readonly joining?: Pick<NodeSystem, "alarm" | "cluster">;
  readonly known?: Pick<KnownData, "groupOf">;
  /** False once the node has started, and is only reopening its group. */
  readonly isStarting?: () => boolean;
}

type DocumentDeps = Omit<MemberDeps, "root"> & { readonly root: Pick<ClusterRoot, "place"> };

/**
 * Authenticates the document of this node's group. Waits while no KEK can be reached.
 * @throws the same errors as `acceptDocument`.
 */
export async function authenticateDocument(
  bytes: Buffer,
  known: { readonly cluster: string | null; readonly floor: number },
  { encryption, peerKeyMin = 0 }: NodeOptions,
  deps: DocumentDeps,
): Promise<KeyringFileDocument> {
  const floor = Math.max(known.floor, peerKeyMin);
  const expected = { ...known, floor, place: deps.root.place, encryption };
  const accepted = await waitForKek(() => acceptDocument(bytes, expected, deps), deps.waiting);
  accepted.secret.fill(0);
  return accepted.document;
}

/**
 * Checks that a node with keys belongs to this group. Its keyring file is left unchanged, because
 * the group's history may differ from that of the node's store.
 * @returns the group's document, if the node accepts it.
 * @throws RECOVERY_OTHER_*, RECOVERY_NOT_IN_ETCD, DATA_DIR_OF_OTHER_GROUP,
 *   CLUSTER_DOCUMENT_REFUSED, KEK_*.
 */
export async function checkGroup(options: NodeOptions, own: KeyringFileDocument, deps: MemberDeps) {
  const shared = await sharedDocument(options, own, deps);
  requirePeerKey(activeKey(shared ?? own, "peer"), options);
  return shared;
}

/**
 * Reads the group's document for a node that already has keys, and so does not depend on it.
 * @returns null if it is missing or rejected. An alarm is raised unless etcd has lost its data.
 * @throws RECOVERY_OTHER_* if the node was started in the group of another database or copy;
 *   RECOVERY_NOT_IN_ETCD.
 */
async function sharedDocument(
  options: NodeOptions,
  own: KeyringFileDocument,
  deps: MemberDeps,
): Promise<KeyringFileDocument | null> {
  const bytes = await deps.root.keyring();
  if (deps.isStarting?.()) await requireOwnNumber(bytes, options, own, deps);
  if (bytes !== null && (await isOtherCopy(bytes, options, own, deps))) {
    // The operator may replace a closed group with its restored backup.
    if ((await deps.root.recovery.inspect()).closure !== null) return null;
    throw new StrongroomError("RECOVERY_OTHER_COPY");
  }
  if (bytes !== null && deps.isStarting?.()) await refuseEarlierLog(bytes, options, own, deps);
  const known = { cluster: own.cluster.toString("hex"), floor: activeKey(own, "peer") };
  try {
    if (bytes === null) throw new StrongroomError("CLUSTER_DOCUMENT_REFUSED", "it is missing");
    return await authenticateDocument(bytes, known, options, deps);
  } catch (error) {
    if (!isRefusal(error)) throw error;
    if (bytes !== null && (await isUnrelated(bytes, options, own, deps)))
      throw new StrongroomError("RECOVERY_OTHER_DATABASE");
    const mayBeLost = bytes === null || isOutdated(error);
    if (mayBeLost && awaitsRecovery(await deps.root.recovery.inspect())) return null;
    const event = isOutdated(error) ? "document-outdated" : "document-refused";
    deps.joining?.alarm(event, error, error.explain());
    return null;
  }
}

/**
 * Under an unused number, the data of a group would seem to have lost its log, and a recovery would
 * turn it into a second group with the same keys.
 * @throws DATA_DIR_OF_OTHER_GROUP.
 */
async function requireOwnNumber(
  bytes: Buffer | null,
  options: NodeOptions,
  own: KeyringFileDocument,
  deps: MemberDeps,
): Promise<void> {
  const { place } = deps.root;
  if (claimedDocument(bytes, place)?.cluster.equals(own.cluster)) return;
  const listed = () =>
    listedNumberOf(options, own, deps).catch((error) => {
      // A node starts without its directory, which a recovery consults again.
      if (!isStrongroomError(error, "DIRECTORY_UNREACHABLE")) throw error;
    });
  const group = deps.known?.groupOf(own.historyId) ?? (await listed()) ?? place.group;
  if (group !== place.group)
    throw new StrongroomError("DATA_DIR_OF_OTHER_GROUP", `group ${group}, not ${place.group}`);
}

/** The other number under which the directory has an authentic document of this data, if any. */
async function listedNumberOf(options: NodeOptions, own: KeyringFileDocument, deps: MemberDeps) {
  const groups = deps.joining?.cluster?.groups;
  if (groups?.directory == null) return undefined;
  for (const group of await groups.directory.groupNumbers()) {
    const place = { ...deps.root.place, group };
    const bytes = group === groups.own ? null : await groups.keyring(group);
    const claimed = claimedDocument(bytes, place);
    if (bytes === null || !claimed?.cluster.equals(own.cluster)) continue;
    // Data that has left its cluster is group 0, whatever its number was.
    if (groups.own === 0 && historiesDiffer(claimed.historyId, own.historyId)) continue;
    if ((await refusalOf(bytes, options, { ...deps, root: { place } })) === null) return group;
  }
  return undefined;
}

/**
 * Keeps data that has been through a recovery away from an open log that has not. This node would
 * find that the log lacks its entries, and stop the group. That is right if etcd was restored, but
 * a clone that was given the etcd of its original sees the same, so the operator has to decide.
 * See docs/design/recovery.md#backup-fencing.
 * @throws RECOVERY_NOT_IN_ETCD.
 */
async function refuseEarlierLog(
  bytes: Buffer,
  options: NodeOptions,
  own: KeyringFileDocument,
  deps: MemberDeps,
): Promise<void> {
  const { place, recovery } = deps.root;
  const claimed = claimedDocument(bytes, place);
  if (claimed === null || !precedesRecovery(claimed, own)) return;
  // Anyone can write an unencrypted document, which must at least have this database's key.
  const { clear } = claimed;
  if (clear !== null && (own.clear === null || !equalBytes(clear.raw, own.clear.raw))) return;
  if (awaitsRecovery(await recovery.inspect())) return;
  if (!(await isGenuine(bytes, options, own, deps))) return;
  throw new StrongroomError("RECOVERY_NOT_IN_ETCD", `group ${place.group} under ${place.root}`);
}

/** Why the document is not authentic, or null if it is, whatever its database and its peer key. */
async function refusalOf(
  bytes: Buffer,
  options: NodeOptions,
  deps: DocumentDeps,
): Promise<StrongroomError | null> {
  try {
    const anyGroup = { cluster: null, floor: 0 };
    await authenticateDocument(bytes, anyGroup, { ...options, peerKeyMin: 0 }, deps);
    return null;
  } catch (error) {
    if (!isRefusal(error)) throw error;
    return error;
  }
}

/** True for an authentic document of the node's database with a different history id. */
async function isOtherCopy(
  bytes: Buffer,
  options: NodeOptions,
  own: KeyringFileDocument,
  deps: MemberDeps,
): Promise<boolean> {
  const claimed = claimedDocument(bytes, deps.root.place);
  if (claimed === null || !claimed.cluster.equals(own.cluster)) return false;
  if (!historiesDiffer(claimed.historyId, own.historyId)) return false;
  return isGenuine(bytes, options, own, deps);
}

/** True if the document is evidence enough to refuse the start of this node. */
async function isGenuine(
  bytes: Buffer,
  options: NodeOptions,
  own: KeyringFileDocument,
  deps: MemberDeps,
): Promise<boolean> {
  const refusal = await refusalOf(bytes, options, deps);
  // A copy may use different KEKs from the original.
  return refusal === null || (refusal.code.startsWith("KEK_") && !(await isEnrolled(own, deps)));
}

async function isEnrolled(own: KeyringFileDocument, { root }: MemberDeps): Promise<boolean> {
  return (await root.nodes()).some(({ nodeId }) => nodeId === own.nodeId);
}

/**
 * True if the group belongs to another database, whose log this node must not disturb: its document
 * is authentic, or the node was never a member here. Otherwise the document was tampered with.
 */
async function isUnrelated(
  bytes: Buffer,
  options: NodeOptions,
  own: KeyringFileDocument,
  deps: MemberDeps,
): Promise<boolean> {
  try {
    if (peekDocument(bytes, deps.root.place).cluster.equals(own.cluster)) return false;
    return !(await isEnrolled(own, deps)) || (await refusalOf(bytes, options, deps)) === null;
  } catch (error) {
    if (!isRefusal(error)) throw error;
    return false;
  }
}
