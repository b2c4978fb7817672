/**
 * Limits the size of data service requests before they are decoded. Hazard: requests must allow for
 * large values, and a million empty fields of the same total size take a second and hundreds of MiB
 * to decode.
 * @module
 */
import { type DescField, type DescMessage, ScalarType } from "@bufbuild/protobuf";
import { BinaryReader, WireType } from "@bufbuild/protobuf/wire";
import { StrongroomError } from "../../../base/errors.ts";
import { wireError } from "../errors.ts";

export const bodyLimits = {
  /** Enough for a 1 MiB value and the value that it replaces. */
  bytesMax: 3 * 2 ** 20,
  /** The maximum number of commands, words and other fields in one request. */
  fieldsMax: 32_768,
  /** Requests up to this size are always read. Larger requests share `sharedBytesMax`. */
  smallBytesMax: 64 * 1024,
  sharedBytesMax: 32 * 2 ** 20,
} as const;

/** gRPC puts a flag and a length before the message. */
const grpcPrefixBytes = 5;

/** The requests contain no fixed-width numbers and no lists of numbers. */
function wireTypeOf({ message, scalar }: DescField): WireType {
  const hasLength = message || scalar === ScalarType.BYTES || scalar === ScalarType.STRING;
  return hasLength ? WireType.LengthDelimited : WireType.Varint;
}

/**
 * @returns `left` minus the message's field count. The result is negative if there are too many
 *   fields or an unknown one.
 */
function countFields(schema: DescMessage, bytes: Uint8Array, left: number): number {
  let rest = left;
  for (const reader = new BinaryReader(bytes); reader.pos < reader.len && --rest >= 0;) {
    const [number, wireType] = reader.tag();
    const field = schema.fields.find((one) => one.number === number);
    // The decoder follows the schema regardless of the wire type.
    if (field === undefined || wireType !== wireTypeOf(field)) return -1;
    if (field.message === undefined) reader.skip(wireType);
    else rest = countFields(field.message, reader.bytes(), rest);
  }
  return rest;
}

/** Every JSON value follows one of these characters, and base64 contains none of them. */
function countValues(bytes: Buffer, left: number): number {
  let rest = left;
  for (const sign of [",", "[", "{"].map((text) => text.charCodeAt(0)))
    for (let at = bytes.indexOf(sign); at >= 0 && --rest >= 0;) at = bytes.indexOf(sign, at + 1);
  return rest;
}

function isDecodable(schema: DescMessage, contentType: string, bytes: Buffer): boolean {
  const { fieldsMax } = bodyLimits;
  if (/^application\/([\w-]+\+)?json/i.test(contentType)) return countValues(bytes, fieldsMax) >= 0;
  const start = /^application\/grpc/i.test(contentType) ? grpcPrefixBytes : 0;
  if (start > 0 && bytes.readUInt32BE(1) !== bytes.length - start) return false;
  try {
    return countFields(schema, bytes.subarray(start), fieldsMax) >= 0;
  } catch {
    return false;
  }
}

export class Bodies {
  private sharedBytes = 0;

  /** Yields the whole body as one chunk. @throws ADMIN_BUSY, ADMIN_REQUEST_INVALID. */
  async *read(schema: DescMessage, contentType: string, body: AsyncIterable<Uint8Array>) {
    const { bytesMax, fieldsMax, smallBytesMax, sharedBytesMax } = bodyLimits;
    const invalid = (text: string) => wireError(new StrongroomError("ADMIN_REQUEST_INVALID", text));
    const chunks: Uint8Array[] = [];
    let length = 0;
    let shared = 0;
    try {
      for await (const chunk of body) {
        length += chunk.length;
        if (length > bytesMax) throw invalid(`at most ${bytesMax} bytes`);
        chunks.push(chunk);
        if (length <= smallBytesMax) continue;
        shared += chunk.length;
        this.sharedBytes += chunk.length;
        if (this.sharedBytes > sharedBytesMax) throw wireError(new StrongroomError("ADMIN_BUSY"));
      }
    } finally {
      this.sharedBytes -= shared;
    }
    const bytes = Buffer.concat(chunks);
    if (length > smallBytesMax && !isDecodable(schema, contentType, bytes))
      throw invalid(`a well-formed message with at most ${fieldsMax} commands and words`);
    yield bytes;
  }
}
