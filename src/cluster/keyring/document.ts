/**
 * Encodes and verifies a group's *keyring document*: the group's identity and wrapped encryption
 * keys, as stored in etcd. It is a node's keyring file without the node-specific data. The document
 * names its own location in etcd, and has a MAC under the group's active peer key (the key with
 * which nodes authenticate each other). Anyone who can write to etcd can put anything there,
 * including an older document or one from another database, so every reader must verify the
 * document with `acceptDocument`. See docs/formats/etcd.md.
 * @module
 */
import type { KeyId } from "../../base/brand.ts";
import { type ErrorFacts, isStrongroomError, StrongroomError } from "../../base/errors.ts";
import { labels } from "../../base/labels.ts";
import { type Kek, moveToKeystore, unwrapAll, wrappedDeks } from "../../control/deks.ts";
import {
  activeKey,
  historiesDiffer,
  type KeyringFileDocument,
  type KeyringFileKey,
  type ReadKeyringFile,
} from "../../control/document.ts";
import type { Encryption } from "../../control/guards.ts";
import { keyringFileText } from "../../control/keyring-file.ts";
import { parseKeyringFile } from "../../control/keyring-file-parse.ts";
import { macSource, sameTag } from "../../control/macs.ts";
import { Keystore } from "../../crypto/keystore.ts";
import type { Primitives } from "../../platform/crypto/primitives.ts";
import type { DocumentPlace } from "../../storage/log/cluster-log.ts";

/**
 * The copy of the keyring in etcd belongs to no single node, but its format requires a node id, so
 * it has this placeholder.
 */
const ofAllNodes = "cluster";

/**
 * Returns a copy of a keyring without the data that belongs to one node. The node id is replaced,
 * and each key's count of node starts (its epoch) is set to 0.
 */
export function withoutEpochs(document: KeyringFileDocument, nodeId: string): KeyringFileDocument {
  const keys = new Map<number, KeyringFileKey>();
  for (const [id, key] of document.keys) keys.set(id, { ...key, localEpoch: 0 });
  const clear = document.clear && { ...document.clear, localEpoch: 0 };
  return { ...document, nodeId, keys, clear };
}

/**
 * Turns the group's keyring from etcd into this node's keyring. It fills in the node's id and, for
 * each key, how often the node has started with that key (the epoch).
 */
export function withEpochs(
  shared: KeyringFileDocument,
  own: KeyringFileDocument,
): KeyringFileDocument {
  const keys = new Map<number, KeyringFileKey>();
  for (const [id, key] of shared.keys)
    keys.set(id, { ...key, localEpoch: own.keys.get(id)?.localEpoch ?? 0 });
  const localEpoch = own.clear?.localEpoch ?? 0;
  return {
    ...shared,
    nodeId: own.nodeId,
    historyId: shared.historyId || own.historyId,
    keys,
    clear: shared.clear && { ...shared.clear, localEpoch },
  };
}

/**
 * Orders two versions of a group's keyring, and returns a positive number if `one` is newer. It
 * compares the id of the active peer key first, then the number of times that the group has been
 * recovered, and then the log index of the keyring's last change.
 */
export function compareDocuments(one: KeyringFileDocument, other: KeyringFileDocument): number {
  return (
    activeKey(one, "peer") - activeKey(other, "peer") ||
    one.generation - other.generation ||
    one.appliedIndex - other.appliedIndex
  );
}

/**
 * True if two keyrings belong to different databases, or to different copies of one database, such
 * as the original and a restored backup.
 */
export function areUnrelated(one: KeyringFileDocument, other: KeyringFileDocument): boolean {
  return !one.cluster.equals(other.cluster) || historiesDiffer(one.historyId, other.historyId);
}

/**
 * True if both keyrings belong to the same copy of a database, but `other` dates from before a run
 * of `cluster recover` that `own` has been through.
 */
export function precedesRecovery(
  other: KeyringFileDocument | null,
  own: KeyringFileDocument,
): boolean {
  return other !== null && !areUnrelated(other, own) && other.generation < own.generation;
}

