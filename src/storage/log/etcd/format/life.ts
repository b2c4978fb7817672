/**
 * The value of a `life` key: a running process of a node. It rewrites the key several times while
 * `validMs` pass. Other nodes measure its silence on their own clocks. The value ends with a MAC
 * over the key and the rest of the value. Hazard: anybody may have written a life, and a takeover
 * must work without its MAC. So every value decodes, and its numbers are bounded.
 * docs/formats/etcd.md.
 * @module
 */
import type { LifeKeys, LocalMember } from "../../cluster-log.ts";
import { etcdLogDefaults } from "./limits.ts";

export interface LifeRecord extends LocalMember {
  /** How long after a renewal the process may serve reads without asking etcd. */
  readonly validMs: number;
  /** The node's clock at the renewal, in milliseconds since 1970. */
  readonly clockMs: number;
}

export type LifeVerdict = "valid" | "invalid" | "unsigned";

/** No life delays a takeover for longer than a renewal with this `validMs`. */
export const validMsMax = 30_000;
const lifeBytesMax = 4096;
const macFields = /,"keyId":([1-9]\d{0,9}),"mac":"([0-9a-f]{64})"\}$/;

/** Stands for a value that no node has written. */
const unreadable: LifeRecord = {
  nodeId: "",
  peerAddress: "",
  clientAddress: "",
  validMs: etcdLogDefaults.validMs,
  clockMs: 0,
};

const signedText = (key: Buffer, fields: Buffer): Buffer =>
  Buffer.concat([key, Buffer.of(0), fields]);

/** @param keys - Null: the life gets no MAC. */
export function encodeLife(key: Buffer, life: LifeRecord, keys: LifeKeys | null): Buffer {
  const text = JSON.stringify(life);
  if (keys === null) return Buffer.from(text);
  const fields = text.slice(0, -1);
  const { keyId, tag } = keys.sign(signedText(key, Buffer.from(fields)));
  return Buffer.from(`${fields},"keyId":${keyId},"mac":"${tag.toString("hex")}"}`);
}

/** Does not authenticate the life. */
export function decodeLife(value: Buffer): LifeRecord {
  if (value.length > lifeBytesMax) return unreadable;
  let found: Partial<Record<keyof LifeRecord, unknown>>;
  try {
    found = JSON.parse(value.toString());
  } catch {
    return unreadable;
  }
  const { nodeId, peerAddress, clientAddress, validMs, clockMs } = found ?? {};
  const texts = [nodeId, peerAddress, clientAddress].every((text) => typeof text === "string");
  const numbers = [validMs, clockMs].every((number) => Number.isSafeInteger(number));
  if (!texts || !numbers) return unreadable;
  const bounded = Math.min(Math.max(validMs as number, 1), validMsMax);
  return { ...(found as LifeRecord), validMs: bounded };
}

/**
 * Checks that a holder of a current peer key has written this value for this key. An honest node
 * can have an `invalid` life while the nodes learn of a rotation, but never an `unsigned` one.
 */
export function checkLife(key: Buffer, value: Buffer, keys: LifeKeys): LifeVerdict {
  const found = value.length > lifeBytesMax ? null : macFields.exec(value.toString("latin1"));
  if (found === null) return "unsigned";
  const mac = { keyId: Number(found[1]), tag: Buffer.from(found[2], "hex") };
  return keys.isValid(signedText(key, value.subarray(0, found.index)), mac) ? "valid" : "invalid";
}
