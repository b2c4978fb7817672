/**
 * Converts the DUMP payloads that Redis 7.0 cannot read: small sets and streams.
 * @module
 */
import { idBytes } from "../../keyspace/streams/ids.ts";
import { decodeListpack } from "./listpack.ts";
import { rdbType, sealPayload } from "./payload.ts";
import { encodeLength, encodeString, RdbReader } from "./strings.ts";

const timeBytes = 8;

/** Omits each consumer's active time, and everything after the groups. */
function olderStream(payload: Buffer): Buffer {
  const reader = new RdbReader(payload, 1);
  const parts: Buffer[] = [];
  let from = reader.at;
  const repeat = (count: number, pass: () => unknown): void => {
    for (let n = 0; n < count; n++) pass();
  };
  repeat(2 * reader.length(), () => reader.skipString());
  repeat(8, () => reader.long());
  repeat(reader.length(), () => {
    reader.skipString();
    repeat(3, () => reader.long());
    repeat(reader.length(), () => reader.take(idBytes + timeBytes) && reader.long());
    repeat(reader.length(), () => {
      reader.skipString();
      reader.take(timeBytes);
      parts.push(payload.subarray(from, reader.at));
      reader.take(timeBytes);
      from = reader.at;
      reader.take(reader.length() * idBytes);
    });
  });
  return sealPayload(rdbType.stream, [...parts, payload.subarray(from, reader.at)]);
}

/** @param payload - A result of DUMP on this node. @returns null if there is no older form. */
export function olderPayload(payload: Buffer): Buffer | null {
  if (payload[0] === rdbType.activeStream) return olderStream(payload);
  if (payload[0] !== rdbType.setListpack) return null;
  const members = decodeListpack(new RdbReader(payload, 1).string() as Buffer) as Buffer[];
  return sealPayload(rdbType.set, [encodeLength(members.length), ...members.map(encodeString)]);
}
