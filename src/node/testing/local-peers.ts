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
        const isKnown = found !== own && own?.sharedKey.equals(found.sharedKey) === true;
        if (group === undefined && !isKnown) throw new StrongroomError("PEER_REFUSED");
        return found.calls;
      },
      async close(): Promise<void> {
        nodes.delete(peerAddress);
      },
    };
  }
}

const refuse = async (): Promise<never> => {
  throw new StrongroomError("PEER_UNREACHABLE");
};

const silent: PeerCalls = {
  propose: refuse,
  status: refuse,
  durable: refuse,
  leave: refuse,
  changeUsers: refuse,
  slots: refuse,
  keys: refuse,
  admin: refuse,
  snapshot: () => ({ [Symbol.asyncIterator]: () => ({ next: refuse }) }),
};
