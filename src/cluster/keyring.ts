/**
 * The keyring document that all nodes of a cluster share: `encryption/keys.json` without the data
 * of one node. It contains wrapped keys only, and a MAC. A new node reads it, and proves with its
 * KEK that it belongs to the cluster. Hazard: several new nodes start at once, and each creates
 * keys. The storage accepts one document, and every node takes that one.
 * @module
 */
import type { KeyringFileDocument, KeyringFileKey } from "../control/document.ts";
import { decodeKeyringFile, encodeKeyringFile } from "../control/keyring-file.ts";
import type { MacSource } from "../control/macs.ts";
import type { ClusterRoot } from "../storage/log/cluster-log.ts";

/** Stands for the node id, which the format requires. */
const ofAllNodes = "cluster";

/** The document with this node's id, without epochs. */
export function withoutEpochs(document: KeyringFileDocument, nodeId: string): KeyringFileDocument {
  const keys = new Map<number, KeyringFileKey>();
  for (const [id, key] of document.keys) keys.set(id, { ...key, localEpoch: 0 });
  const clear = document.clear && { ...document.clear, localEpoch: 0 };
  return { ...document, nodeId, keys, clear };
}

/** The shared document with the id and the epochs of this node. */
export function withEpochs(
  shared: KeyringFileDocument,
  own: KeyringFileDocument,
): KeyringFileDocument {
  const keys = new Map<number, KeyringFileKey>();
  for (const [id, key] of shared.keys)
    keys.set(id, { ...key, localEpoch: own.keys.get(id)?.localEpoch ?? 0 });
  const localEpoch = own.clear?.localEpoch ?? 0;
  return {
    ...shared,
    nodeId: own.nodeId,
    keys,
    clear: shared.clear && { ...shared.clear, localEpoch },
  };
}

/** The bytes that the cluster shares. */
export function keyringBytes(document: KeyringFileDocument, macs: MacSource): Buffer {
  return encodeKeyringFile(withoutEpochs(document, ofAllNodes), macs);
}

/** Keeps the shared document up to date while this node leads. */
export class KeyringPublisher {
  private readonly root: ClusterRoot;
  private readonly macs: MacSource;
  /** Index of the newest published change. */
  private published = 0;
  private busy = false;

  constructor(root: ClusterRoot, macs: MacSource) {
    this.root = root;
    this.macs = macs;
  }

  /** Publishes a document that is newer than the shared one. May be called often. */
  async publish(document: KeyringFileDocument): Promise<void> {
    if (this.busy || document.appliedIndex <= this.published) return;
    this.busy = true;
    try {
      const seen = await this.root.keyring();
      if (seen === null) return;
      const older = decodeKeyringFile(seen).document.appliedIndex < document.appliedIndex;
      const replaced =
        !older || (await this.root.replaceKeyring(seen, keyringBytes(document, this.macs)));
      if (replaced) this.published = document.appliedIndex;
    } finally {
      this.busy = false;
    }
  }
}
