/**
 * Test helper: the network between nodes in one process. A test can cut a node off.
 * @module
 */

import { StrongroomError } from "../../base/errors.ts";
import type { RetryPorts } from "../../base/retry.ts";
import { abortable } from "../../base/timeout.ts";
import { systemClock } from "../../platform/process/clock.ts";
import { systemScheduler } from "../../platform/process/scheduler.ts";
import type { PeerCall } from "../../replica/peers/peer-call.ts";
import type { LocalPeer, PeerAddress, SentRequest } from "../../replica/peers/peer-network.ts";
import { Peers } from "../../replica/peers/peers.ts";

export class LocalPeers {
  /** By `peerAddress`. */
  private readonly nodes = new Map<string, LocalPeer>();
  private readonly ports: Required<RetryPorts>;
  /** The addresses that are cut off. Replies that are in flight are lost as well. */
  readonly unreachable = new Set<string>();
  /** The addresses whose port is filtered. Those nodes can still call the others. */
  readonly filtered = new Set<string>();

  constructor(ports: Required<RetryPorts> = { clock: systemClock, scheduler: systemScheduler }) {
    this.ports = ports;
  }

  at(from: string): Peers {
    return new Peers(this.ports, {
      open: async (local) => void this.nodes.set(from, local),
      connect: async (to) => {
        const found = this.reach(from, to);
        return (request) => send(found, request, () => this.requireLink(from, to));
      },
      snapshot: (to, need, held) => this.reach(from, to).snapshots.snapshot(need, held),
      close: async () => void this.nodes.delete(from),
    });
  }

  private requireLink(from: string, to: PeerAddress): void {
    const { unreachable, filtered } = this;
    if (unreachable.has(from) || unreachable.has(to.peerAddress) || filtered.has(to.peerAddress))
      throw new StrongroomError("PEER_UNREACHABLE");
  }

  private reach(from: string, to: PeerAddress): LocalPeer {
    this.requireLink(from, to);
    const own = this.nodes.get(from);
    const found = this.nodes.get(to.peerAddress);
    if (found !== undefined && to.group !== undefined) return found;
    if (found === undefined || own === undefined || found === own || !mayCall(own, found))
      throw new StrongroomError("PEER_UNREACHABLE");
    return found;
  }
}

/** Lets `intercept` replace each `atNode` with this call. `send` performs the original. */
export function interceptCall(
  peers: Peers,
  call: PeerCall<never, never, unknown>,
  intercept: (send: () => Promise<unknown>) => Promise<unknown>,
): Peers {
  const atNode = peers.atNode.bind(peers) as (...args: unknown[]) => Promise<unknown>;
  const intercepting = (...args: unknown[]) =>
    args[1] === call ? intercept(() => atNode(...args)) : atNode(...args);
  return Object.assign(peers, { atNode: intercepting });
}

function send(to: LocalPeer, request: Buffer, requireLink: () => void): SentRequest {
  const caller = new AbortController();
  const reply = to.answer(request, caller.signal).finally(requireLink);
  return { reply: abortable(reply, caller.signal), close: () => caller.abort("closed") };
}

/** True if `to` accepts the key with which `from` connects. */
function mayCall(from: LocalPeer, to: LocalPeer): boolean {
  const keys = from.keys.keysOf();
  if (keys === null) return false;
  const accepted = to.keys.keysOf()?.secrets.get(keys.active);
  return accepted !== undefined && keys.secrets.get(keys.active)?.equals(accepted) === true;
}
