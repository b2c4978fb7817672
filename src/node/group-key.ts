/**
 * The keys with which nodes authenticate each other. Each group has one, derived from its index
 * key. A node opens that of another group with its KEK, as a new node of that group would.
 * @module
 */
import { StrongroomError } from "../base/errors.ts";
import { activeKey, type KeyringFileDocument } from "../control/document.ts";
import { decodeKeyringFile, verifyKeyringFile } from "../control/keyring-file.ts";
import { macSource } from "../control/macs.ts";
import { Keystore } from "../crypto/keystore.ts";
import type { NodeContext } from "../replica/node-context.ts";
import { unwrapInto } from "./key-material.ts";

/** The index key never changes, not even when a database becomes encrypted. */
function peerKey(keystore: Keystore, document: KeyringFileDocument): Buffer {
  return keystore.macKey(document.clear?.keyId ?? activeKey(document, "index"), "peers");
}

/** The key of this node's group. */
export function sharedKeyOf({ keeper, keystore }: NodeContext): Buffer {
  return peerKey(keystore, keeper.document);
}

/** @throws as `LocalPeer.keyOf`. */
export async function openGroupKey(node: NodeContext, group: number): Promise<Buffer> {
  const { cluster, primitives, kekSet } = node;
  const shared = (await cluster?.groups?.keyring(group)) ?? null;
  if (shared === null) throw new StrongroomError("PEER_UNREACHABLE", `group ${group} has no keys`);
  const keystore = new Keystore(primitives);
  try {
    const read = decodeKeyringFile(shared);
    await unwrapInto(keystore, read.document, kekSet);
    return peerKey(keystore, verifyKeyringFile(read, macSource(keystore, primitives)));
  } finally {
    keystore.close();
  }
}
