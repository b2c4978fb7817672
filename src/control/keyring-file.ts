/**
 * The keyring file `encryption/keys.json`: the node's durable copy of the keyring, with the epochs
 * that it has used. The node needs it to open its store. The file is human-readable but must not be
 * edited: the text is canonical, and has an HMAC under a key derived from the active storage DEK.
 * Hazard: an attacker who could edit the file could turn encryption off. So a file with keys must
 * have a MAC, and redundant fields (`active`, `storage_envelope_active`) are never read. See
 * docs/formats/keyring-file.md.
 * @module
 */
import { assert } from "../base/assert.ts";
import type { KeyId } from "../base/brand.ts";
import { StrongroomError } from "../base/errors.ts";
import { labels } from "../base/labels.ts";
import { clusterBytes } from "../formats/codec/control.ts";
import {
  activeKey,
  type KeyringFileDocument,
  type KeyringFileKey,
  type KeyringFileMac,
  type ReadKeyringFile,
} from "./document.ts";
import { parseKeyringFile } from "./keyring-file-parse.ts";
import { type MacSource, sameTag } from "./macs.ts";
import type { ControlState } from "./state.ts";

const domain = Buffer.from(labels.keyringFile, "latin1");

/**
 * The canonical text of a document.
 * @param place - Only for the document that a cluster shares.
 */
export function keyringFileText(
  document: KeyringFileDocument,
  mac: KeyringFileMac | null,
  place: { readonly root: string; readonly group: number } | null = null,
): string {
  const keys: Record<string, unknown> = {};
  for (const [id, key] of [...document.keys].sort(([one], [other]) => one - other))
    keys[id] = {
      purpose: key.purpose,
      state: key.state,
      created: key.created,
      local_epoch: key.localEpoch,
      wraps: key.wrappedKeys.map((wrap) => ({
        kek: wrap.kekId,
        data: wrap.bytes.toBase64(),
      })),
    };
  const { clear } = document;
  const text = {
    version: 1,
    ...(place && { root: place.root, group: place.group }),
    node_id: document.nodeId,
    cluster_id: document.cluster.toString("hex"),
    applied_index: document.appliedIndex,
    log_digest: document.logDigest.toHex(),
    generation: document.generation,
    ...(document.historyId !== "" && { history_id: document.historyId }),
    replaces: document.replaces,
    replaced_peer_key: document.replacedPeerKey,
    given_up_slots: document.givenUpSlots,
    groups: document.groups,
    durable_index: document.durableIndex,
    feature_level: document.featureLevel,
    storage_envelope_active: document.storageCutover > 0,
    storage_cutover_index: document.storageCutover,
    log_cutover_index: document.logCutover,
    active: {
      storage: activeKey(document, "storage"),
      log: activeKey(document, "log"),
      index: activeKey(document, "index"),
      peer: activeKey(document, "peer"),
    },
    keys,
    clear_index_key: clear && {
      key_id: clear.keyId,
      key: clear.raw.toString("hex"),
      local_epoch: clear.localEpoch,
    },
    mac: mac && { key_id: mac.keyId, hmac: mac.hmac },
  };
  return `${JSON.stringify(text, null, 2)}\n`;
}

function macOf(document: KeyringFileDocument, keyId: KeyId, macs: MacSource): Buffer | null {
  const text = Buffer.from(keyringFileText(document, { keyId, hmac: "" }), "utf8");
  return macs.hmac(keyId, "sidecar", Buffer.concat([domain, text]));
}

/**
 * The bytes of the file, with the HMAC of the active storage DEK unless encryption is off.
 * @throws CRYPTO_KEY_UNKNOWN if that DEK is not in the keystore.
 */
export function encodeKeyringFile(document: KeyringFileDocument, macs: MacSource): Buffer {
  assert(document.cluster.length === clusterBytes);
  assert(
    (document.clear === null) === document.keys.size > 0,
    "either keys or a plaintext index key",
  );
  const keyId = activeKey(document, "storage") as KeyId;
  if (document.clear !== null) return Buffer.from(keyringFileText(document, null), "utf8");
  const tag = macOf(document, keyId, macs);
  if (tag === null) throw new StrongroomError("CRYPTO_KEY_UNKNOWN", `storage key ${keyId}`);
  return Buffer.from(keyringFileText(document, { keyId, hmac: tag.toString("hex") }), "utf8");
}

/**
 * Parses the text and checks everything except the MAC.
 * @throws SIDECAR_UNREADABLE if it is not a keyring file; SIDECAR_TAMPERED if the text is not
 *   canonical.
 */
export function decodeKeyringFile(bytes: Buffer): ReadKeyringFile {
  const read = parseKeyringFile(bytes);
  const { document, mac } = read;
  if (!Buffer.from(keyringFileText(document, mac), "utf8").equals(bytes))
    throw new StrongroomError("SIDECAR_TAMPERED", "the text is not canonical");
  if ((mac === null) !== (document.clear !== null) || (mac === null) !== (document.keys.size === 0))
    throw new StrongroomError("SIDECAR_TAMPERED", "keys without a MAC");
  if (mac !== null && mac.keyId !== activeKey(document, "storage"))
    throw new StrongroomError("SIDECAR_TAMPERED", "the MAC is not under the active storage key");
  return read;
}

/** @throws SIDECAR_TAMPERED; CRYPTO_KEY_UNKNOWN if its keys have not been unwrapped first. */
export function verifyKeyringFile(read: ReadKeyringFile, macs: MacSource): KeyringFileDocument {
  const { document, mac } = read;
  if (mac === null) return document;
  const tag = macOf(document, mac.keyId, macs);
  if (tag === null) throw new StrongroomError("CRYPTO_KEY_UNKNOWN", `storage key ${mac.keyId}`);
  if (!sameTag(tag, Buffer.from(mac.hmac, "hex")))
    throw new StrongroomError("SIDECAR_TAMPERED", `HMAC under key ${mac.keyId}`);
  return document;
}

/**
 * Builds the document for a state, with this node's epochs. Returns null until the state has a key.
 * @param former - The node's previous document. It supplies the fields that are not replicated and,
 *   with encryption off, the index key in case the state no longer has it.
 */
export function documentOf(
  state: ControlState,
  nodeId: string,
  epochs: (keyId: number) => number,
  former: KeyringFileDocument | null = null,
): KeyringFileDocument | null {
  if (state.keyringIndex === 0 || state.cluster === null) return null;
  const keys = new Map<number, KeyringFileKey>();
  for (const key of state.keys.values())
    keys.set(key.id, {
      purpose: key.purpose,
      wrappedKeys: key.wrappedKeys,
      created: key.created,
      localEpoch: epochs(key.id),
      state: key.state,
    });
  const raw = state.clearIndexKey ?? former?.clear?.raw ?? null;
  const clearId = state.clearIndexKeyId as KeyId;
  if (clearId !== 0 && raw === null) throw new StrongroomError("SIDECAR_MISSING", "index key");
  return {
    nodeId,
    cluster: state.cluster,
    appliedIndex: state.keyringIndex,
    logDigest: state.keyringDigest,
    generation: former?.generation ?? 0,
    historyId: former?.historyId ?? "",
    replaces: former?.replaces,
    replacedPeerKey: former?.replacedPeerKey,
    givenUpSlots: former?.givenUpSlots,
    groups: former?.groups,
    durableIndex: former?.durableIndex,
    featureLevel: state.featureLevel,
    storageCutover: state.storageCutover,
    logCutover: state.logCutover,
    keys,
    clear: clearId === 0 ? null : { keyId: clearId, raw: raw!, localEpoch: epochs(0) },
  };
}
