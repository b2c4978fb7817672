/**
 * Purposes of DEKs, and their wrapped copies, as used in control entries, control records and the
 * keyring file: `count u8 | (kek id: length u8, UTF-8 | length u16 | bytes)*`. A wrapped key is a
 * DEK encrypted with one KEK and bound to cluster, purpose and key id. Any one wrapped key is
 * enough to decrypt the DEK. Counts and lengths are checked against the remaining bytes before they
 * are used. Format: docs/formats/log-entry.md.
 * @module
 */
import { assert } from "../../base/assert.ts";
import type { KeyId } from "../../base/brand.ts";
import type { ByteReader, ByteWriter } from "../../base/bytes.ts";
import { StrongroomError } from "../../base/errors.ts";

/** A database has one active key of each purpose. The bootstrap lists them in this order. */
export const purposes = ["storage", "log", "index", "peer"] as const;
export type Purpose = (typeof purposes)[number];

/** The purpose code for backup keys, which are not in the keyring. */
export const backupPurposeNumber = 4;
/** The purpose code for the secret in a member file. */
export const authorityPurposeNumber = 6;
const purposeNumbers: Readonly<Record<Purpose, number>> = { storage: 1, log: 2, index: 3, peer: 5 };

export const wrappedKeysPerKeyMax = 16;
export const wrapBytesMax = 4096;
export const kekIdBytesMax = 255;

/** One DEK wrapped by one KEK. `bytes`: 1..4096 bytes that only the KEK provider understands. */
export interface WrappedKey {
  readonly kekId: string;
  readonly bytes: Uint8Array;
}

const utf8 = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true });

/** Returns the number that is used on disk and in the authenticated data of a wrapped key. */
export function purposeNumber(purpose: Purpose): number {
  return purposeNumbers[purpose];
}

/** @throws FORMAT_RANGE for an unknown number. */
export function purposeOf(number: number): Purpose {
  const purpose = purposes.find((one) => purposeNumbers[one] === number);
  if (purpose === undefined) throw new StrongroomError("FORMAT_RANGE", "unknown key purpose");
  return purpose;
}

/** @throws FORMAT_RANGE for 0. */
export function readKeyId(reader: ByteReader): KeyId {
  const id = reader.u32();
  if (id === 0) throw new StrongroomError("FORMAT_RANGE", "key id 0");
  return id as KeyId;
}

/** Reads `length` bytes of text. @throws FORMAT_RANGE unless they are valid UTF-8. */
export function readText(reader: ByteReader, length: number): string {
  try {
    return utf8.decode(reader.bytes(length));
  } catch (error) {
    if (error instanceof StrongroomError) throw error;
    throw new StrongroomError("FORMAT_RANGE", "text is not UTF-8");
  }
}

export function writeWrappedKeys(writer: ByteWriter, wrappedKeys: readonly WrappedKey[]): void {
  assert(wrappedKeys.length <= wrappedKeysPerKeyMax);
  writer.u8(wrappedKeys.length);
  for (const { kekId, bytes } of wrappedKeys) {
    const id = Buffer.from(kekId, "utf8");
    assert(id.length >= 1 && id.length <= kekIdBytesMax, "length of a kek id");
    assert(bytes.length >= 1 && bytes.length <= wrapBytesMax, "length of a wrapped key");
    writer.u8(id.length).bytes(id).u16(bytes.length).bytes(bytes);
  }
}

/**
 * @param min - Minimum number of wrapped keys: 1 for a usable key, 0 for a retired one.
 * @throws FORMAT_RANGE for an invalid count or length, or a repeated KEK.
 */
export function readWrappedKeys(reader: ByteReader, min = 1): WrappedKey[] {
  const count = reader.u8();
  if (count < min || count > wrappedKeysPerKeyMax)
    throw new StrongroomError("FORMAT_RANGE", `${count} wrapped copies of one key`);
  const wrappedKeys: WrappedKey[] = [];
  for (let nth = 0; nth < count; nth++) {
    const idLength = reader.u8();
    if (idLength === 0) throw new StrongroomError("FORMAT_RANGE", "empty kek id");
    const kekId = readText(reader, idLength);
    const length = reader.u16();
    if (length === 0 || length > wrapBytesMax)
      throw new StrongroomError("FORMAT_RANGE", `a wrapped copy of ${length} bytes`);
    if (wrappedKeys.some((wrap) => wrap.kekId === kekId))
      throw new StrongroomError("FORMAT_RANGE", "two keys are wrapped by the same KEK");
    wrappedKeys.push({ kekId, bytes: Buffer.from(reader.bytes(length)) });
  }
  return wrappedKeys;
}

/** Compares the KEKs, their order, and the wrapped bytes. */
export function sameWrappedKeys(one: readonly WrappedKey[], other: readonly WrappedKey[]): boolean {
  return (
    one.length === other.length &&
    one.every((wrap, at) => {
      const twin = other[at]!;
      return wrap.kekId === twin.kekId && Buffer.compare(wrap.bytes, twin.bytes) === 0;
    })
  );
}
