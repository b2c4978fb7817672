/**
 * The value of a `liveness` key, which represents a running process of a node. The process rewrites
 * the key several times per `validMs`. Other nodes measure its silence on their own clocks. The
 * value ends with a MAC over the key and the rest of the value. Hazard: anybody may have written a
 * liveness record, and a takeover must work without its MAC. Every value can therefore be decoded,
 * and its numbers are clamped. See docs/formats/etcd.md.
 * @module
 */
import { protocolVersion } from "../../../../base/protocol.ts";
import type { ClockVote, IndexReport, LivenessKeys, LocalMember } from "../../cluster-log.ts";
import { etcdLogDefaults } from "./limits.ts";

export interface LivenessRecord extends LocalMember {
  /** See `protocolVersion`, which is written by default. Older records lack it. */
  readonly protocol?: number | undefined;
  /** How long after a renewal the process may serve reads without asking etcd. */
  readonly validMs: number;
  /**
   * Increases with each renewal, and is at least the time that the node has used as the leader, in
   * milliseconds since 1970. In a record without `vote`, it is also at least the wall clock.
   */
  readonly clockMs: number;
  /** Absent in a record that an older version has left in etcd. */
  readonly vote?: ClockVote | undefined;
  readonly index?: IndexReport | undefined;
  /** The free space on the volume of this machine's own etcd member, if it has one. */
  readonly etcdFreeBytes?: number | undefined;
}

type LivenessVerdict = "valid" | "invalid" | "unsigned";

/** The maximum `validMs`, which bounds how long any liveness record can delay a takeover. */
const validMsMax = 30_000;
const livenessBytesMax = 4096;
const macFields = /,"keyId":([1-9]\d{0,9}),"mac":"([0-9a-f]{64})"\}$/;

/** Represents a value that was not written by a node. */
const unreadable: LivenessRecord = {
  nodeId: "",
  peerAddress: "",
  clientAddress: "",
  validMs: etcdLogDefaults.validMs,
  clockMs: 0,
};

const signedText = (key: Buffer, fields: Buffer): Buffer =>
  Buffer.concat([key, Buffer.of(0), fields]);

/** @param keys - If null, the liveness record has no MAC. */
export function encodeLiveness(
  key: Buffer,
  liveness: LivenessRecord,
  keys: LivenessKeys | null,
): Buffer {
  const text = JSON.stringify({ protocol: protocolVersion, ...liveness });
  if (keys === null) return Buffer.from(text);
  const fields = text.slice(0, -1);
  const { keyId, tag } = keys.sign(signedText(key, Buffer.from(fields)));
  return Buffer.from(`${fields},"keyId":${keyId},"mac":"${tag.toString("hex")}"}`);
}

/** Does not authenticate the liveness record. */
export function decodeLiveness(value: Buffer): LivenessRecord {
  if (value.length > livenessBytesMax) return unreadable;
  let found: Partial<Record<keyof LivenessRecord, unknown>>;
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
  return { ...(found as LivenessRecord), validMs: bounded };
}

/**
 * Checks that a holder of a current peer key has written this value for this key. An honest node
 * can have an `invalid` liveness record while the nodes learn of a rotation, but never an
 * `unsigned` one.
 */
export function checkLiveness(key: Buffer, value: Buffer, keys: LivenessKeys): LivenessVerdict {
  const found = value.length > livenessBytesMax ? null : macFields.exec(value.toString("latin1"));
  if (found === null) return "unsigned";
  const mac = { keyId: Number(found[1]), tag: Buffer.from(found[2], "hex") };
  return keys.isValid(signedText(key, value.subarray(0, found.index)), mac) ? "valid" : "invalid";
}
