/**
 * The value of a `life` key: a running process of a node. It rewrites the key several times while
 * `validMs` pass. Other nodes measure its silence on their own clocks.
 * @module
 */
import type { LocalMember } from "../../cluster-log.ts";

export interface LifeRecord extends LocalMember {
  /** How long after a renewal the process may serve reads without asking etcd. */
  readonly validMs: number;
  /** The node's clock at the renewal, in milliseconds since 1970. */
  readonly clockMs: number;
}

export function encodeLife(life: LifeRecord): Buffer {
  const { nodeId, peerAddress, clientAddress, validMs, clockMs } = life;
  const empty = life.empty === true;
  const fields = { nodeId, peerAddress, clientAddress, empty, validMs, clockMs };
  return Buffer.from(JSON.stringify(fields));
}

/** Returns null for anything that `encodeLife` did not write. */
export function decodeLife(value: Buffer): LifeRecord | null {
  let found: Partial<Record<keyof LifeRecord, unknown>>;
  try {
    found = JSON.parse(value.toString());
  } catch {
    return null;
  }
  const { nodeId, peerAddress, clientAddress, validMs, clockMs } = found ?? {};
  const texts = [nodeId, peerAddress, clientAddress].every((text) => typeof text === "string");
  const numbers = [validMs, clockMs].every((number) => Number.isSafeInteger(number));
  return texts && numbers ? (found as LifeRecord) : null;
}
