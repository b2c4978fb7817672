/**
 * Parses the JSON of the keyring file field by field. Anything that the encoder would not produce,
 * such as a quoted number, an unknown field or a number out of range, is rejected with
 * SIDECAR_UNREADABLE. See docs/formats/keyring-file.md.
 * @module
 */
import type { KeyId } from "../base/brand.ts";
import { StrongroomError } from "../base/errors.ts";
import type { Purpose, WrappedKey } from "../formats/codec/wrapped-keys.ts";
import {
  kekIdBytesMax,
  purposes,
  wrapBytesMax,
  wrappedKeysPerKeyMax,
} from "../formats/codec/wrapped-keys.ts";
import type {
  KeyringFileDocument,
  KeyringFileKey,
  KeyringFileMac,
  ReadKeyringFile,
} from "./document.ts";
import type { KeyState } from "./state.ts";

export const keyringFileBytesMax = 64 * 1024 * 1024;

const utf8 = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true });
const states: readonly string[] = ["active", "decrypt-only", "fenced", "retired"];

type Fields = Readonly<Record<string, unknown>>;

function bad(text: string): never {
  throw new StrongroomError("SIDECAR_UNREADABLE", text);
}

function fields(value: unknown, name: string): Fields {
  if (typeof value !== "object" || value === null || Array.isArray(value))
    bad(`${name}: not an object`);
  return value as Fields;
}

function integer(from: Fields, name: string, min: number, max: number): number {
  const value = Object.hasOwn(from, name) ? from[name] : undefined;
  if (typeof value !== "number" || !Number.isSafeInteger(value) || value < min || value > max)
    bad(`${name}: not an integer in range`);
  return value;
}

function text(from: Fields, name: string, pattern: RegExp): string {
  const value = Object.hasOwn(from, name) ? from[name] : undefined;
  if (typeof value !== "string" || !pattern.test(value)) bad(`${name}: unexpected value`);
  return value;
}

const index = (from: Fields, name: string): number =>
  integer(from, name, 0, Number.MAX_SAFE_INTEGER);

/** Returns the document and its MAC, unverified. */
export function parseKeyringFile(bytes: Buffer): ReadKeyringFile {
  if (bytes.length > keyringFileBytesMax) bad(`${bytes.length} bytes`);
  let json: unknown;
  try {
    json = JSON.parse(utf8.decode(bytes));
  } catch {
    bad("no JSON");
  }
  const root = fields(json, "file");
  if (integer(root, "version", 1, 0xffff) !== 1)
    throw new StrongroomError("FORMAT_VERSION", "encryption/keys.json");
  const document: KeyringFileDocument = {
    nodeId: text(root, "node_id", /^[\x20-\x7e]{1,255}$/),
    cluster: Buffer.from(text(root, "cluster_id", /^[0-9a-f]{32}$/), "hex"),
    appliedIndex: index(root, "applied_index"),
    logDigest: Buffer.from(text(root, "log_digest", /^[0-9a-f]{64}$/), "hex"),
    generation: index(root, "generation"),
    historyId: Object.hasOwn(root, "history_id") ? text(root, "history_id", /^[0-9a-f]{32}$/) : "",
    replaces: Object.hasOwn(root, "replaces")
      ? text(root, "replaces", /^[0-9a-f]{32}$/)
      : undefined,
    replacedPeerKey: Object.hasOwn(root, "replaced_peer_key")
      ? integer(root, "replaced_peer_key", 1, 0xffff_ffff)
      : undefined,
    givenUpSlots: Object.hasOwn(root, "given_up_slots")
      ? text(root, "given_up_slots", /^\d{1,16} [\d,-]+$/)
      : undefined,
    groups: Object.hasOwn(root, "groups") ? integer(root, "groups", 1, 1000) : undefined,
    durableIndex: Object.hasOwn(root, "durable_index") ? index(root, "durable_index") : undefined,
    featureLevel: integer(root, "feature_level", 1, 0xffff_ffff),
    storageCutover: index(root, "storage_cutover_index"),
    logCutover: index(root, "log_cutover_index"),
    keys: parseKeys(fields(root.keys, "keys")),
    clear: parseClear(root.clear_index_key),
  };
  return { document, mac: parseMac(root.mac) };
}

function parseKeys(from: Fields): Map<number, KeyringFileKey> {
  const keys = new Map<number, KeyringFileKey>();
  for (const [name, value] of Object.entries(from)) {
    const id = Number(name);
    if (!/^[1-9][0-9]{0,9}$/.test(name) || id > 0xffff_ffff) bad("id of a key");
    keys.set(id, parseKey(fields(value, `key ${id}`)));
  }
  for (const purpose of purposes) {
    const active = [...keys.values()].filter(
      (key) => key.purpose === purpose && key.state === "active",
    );
    if (active.length !== (keys.size === 0 ? 0 : 1)) bad(`${active.length} active ${purpose} keys`);
  }
  return keys;
}

function parseKey(from: Fields): KeyringFileKey {
  const purpose = text(from, "purpose", /^[a-z]{1,16}$/);
  const state = text(from, "state", /^[a-z-]{1,16}$/);
  if (!purposes.includes(purpose as Purpose)) bad("purpose of a key");
  if (!states.includes(state)) bad("state of a key");
  const wrappedKeys = from.wraps;
  if (!Array.isArray(wrappedKeys) || wrappedKeys.length > wrappedKeysPerKeyMax)
    bad("wrapped copies of a key");
  if ((state === "retired") !== (wrappedKeys.length === 0)) bad("count of wrapped keys");
  return {
    purpose: purpose as Purpose,
    wrappedKeys: wrappedKeys.map(parseWrap),
    created: index(from, "created"),
    localEpoch: integer(from, "local_epoch", 0, 0xffff),
    state: state as KeyState,
  };
}

function parseWrap(value: unknown): WrappedKey {
  const from = fields(value, "wrap");
  const kekId = from.kek;
  if (typeof kekId !== "string" || !/^\P{Cc}+$/u.test(kekId)) bad("kek of a wrapped key");
  if (Buffer.byteLength(kekId) > kekIdBytesMax) bad("kek of a wrapped key");
  const bytes = Buffer.from(text(from, "data", /^[A-Za-z0-9+/]{2,5464}={0,2}$/), "base64");
  if (bytes.length === 0 || bytes.length > wrapBytesMax) bad("length of a wrapped key");
  return { kekId, bytes };
}

function parseClear(value: unknown): KeyringFileDocument["clear"] {
  if (value === null) return null;
  const from = fields(value, "clear_index_key");
  return {
    keyId: integer(from, "key_id", 1, 0xffff_ffff) as KeyId,
    raw: Buffer.from(text(from, "key", /^[0-9a-f]{64}$/), "hex"),
    localEpoch: integer(from, "local_epoch", 0, 0xffff),
  };
}

function parseMac(value: unknown): KeyringFileMac | null {
  if (value === null) return null;
  const from = fields(value, "mac");
  return {
    keyId: integer(from, "key_id", 1, 0xffff_ffff) as KeyId,
    hmac: text(from, "hmac", /^[0-9a-f]{64}$/),
  };
}