/**
 * Returns the id of the peer key, which authenticates the connections between nodes and their
 * heartbeats in etcd. An unencrypted database has no peer key. Instead, it uses the key that hashes
 * the names of Redis keys, which is not secret.
 */
export function peerKeyIdOf(document: KeyringFileDocument): number {
  return document.clear?.keyId ?? activeKey(document, "peer");
}

/**
 * Derives the 32-byte secret with which nodes authenticate each other.
 * @throws CRYPTO_KEY_UNKNOWN.
 */
export function peerSecretOf(keystore: Keystore, keyId: number): Buffer {
  return keystore.macKey(keyId, "peers");
}

interface DocumentKeys {
  readonly keystore: Keystore;
  readonly primitives: Primitives;
}

/**
 * Encodes a node's keyring for storage in etcd, and adds a MAC under the group's active peer key
 * (the key with which nodes authenticate each other).
 * @throws CRYPTO_KEY_UNKNOWN if the keystore lacks the active peer key.
 */
export function encodeDocument(
  own: KeyringFileDocument,
  place: DocumentPlace,
  { keystore, primitives }: DocumentKeys,
): Buffer {
  const document = withoutEpochs(own, ofAllNodes);
  if (document.clear !== null) return Buffer.from(keyringFileText(document, null, place));
  const keyId = activeKey(document, "peer") as KeyId;
  const text = Buffer.from(
    labels.keyringDocument + keyringFileText(document, { keyId, hmac: "" }, place),
  );
  const tag = macSource(keystore, primitives).hmac(keyId, "document", text);
  if (tag === null) throw new StrongroomError("CRYPTO_KEY_UNKNOWN", `peer key ${keyId}`);
  return Buffer.from(keyringFileText(document, { keyId, hmac: tag.toString("hex") }, place));
}

function refuse(detail: string, facts: ErrorFacts = {}): never {
  throw new StrongroomError("CLUSTER_DOCUMENT_REFUSED", detail, { facts });
}

/**
 * Parses a group's keyring from etcd without authenticating it. The result may be forged, so it
 * must not be trusted until `acceptDocument` has verified the same bytes.
 * @throws CLUSTER_DOCUMENT_REFUSED if the keyring is malformed, or was written for another group or
 *   another key prefix in etcd.
 */
export function peekDocument(bytes: Buffer, place: DocumentPlace): KeyringFileDocument {
  let read: ReadKeyringFile;
  try {
    read = parseKeyringFile(bytes);
  } catch (error) {
    if (!isStrongroomError(error)) throw error;
    refuse("it is not a keyring document of this version");
  }
  const { document, mac } = read;
  if ((document.clear === null) !== document.keys.size > 0)
    refuse("it must have either wrapped keys or an unencrypted index key");
  if (!Buffer.from(keyringFileText(document, mac, place)).equals(bytes))
    refuse(`it was edited, or does not belong to group ${place.group} under ${place.root}`);
  return document;
}

/**
 * Parses a group's keyring from etcd without authenticating it, like `peekDocument`, but returns
 * null if the keyring is missing or malformed.
 */
export function claimedDocument(
  bytes: Buffer | null,
  place: DocumentPlace,
): KeyringFileDocument | null {
  try {
    return bytes === null ? null : peekDocument(bytes, place);
  } catch (error) {
    if (!isRefusal(error)) throw error;
    return null;
  }
}

/**
 * What a node already knows about a group, against which it checks the keyring that etcd returns
 * for that group.
 */
export interface ExpectedDocument {
  readonly place: DocumentPlace;
  /** The cluster id in hexadecimal, or null if the node does not know it. */
  readonly cluster: string | null;
  /** For the node's own group, the id that distinguishes its data from restored copies. */
  readonly historyId?: string;
  /**
   * The lowest acceptable id of the key that authenticates the group's nodes (its peer key). This
   * is the newest active id that the node has seen, or 0 if it has seen none.
   */
  readonly floor: number;
  readonly encryption: Encryption;
}

