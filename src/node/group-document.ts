/**
 * Reads the keyring document of the node's own group and adopts it as the keyring file. Hazard:
 * after etcd has lost its data, the document and the node's file can assign the same id to
 * different keys, so the document's keys are unwrapped into a separate keystore.
 * @module
 */
import { assert } from "../base/assert.ts";
import { acceptDocument, compareDocuments, isRefusal, withEpochs } from "../cluster/document.ts";
import type { GroupDocument } from "../cluster/recovery/generation.ts";
import { activeKey, type KeyringFileDocument } from "../control/document.ts";
import { KeyringFileKeeper } from "../control/keeper.ts";
import { macSource } from "../control/macs.ts";
import { waitForKek } from "../crypto/kek/kek-retry.ts";
import { Keystore } from "../crypto/keystore.ts";
import type { NodeContext } from "../replica/node-context.ts";
import { unwrapInto } from "./key-material.ts";

export class SharedDocument implements GroupDocument {
  private readonly node: NodeContext;
  /**
   * The bytes that were checked last, and the result. Each check may require a call to a KEK
   * service.
   */
  private judged: { bytes: Buffer; document: KeyringFileDocument | null } | null = null;

  constructor(node: NodeContext) {
    this.node = node;
  }

  async read(): Promise<KeyringFileDocument | null> {
    const { node } = this;
    const { cluster, keeper, options, kekSet, primitives } = node;
    assert(cluster !== null);
    const bytes = await cluster.root.keyring();
    if (bytes === null) return null;
    if (this.judged?.bytes.equals(bytes) === true) return this.judged.document;
    const expected = {
      place: cluster.root.place,
      cluster: keeper.document.cluster.toString("hex"),
      historyId: keeper.document.historyId,
      floor: Math.max(activeKey(keeper.document, "peer"), options.peerKeyMin ?? 0),
      encryption: options.encryption,
    };
    const accept = () => acceptDocument(bytes, expected, { keks: kekSet.keks, primitives });
    const accepted = await waitForKek(accept, node).catch((error) => {
      if (!isRefusal(error)) throw error;
      return null;
    });
    accepted?.secret.fill(0);
    this.judged = { bytes, document: accepted?.document ?? null };
    return this.judged.document;
  }

  async take(shared: KeyringFileDocument | null): Promise<boolean> {
    const { node } = this;
    const { keeper, disk, options, primitives, kekSet } = node;
    const own = keeper.document;
    if (shared === null || compareDocuments(shared, own) <= 0) return false;
    const keystore = new Keystore(primitives);
    try {
      await unwrapInto(keystore, shared, { keks: kekSet.keks, waiting: node });
      const macs = macSource(keystore, primitives);
      await new KeyringFileKeeper(disk, options.dataDir, macs, null).write(withEpochs(shared, own));
      return true;
    } finally {
      keystore.close();
    }
  }
}
