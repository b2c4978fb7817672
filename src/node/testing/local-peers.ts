/**
 * The connections between nodes of one process, for tests. A test can cut a node off.
 * @module
 */
import { StrongroomError } from "../../base/errors.ts";
import type { LocalPeer, PeerCalls, PeerNetwork } from "../../replica/api/peer-api.ts";
import type { Member } from "../../storage/log/cluster-log.ts";

/** All nodes, by `peerAddress`. */
export class LocalPeers {
  private readonly nodes = new Map<string, LocalPeer>();
  readonly unreachable = new Set<string>();

  at(peerAddress: string): PeerNetwork {
    const { nodes, unreachable } = this;
    return {
      async open(local: LocalPeer): Promise<void> {
        nodes.set(peerAddress, local);
      },
      to(member: Member, group?: number): PeerCalls {
        const cut = [peerAddress, member.peerAddress].some((address) => unreachable.has(address));
        const found = cut ? undefined : nodes.get(member.peerAddress);
        if (found === undefined) return silent;
        const own = nodes.get(peerAddress);
        const isKnown = found !== own && own !== undefined && mayCall(own, found);
        return group === undefined && !isKnown ? silent : found.calls;
      },
      async close(): Promise<void> {
        nodes.delete(peerAddress);
      },
    };
  }
}

/** True if `to` accepts the key with which `from` connects. */
function mayCall(from: LocalPeer, to: LocalPeer): boolean {
  const keys = from.keys.keysOf();
  if (keys === null) return false;
  const accepted = to.keys.keysOf()?.secrets.get(keys.active);
  return accepted !== undefined && keys.secrets.get(keys.active)?.equals(accepted) === true;
}

const refuse = async (): Promise<never> => {
  throw new StrongroomError("PEER_UNREACHABLE");
};

const silent: PeerCalls = {
  propose: refuse,
  status: refuse,
  position: refuse,
  digest: refuse,
  adopt: refuse,
  durable: refuse,
  leave: refuse,
  changeUsers: refuse,
  slots: refuse,
  keys: refuse,
  admin: refuse,
  snapshot: () => ({ [Symbol.asyncIterator]: () => ({ next: refuse }) }),
};
