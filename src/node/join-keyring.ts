/**
 * Obtains the keys for a cluster member with an empty data directory, which either joins an
 * existing group or founds a new one. Hazard: etcd is not trusted, so even a founder uses a
 * document only after authenticating it.
 * @module
 */

import { assert } from "../base/assert.ts";
import { StrongroomError } from "../base/errors.ts";
import type { Disk } from "../base/ports.ts";
import { encodeDocument, peekDocument, withoutEpochs } from "../cluster/keyring/document.ts";
import { foundingEntry } from "../cluster/recovery/first-entries.ts";
import { awaitDocument, foundingLevel } from "../cluster/recovery/founding.ts";
import { firstGeneration, type KeyringFileDocument, newHistoryId } from "../control/document.ts";
import { checkFlag } from "../control/guards.ts";
import { macSource } from "../control/macs.ts";
import { Keystore } from "../crypto/keystore.ts";
import type { Primitives } from "../platform/crypto/primitives.ts";
import type { NodeOptions } from "../replica/api/api.ts";
import type { ClusterParts } from "../replica/api/peer-api.ts";
import { keyringGroup, markJoining } from "../replica/files/data-directory.ts";
import type { NodeSystem } from "../replica/node-context.ts";
import type { ClusterRoot } from "../storage/log/cluster-log.ts";
import { authenticateDocument } from "./check-group.ts";
import { type KeySources, makeKeys, newNodeId, requireCluster, unwrapInto } from "./data-keys.ts";
import type { KnownData } from "./known-database.ts";

interface JoinDeps extends KeySources {
  readonly root: ClusterRoot;
  readonly disk: Disk;
  readonly primitives: Primitives;
  readonly known?: KnownData;
  readonly joining?: NodeSystem & { readonly cluster: ClusterParts };
}

/**
 * Adopts the cluster's keys, or creates them as one of its founders.
 * @throws the same errors as `acceptDocument` and `awaitFounding`; ENCRYPTION_*.
 */
export async function joinKeyring(
  options: NodeOptions,
  deps: JoinDeps,
  keystore: Keystore,
): Promise<KeyringFileDocument> {
  const { root, random } = deps;
  const found = await root.keyring();
  const nodeId = options.nodeId ?? newNodeId(random, await root.nodes());
  const shared = found ?? (await awaitFounding({ ...options, nodeId }, deps));
  // A node that knows that keys exist must not suggest starting without encryption.
  if (!options.peerKeyMin) checkFlag(options.encryption, peekDocument(shared, root.place));
  const known = { cluster: options.clusterId ?? null, floor: 0 };
  const document = await authenticateDocument(shared, known, options, deps);
  checkFlag(options.encryption, document);
  await unwrapInto(keystore, document, deps);
  // A founder that is restarted before the group has had a leader finds the document too.
  const isEarly = found === null || document.appliedIndex === 0;
  // etcd could replay the first document, but a join token proves that the group existed before.
  const isFounder = isEarly && document.generation <= firstGeneration && known.cluster === null;
  // The founders of any other group join the users of an existing cluster.
  if (!isFounder || root.place.group > 0) markJoining(deps.disk, options.dataDir);
  return withoutEpochs(document, nodeId);
}

/**
 * Waits until the group has a keyring document. @throws the same errors as `awaitDocument`;
 * CLUSTER_OTHER.
 */
async function awaitFounding(options: NodeOptions, deps: JoinDeps): Promise<Buffer> {
  const { joining, known, primitives } = deps;
  assert(joining !== undefined);
  requireCluster(options, null);
  const { peerAddress, root, groups } = joining.cluster;
  const directory = groups?.directory ?? null;
  const create = async (): Promise<{ document: Buffer; entry: Buffer }> => {
    const count = await directory?.recordCount();
    const problem = groups?.foundingProblem ?? null;
    if (problem !== null) throw new StrongroomError("CONFIG_INVALID", problem);
    const keystore = new Keystore(primitives);
    try {
      const keys = await makeKeys(options, deps, keystore);
      const historyId = newHistoryId(deps.random);
      const featureLevel = await foundingLevel(joining.cluster, keys.featureLevel, count);
      const made = { ...keys, featureLevel, generation: firstGeneration, historyId, groups: count };
      const macs = macSource(keystore, primitives);
      const entry = foundingEntry(made, keyringGroup(options.dataDir).group, { ...joining, macs });
      return { document: encodeDocument(made, root.place, { keystore, primitives }), entry };
    } finally {
      keystore.close();
    }
  };
  const emptied =
    "the data directory used to hold a database: mount its volume, or, if the database is " +
    "permanently lost, delete the directory and run `strongroom forget`";
  const objection = known?.isEmptied === true ? emptied : null;
  const { founders } = options;
  const founding = { recovery: root.recovery, peerAddress, founders, objection, create };
  const shared = await awaitDocument({ ...joining, ...founding, directory });
  // As on a single node, a new database may replace one whose disposable directory was deleted.
  if (objection === null) known?.forget();
  return shared;
}
