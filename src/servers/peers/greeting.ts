/**
 * The first message of a connection: its version, and the nodes at both ends. Hazard: all members
 * use the same key. An attacker who controls the network could connect a node to itself, or to a
 * different member from the one it intended. The receiver therefore checks both names.
 * @module
 */
import { StrongroomError } from "../../base/errors.ts";
import { protocolVersion as version } from "../../base/protocol.ts";
import type { Caller } from "../../replica/peers/peer-network.ts";

interface Greeting {
  readonly version: number;
  /** Ids of the node that connects, and of the node that it wants to reach. */
  readonly from: string;
  readonly to: string;
  /** The group of the node that connects. */
  readonly group: number;
}

export function encodeGreeting(from: string, to: string, group: number): Buffer {
  return Buffer.from(JSON.stringify({ version, from, to, group } satisfies Greeting));
}

/**
 * @returns the node that connects.
 * @throws PEER_REFUSED if the versions are incompatible, or the connection is not meant for `self`.
 */
export function checkGreeting(payload: Buffer, self: string): Caller {
  const greeting = (JSON.parse(payload.toString()) ?? {}) as Greeting;
  if (greeting.version !== version || !Number.isInteger(greeting.group)) {
    // The other node shows this text, and may not know any more specific error code.
    const detail =
      `the versions of node ${greeting.from} and node ${self} cannot run in one cluster; no data ` +
      "was lost; stop all nodes of the older version, and then start them with the newer one";
    throw new StrongroomError("PEER_REFUSED", detail);
  }
  if (greeting.to !== self || greeting.from === self)
    throw new StrongroomError("PEER_REFUSED", `this is node ${self}, not ${greeting.to}`);
  return { nodeId: greeting.from, group: greeting.group };
}