export interface AcceptedDocument {
  readonly document: KeyringFileDocument;
  /**
   * The secret with which the group's nodes authenticate each other. The caller must overwrite it
   * with zeros after use.
   */
  readonly secret: Buffer;
}

interface AcceptDeps {
  readonly keks: readonly Kek[];
  readonly primitives: Primitives;
}

/**
 * These errors of a key service say nothing about a keyring. As a final refusal, a passing one
 * would be remembered, or make the leader overwrite a newer keyring.
 */
function unlessVerdict(cause: unknown): never {
  const ofAccess = ["KEK_CREDENTIALS", "KEK_DENIED", "KEK_UNTRUSTED"] as const;
  if (!isStrongroomError(cause, ...ofAccess, "KEK_NOT_FOUND", "KEK_REFUSED")) throw cause;
  throw new StrongroomError("KEK_UNAVAILABLE", cause.message, { cause, todo: cause.todo });
}

/**
 * Decides whether a group's keyring, as read from etcd, can be trusted. The function unwraps only
 * the group's active peer key, and verifies the keyring's MAC with it. Wrapping binds each key to
 * its id, its purpose and the cluster id. Without a key-encryption key (KEK), an attacker therefore
 * cannot pass off an old, leaked key as a newer one.
 * @throws CLUSTER_DOCUMENT_REFUSED, CLUSTER_OTHER; KEK_* and KEY_WRAP_DAMAGED if the KEKs cannot
 *   unwrap the peer key. The refusal is final unless the error is retryable.
 */
export async function acceptDocument(
  bytes: Buffer,
  { place, cluster, historyId = "", floor, encryption }: ExpectedDocument,
  { keks, primitives }: AcceptDeps,
): Promise<AcceptedDocument> {
  const document = peekDocument(bytes, place);
  const { clear } = document;
  const found = document.cluster.toString("hex");
  if (clear !== null && (encryption === "on" || floor > 0)) refuse("it has no MAC");
  if (cluster !== null && cluster !== found)
    throw new StrongroomError("CLUSTER_OTHER", `expected ${cluster}, found ${found}`);
  if (historiesDiffer(historyId, document.historyId))
    throw new StrongroomError("CLUSTER_OTHER", "it belongs to another copy of the database");
  const keyId = peerKeyIdOf(document);
  if (keyId < floor)
    refuse(`its peer key ${keyId} was replaced by key ${floor}`, { isOutdated: true });
  const keystore = new Keystore(primitives);
  try {
    if (clear !== null) keystore.add(keyId, "index", clear.raw);
    const wrapped = wrappedDeks(document.keys).filter((key) => key.keyId === keyId);
    moveToKeystore(await unwrapAll(wrapped, document.cluster, keks).catch(unlessVerdict), keystore);
    if (!sameTag(encodeDocument(document, place, { keystore, primitives }), bytes))
      refuse("its MAC is invalid");
    return { document, secret: peerSecretOf(keystore, keyId) };
  } finally {
    keystore.close();
  }
}

/**
 * Refuses a peer key (with which nodes authenticate each other) that is older than the join token
 * or `--peer-key-min` allows. One check at startup would not be enough, because a malicious etcd
 * could return the current keys once, and older ones on the next read.
 * @throws CLUSTER_DOCUMENT_REFUSED.
 */
export function requirePeerKey(
  keyId: number,
  { peerKeyMin = 0 }: { readonly peerKeyMin?: number | undefined },
): void {
  if (keyId < peerKeyMin)
    refuse(`the join token or --peer-key-min requires peer key ${peerKeyMin}`);
}

/** True if an error from `acceptDocument` is a final rejection, rather than a temporary failure. */
export function isRefusal(error: unknown): error is StrongroomError {
  return isStrongroomError(error) && !error.retryable && error.code !== "NODE_STOPPING";
}

/**
 * True if a keyring from etcd was rejected because it predates a rotation of the key that
 * authenticates the group's nodes. That can happen if etcd is restored from a backup.
 */
export function isOutdated(error: unknown): boolean {
  return isStrongroomError(error, "CLUSTER_DOCUMENT_REFUSED") && error.facts.isOutdated === true;
}
