/**
 * Fills a keystore at startup, either with the first keys of a new database or with the keys of an
 * existing keyring document.
 * @module
 */

import { StrongroomError } from "../base/errors.ts";
import { type Build, thisBuild } from "../base/feature-level.ts";
import type { Random } from "../base/ports.ts";
import {
  type Kek,
  moveToKeystore,
  unwrapAll,
  type WrappedDek,
  wrappedDeks,
} from "../control/deks.ts";
import type { KeyringFileDocument } from "../control/document.ts";
import { type FirstKeys, identityOf, planClearStart, planFirstKeys } from "../control/planning.ts";
import { type KekWaiting, retryingAfterFirst, waitForKek } from "../crypto/kek/kek-retry.ts";
import type { Keystore } from "../crypto/keystore.ts";
import { keepAliveTime } from "../platform/process/scheduler.ts";
import type { NodeOptions } from "../replica/api/api.ts";
import type { ClusterRoot } from "../storage/log/cluster-log.ts";

export interface KeySources {
  /** Decides the feature level of a new database. Defaults to `thisBuild`. */
  readonly build?: Build;
  readonly random: Random;
  readonly keks: readonly Kek[];
  /** The reason why a configured KEK could not be opened. */
  readonly broken?: StrongroomError | null;
  /** Waits for an unreachable KEK. By default, startup fails immediately, as in `verify`. */
  readonly waiting?: KekWaiting | undefined;
  /** The cluster's shared storage, from which a new node gets its keys. */
  readonly root?: ClusterRoot;
  /** Called before a database is created. It can throw to prevent the creation. */
  readonly mayCreate?: () => Promise<void>;
}

/** @param found - Null if the node would create a database. @throws CLUSTER_OTHER. */
export function requireCluster(
  { clusterId }: NodeOptions,
  found: KeyringFileDocument | null,
): void {
  const id = found === null ? "none" : found.cluster.toHex();
  if (clusterId !== undefined && id !== clusterId)
    throw new StrongroomError("CLUSTER_OTHER", `expected ${clusterId}, found ${id}`);
}

/** Creates the keys of a new database. @throws CLUSTER_OTHER, KEK_*. */
export async function makeKeys(
  options: NodeOptions,
  { random, keks, waiting, broken = null, mayCreate, root, build = thisBuild }: KeySources,
  keystore: Keystore,
): Promise<KeyringFileDocument> {
  requireCluster(options, null);
  await mayCreate?.().catch(async (error) => {
    // Another founder may have won the race, in which case its database and backup are used.
    if (root === undefined || (await root.keyring()) === null) throw error;
  });
  const nodeId = options.nodeId ?? newNodeId(random);
  const featureLevel = build.initialLevel;
  if (options.encryption === "off") {
    const document = { ...planClearStart(random, nodeId), featureLevel };
    if (document.clear !== null)
      keystore.add(document.clear.keyId, "index", Buffer.from(document.clear.raw));
    return document;
  }
  // Every configured KEK must wrap the new keys. Otherwise a missing KEK would go unnoticed until
  // it is needed.
  if (broken !== null) throw broken;
  const plan = (): Promise<FirstKeys> => planFirstKeys({ random, keks, nodeId });
  const { document, deks } = await waitForKek(plan, waiting && { ...waiting, awaits: "outages" });
  moveToKeystore(deks, keystore);
  return { ...document, featureLevel };
}

/** The list of other nodes comes from etcd, which could claim that every slot is taken. */
const drawsMax = 100;

/** Generates an id whose slot in the writer registry differs from those of the other nodes. */
export function newNodeId(random: Random, others: readonly { nodeId: string }[] = []): string {
  const taken = new Set(others.map(({ nodeId }) => identityOf(nodeId).node16));
  for (let draws = 1; ; draws++) {
    const nodeId = `node-${random.public(8).toString("hex")}`;
    if (!taken.has(identityOf(nodeId).node16) || draws === drawsMax) return nodeId;
  }
}

interface Unwrapping extends Pick<KeySources, "keks" | "waiting"> {
  /** Retries one key, unless `waiting` is given. See `unwrapAll`. */
  readonly persist?: (unwrap: () => Promise<Buffer>) => Promise<Buffer>;
}

/** Loads a document's keys into the keystore. @throws KEK_*. */
export async function unwrapInto(
  keystore: Keystore,
  document: KeyringFileDocument,
  sources: Unwrapping,
): Promise<void> {
  if (document.clear !== null)
    keystore.add(document.clear.keyId, "index", Buffer.from(document.clear.raw));
  await addKeys(keystore, wrappedDeks(document.keys), document.cluster, sources);
}

/** Unwraps keys into the keystore, which can take minutes. @throws KEK_*, NODE_STOPPING. */
export async function addKeys(
  keystore: Keystore,
  keys: readonly WrappedDek[],
  cluster: Uint8Array,
  { keks, waiting, persist = retryingAfterFirst(keepAliveTime) }: Unwrapping,
): Promise<void> {
  const deks = await unwrapAll(keys, cluster, keks, (unwrap) => {
    if (waiting?.stopping()) throw new StrongroomError("NODE_STOPPING");
    return waiting === undefined ? persist(unwrap) : waitForKek(unwrap, waiting);
  });
  moveToKeystore(deks, keystore);
}
