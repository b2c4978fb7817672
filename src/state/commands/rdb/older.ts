/**
 * Converts the DUMP payloads that Redis 7.0 cannot read: small sets and streams.
 * @module
 */

import { decodeListpack } from "./listpack.ts";
import { rdbType, sealPayload } from "./payload.ts";
import { skipStream } from "./stream-reading.ts";
import { encodeLength, encodeString, RdbReader } from "./strings.ts";

const timeBytes = 8;

/** Omits each consumer's active time, and everything after the groups. */
function olderStream(payload: Buffer): Buffer {
  const reader = new RdbReader(payload, 1);
  const parts: Buffer[] = [];
  let from = reader.at;
  const { groups } = skipStream(reader, rdbType.activeStream);
  for (const { activeAt } of groups.flatMap(({ consumers }) => consumers)) {
    parts.push(payload.subarray(from, activeAt));
    from = activeAt + timeBytes;
  }
  return sealPayload(rdbType.stream, [...parts, payload.subarray(from, reader.at)]);
}

/** @param payload - A result of DUMP on this node. @returns null if there is no older form. */
export function olderPayload(payload: Buffer): Buffer | null {
  if (payload[0] === rdbType.activeStream) return olderStream(payload);
  if (payload[0] !== rdbType.setListpack) return null;
  const members = decodeListpack(new RdbReader(payload, 1).string() as Buffer) as Buffer[];
  return sealPayload(rdbType.set, [encodeLength(members.length), ...members.map(encodeString)]);
}
