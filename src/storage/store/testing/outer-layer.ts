/**
 * Removes and restores the outer layer of a store's files, for tests that search or change what is
 * below it. It follows docs/formats/files.md, and shares no code with the store's readers.
 * @module
 */
import { createDecipheriv, hash, hkdfSync } from "node:crypto";
import { crc32 } from "node:zlib";
import { blockBytes } from "../../../formats/files/framing.ts";
import { loadPrimitives } from "../../../platform/crypto/primitives.ts";
import type { StorageKeys } from "../store.ts";

type Files = ReadonlyMap<string, Buffer>;
/** Local KEKs, or the keys of a store without a node. */
type Secrets = readonly Buffer[] | Pick<StorageKeys, "macKey">;

/** The KEKs of the simulator and of the unit tests' helpers. */
const testKeks = [
  ...[7, 8, "a", "b", "c"].map((byte) => Buffer.alloc(32, byte)),
  hash("sha256", "test:a", "buffer"),
];
const wrappedBytes = 60;
const hkdf = (key: Buffer, salt: Buffer | string, info: Buffer | string, bytes: number) =>
  Buffer.from(hkdfSync("sha256", key, salt, info, bytes));

/** Everything in the manifests and keyring files that may be a key wrapped by a local KEK. */
function* wrappedKeysIn(files: Files): Generator<Buffer> {
  for (const [path, bytes] of files) {
    if (path.endsWith("MANIFEST"))
      for (let at = 2; at + wrappedBytes <= bytes.length; at++)
        if (bytes.readUInt16BE(at - 2) === wrappedBytes)
          yield bytes.subarray(at, at + wrappedBytes);
    if (path.endsWith("keys.json"))
      for (const [text] of bytes.toString("latin1").matchAll(/[A-Za-z0-9+/]{80}/g))
        yield Buffer.from(text, "base64");
  }
}

function unwrap(kek: Buffer, wrapped: Buffer, binding: Buffer): Buffer | null {
  try {
    const cipher = createDecipheriv("aes-256-gcm", kek, wrapped.subarray(0, 12));
    cipher.setAAD(binding).setAuthTag(wrapped.subarray(44));
    return Buffer.concat([cipher.update(wrapped.subarray(12, 44)), cipher.final()]);
  } catch {
    return null;
  }
}

function baseKeyOf(files: Files, secrets: Secrets, header: Buffer): Buffer {
  const id = header.subarray(34, 38);
  if ("macKey" in secrets) return secrets.macKey(id.readUInt32BE(), "outer");
  const binding = Buffer.concat([header.subarray(11, 27), Buffer.of(1), id]);
  const info = Buffer.concat([Buffer.from("strongroom/1/mac/outer"), id]);
  for (const wrapped of wrappedKeysIn(files))
    for (const kek of secrets) {
      const dek = unwrap(kek, wrapped, binding);
      if (dek !== null) return hkdf(dek, "", info, 32);
    }
  throw new Error(`no KEK opens the outer layer under key ${id.readUInt32BE()}`);
}

/** True if the bytes begin with the intact header of an opaque segment. */
export function isOpaque(segment: Buffer): boolean {
  if (segment.length < blockBytes || segment.toString("latin1", 0, 8) !== "STRMSEGM") return false;
  return segment[33] === 2 && crc32(segment.subarray(0, 4092)) === segment.readUInt32BE(4092);
}

function transform(files: Files, secrets: Secrets, path: string, bytes: Buffer, encrypts: boolean) {
  const segmentPath = path.replace(/\.hint(\.tmp)?$/, ".segment");
  const segment = files.get(segmentPath);
  if (segment === undefined || segment.length === blockBytes || !isOpaque(segment)) return bytes;
  const [clearBytes, position] = path === segmentPath ? [blockBytes, 0] : [16, 2 ** 44];
  const base = baseKeyOf(files, secrets, segment);
  const key = loadPrimitives().xts(hkdf(base, segment.subarray(42, 74), "strongroom/1/outer", 64));
  const result = Buffer.from(bytes);
  if (encrypts) key.encrypt(result, result, position);
  else key.decrypt(result, 0, result.length - (result.length % 16), position);
  key.dispose();
  bytes.copy(result, 0, 0, clearBytes);
  return result;
}

/** One of the files without its outer layer. @throws if its key is not available. */
export const innerFile = (files: Files, path: string, secrets: Secrets = testKeks): Buffer =>
  transform(files, secrets, path, files.get(path) as Buffer, false);

export const innerFiles = (files: Files, secrets: Secrets = testKeks): Map<string, Buffer> =>
  new Map([...files.keys()].map((path) => [path, innerFile(files, path, secrets)]));

/** Every file as it is stored, followed by what is below its outer layer, for a search. */
export function bothLayers(files: Files, secrets: Secrets = testKeks): Map<string, Buffer> {
  const both = innerFiles(files, secrets);
  for (const [path, stored] of files) {
    const inner = both.get(path) as Buffer;
    if (inner !== stored) both.set(path, Buffer.concat([stored, inner]));
  }
  return both;
}

/** What one of the files must contain so that `inner` is below its outer layer. */
export const withOuterLayer = (
  files: Files,
  path: string,
  inner: Buffer,
  secrets: Secrets = testKeks,
): Buffer => transform(files, secrets, path, inner, true);
