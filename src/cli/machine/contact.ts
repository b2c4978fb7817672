/**
 * Lets a joining machine call the nodes of a cluster, over ordinary peer connections under the key
 * in its token.
 * @module
 */
import { splitAddress } from "../../base/address.ts";
import { StrongroomError } from "../../base/errors.ts";
import { peerSecretOf } from "../../cluster/keyring/document.ts";
import { wrappedKeysOf } from "../../cluster/machines/member-file.ts";
import type { MachineToken } from "../../cluster/machines/token.ts";
import { type Kek, moveToKeystore, unwrapAll } from "../../control/deks.ts";
import { Keystore } from "../../crypto/keystore.ts";
import { loadPrimitives } from "../../platform/crypto/primitives.ts";
import type { PeerAddress, PeerNetwork } from "../../replica/peers/peer-network.ts";
import { sendRequest } from "../../servers/peers/call-stream.ts";
import { RemoteNode } from "../../servers/peers/remote.ts";
import { PeerTls } from "../../servers/peers/tls.ts";

function unsupported(): never {
  throw new TypeError("a joining machine only makes calls");
}

/** @throws KEK_* unless one of the KEKs unwraps the token. */
export async function networkOf(token: MachineToken, keks: readonly Kek[]): Promise<PeerNetwork> {
  const { peerKeyId: keyId, wrapped, clusterId } = token;
  const key = { keyId, purpose: "peer", wrappedKeys: wrappedKeysOf(wrapped) } as const;
  const keystore = new Keystore(loadPrimitives());
  moveToKeystore(await unwrapAll([key], Buffer.from(clusterId, "hex"), keks), keystore);
  const secret = peerSecretOf(keystore, keyId);
  const tls = new PeerTls(secret);
  secret.fill(0);
  keystore.close();
  // A cluster from `cluster init` has only one group.
  const self = { nodeId: "joining machine", group: 0 };
  const remotes: RemoteNode[] = [];
  return {
    open: unsupported,
    snapshot: unsupported,
    async connect({ nodeId, peerAddress }: PeerAddress) {
      const remote = new RemoteNode(tls, self, { nodeId, ...splitAddress(peerAddress) });
      remotes.push(remote);
      const link = await remote.connected();
      return (request) => sendRequest(link, request);
    },
    async close() {
      for (const remote of remotes) remote.close(new StrongroomError("NODE_STOPPING"));
      tls.psk.fill(0);
    },
  };
}
