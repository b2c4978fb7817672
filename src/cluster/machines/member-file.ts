/**
 * Reads and writes the member file, which holds a machine's configuration in a cluster that runs
 * its own etcd. Any certificate from etcd's certificate authority gives full control of etcd, so
 * the authority's secret is stored only in encrypted form, wrapped by the key-encryption keys
 * (KEKs). The rest of the file is authenticated by a MAC under that secret. See
 * docs/formats/member-file.md.
 * @module
 */
import { createHmac } from "node:crypto";
import type { KeyId } from "../../base/brand.ts";
import { ByteWriter } from "../../base/bytes.ts";
import { isStrongroomError, StrongroomError } from "../../base/errors.ts";
import { labels } from "../../base/labels.ts";
import type { Disk } from "../../base/ports.ts";
import { type Kek, unwrapDek, wrapDek } from "../../control/deks.ts";
import { sameTag } from "../../control/macs.ts";
import { authorityPurposeNumber, type WrappedKey } from "../../formats/codec/wrapped-keys.ts";
import { whereUsable } from "../../platform/disk/path-errors.ts";
import type { MemberFile } from "../../replica/api/machine-api.ts";

const version = 1;
const bytesMax = 1 << 20;
/**
 * The certificate authority's secret is wrapped by the functions for data keys, which require a key
 * id and a purpose. These values are placeholders, and `forAuthority` makes them irrelevant.
 */
const asDek = { keyId: 1 as KeyId, purpose: "peer" } as const;

/** A machine's configuration (its member file) as read from disk, before its MAC is checked. */
interface UnverifiedFile {
  readonly file: MemberFile;
  readonly mac: string;
}

export const memberFilePath = (etcdDir: string): string => `${etcdDir}/member.json`;

export function wrappedKeysOf(wrapped: MemberFile["wrapped"]): WrappedKey[] {
  return Object.entries(wrapped).map(([kekId, text]) => ({
    kekId,
    bytes: Buffer.from(text, "base64"),
  }));
}

/**
 * Returns a variant of a KEK for wrapping the secret of etcd's certificate authority. The variant
 * uses different associated data than data keys do, so that an attacker cannot substitute a leaked
 * data key for that secret.
 */
function forAuthority(kek: Kek, id: Buffer): Kek {
  const binding = new ByteWriter(21).bytes(id).u8(authorityPurposeNumber).u32(1).finish();
  return {
    id: kek.id,
    isUnavailable: kek.isUnavailable === true,
    wrap: (raw) => kek.wrap(raw, binding),
    unwrap: (bytes) => kek.unwrap(bytes, binding),
  };
}

/** Encrypts the secret of etcd's certificate authority with a KEK, and returns it in base64. */
export async function wrapSecret(secret: Buffer, etcdId: string, kek: Kek): Promise<string> {
  const id = Buffer.from(etcdId, "hex");
  const [{ bytes }] = await wrapDek({ ...asDek, raw: secret }, id, [forAuthority(kek, id)]);
  return bytes.toBase64();
}

/**
 * Decrypts the secret of etcd's certificate authority. The caller must zero it after use.
 * @throws the errors of `unwrapDek`.
 */
export function unwrapSecret({ etcdId, wrapped }: MemberFile, keks: readonly Kek[]) {
  const id = Buffer.from(etcdId, "hex");
  const bound = keks.map((kek) => forAuthority(kek, id));
  return unwrapDek({ ...asDek, wrappedKeys: wrappedKeysOf(wrapped) }, id, bound);
}

function macOf(file: MemberFile, secret: Buffer): string {
  const text = `${labels.memberFile}${JSON.stringify(file)}`;
  return createHmac("sha256", secret).update(text).digest("hex");
}

/** @throws DATA_DIR_UNUSABLE. */
export function writeMemberFile(disk: Disk, etcdDir: string, file: MemberFile, secret: Buffer) {
  const text = `${JSON.stringify({ version, file, mac: macOf(file, secret) }, null, 2)}\n`;
  whereUsable(etcdDir, () => disk.replaceFile(memberFilePath(etcdDir), Buffer.from(text)));
}

export function isTextRecord(value: unknown): value is Record<string, string> {
  return value instanceof Object && Object.values(value).every((one) => typeof one === "string");
}

export const isId = (value: unknown): boolean =>
  typeof value === "string" && /^[0-9a-f]{32}$/.test(value);

/**
 * Reads this machine's configuration (its member file) without checking its MAC.
 * @returns null if there is no file.
 * @throws MEMBER_FILE_INVALID, DATA_DIR_UNUSABLE.
 */
export function readMemberFile(disk: Disk, etcdDir: string): UnverifiedFile | null {
  const path = memberFilePath(etcdDir);
  const status = whereUsable(etcdDir, () => disk.status(path));
  if (status === null) return null;
  const isReadable = status.kind === "file" && status.bytes <= bytesMax;
  const text = isReadable ? whereUsable(etcdDir, () => disk.readFile(path)).toString() : "";
  try {
    const { version: found, file, mac } = JSON.parse(text);
    // Validate the fields that are used before the file's MAC can be checked.
    const isSound = isId(file.etcdId) && [file.wrapped, file.flags].every(isTextRecord);
    if (found === version && isSound) return { file, mac: String(mac) };
  } catch (cause) {
    throw new StrongroomError("MEMBER_FILE_INVALID", `${path} is malformed`, { cause });
  }
  throw new StrongroomError("MEMBER_FILE_INVALID", `${path} has an unknown format`);
}

/**
 * Checks the MAC of a machine's configuration (its member file).
 * @returns the secret of etcd's certificate authority, which the caller must zero after use.
 * @throws MEMBER_FILE_INVALID, and the errors of `unwrapDek`.
 */
export async function verifyMemberFile({ file, mac }: UnverifiedFile, keks: readonly Kek[]) {
  const secret = await unwrapSecret(file, keks).catch((cause) => {
    // Replace KEY_WRAP_DAMAGED, because its advice is about the keyring file, not `member.json`.
    if (!isStrongroomError(cause, "KEY_WRAP_DAMAGED")) throw cause;
    throw new StrongroomError("MEMBER_FILE_INVALID", "its secret cannot be unwrapped", { cause });
  });
  if (sameTag(Buffer.from(macOf(file, secret)), Buffer.from(mac))) return secret;
  secret.fill(0);
  throw new StrongroomError("MEMBER_FILE_INVALID", "its MAC is invalid");
}
