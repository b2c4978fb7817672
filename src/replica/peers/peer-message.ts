// The request or the reply of a call. Integers are big-endian. See docs/formats/peers.md.
//
//   offset  size  field
//        0     4  length  of the JSON text
//        4     n  text    the value as JSON, in which { "$": LENGTH } stands for a Buffer
//      4+n     …  bytes   the contents of those Buffers, in the order of the text
/**
 * Encodes JSON values that contain Buffers, without converting the Buffers to text. Hazard: a
 * client chooses some property names, such as HTTP headers, and could imitate the placeholder. So
 * every name that starts with "$" is escaped with another one.
 * @module
 */
import { ByteReader } from "../../base/bytes.ts";

const lengthBytes = 4;

/** Replaces each Buffer with a placeholder, and appends it to `buffers`. */
function withoutBuffers(value: unknown, buffers: Uint8Array[]): unknown {
  if (typeof value !== "object" || value === null) return value;
  if (Array.isArray(value)) return value.map((item) => withoutBuffers(item, buffers));
  if (value instanceof Uint8Array) {
    buffers.push(value);
    return { $: value.length };
  }
  const entries = Object.entries(value).map(([name, item]) => [
    name.startsWith("$") ? `$${name}` : name,
    withoutBuffers(item, buffers),
  ]);
  return Object.fromEntries(entries);
}

function withBuffers(value: unknown, reader: ByteReader): unknown {
  if (typeof value !== "object" || value === null) return value;
  if (Array.isArray(value)) return value.map((item) => withBuffers(item, reader));
  if ("$" in value) return reader.bytes(Number(value.$) >>> 0);
  const entries = Object.entries(value).map(([name, item]) => [
    name.startsWith("$") ? name.slice(1) : name,
    withBuffers(item, reader),
  ]);
  return Object.fromEntries(entries);
}

export function encodeMessage(value: object): Buffer {
  const buffers: Uint8Array[] = [];
  const text = JSON.stringify(withoutBuffers(value, buffers));
  const head = Buffer.allocUnsafe(lengthBytes + Buffer.byteLength(text));
  head.writeUInt32BE(head.write(text, lengthBytes));
  return buffers.length === 0 ? head : Buffer.concat([head, ...buffers]);
}

/**
 * The Buffers in the result share their memory with `message`.
 * @throws FORMAT_TRUNCATED, FORMAT_TRAILING; SyntaxError if the text is not JSON.
 */
export function decodeMessage(message: Buffer): unknown {
  const reader = new ByteReader(message);
  const text = reader.bytes(reader.u32()).toString();
  const value = withBuffers(JSON.parse(text), reader);
  reader.finish();
  return value;
}
