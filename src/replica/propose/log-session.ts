/**
 * Seals this node's log entries in its current session, and opens entries of every session. Each
 * entry also authenticates its session, its sequence number and the digest of the log before it.
 * Subkeys are derived once per session.
 * @module
 */

import { assert } from "../../base/assert.ts";
import { StrongroomError } from "../../base/errors.ts";
import { hasFeature } from "../../base/feature-level.ts";
import type { ControlState, Incarnation } from "../../control/state.ts";
import type { Keystore } from "../../crypto/keystore.ts";
import {
  type EntryHeader,
  entryHeaderBytes,
  logDigestOf,
  writeEntryHeader,
} from "../../formats/codec/log-entry.ts";
import {
  entryTextAt,
  LogOpener,
  LogSealer,
  sealedEntryOverhead,
} from "../../formats/sealed/log.ts";
import { logPrefix, type SealedPlace } from "../../formats/sealed/place.ts";
import type { Primitives } from "../../platform/crypto/primitives.ts";
import type { ReplicatedLog } from "../../storage/log/log.ts";
import type { EntryOpener } from "./logged-entry.ts";
import type { PendingBatch } from "./pending-batch.ts";
import type { EntrySealer } from "./proposer-ports.ts";

/** Number of cached openers, which is enough for the sessions that a log usually contains. */
const openersMax = 64;

export class LogSession implements EntrySealer, EntryOpener {
  /** The session for new entries, or 0 before the first session. */
  session = 0n;
  /** Number of entries sealed, and number of entries opened. */
  seals = 0;
  opens = 0;
  /** The log key for new entries, or 0 while the log is unencrypted. */
  keyId = 0;
  /** Entries sealed under the current subkey, and bytes under the current key since startup. */
  sealed = 0;
  sealedBytes = 0;
  /**
   * Digest of the log up to the last sealed entry, or null if all sealed entries have been applied.
   */
  private sealedTo: Uint8Array | null = null;
  private sealer: LogSealer | null = null;
  private readonly openers = new Map<bigint, LogOpener>();
  private readonly state: ControlState;
  private readonly keystore: Keystore;
  private readonly primitives: Primitives;
  private readonly place: SealedPlace;

  constructor(state: ControlState, keystore: Keystore, primitives: Primitives, place: SealedPlace) {
    this.state = state;
    this.keystore = keystore;
    this.primitives = primitives;
    this.place = place;
  }

  /** Switches to one of this node's accepted sessions. */
  enter(session: bigint): void {
    const incarnation = this.load(session);
    this.sealer?.dispose();
    this.sealer = null;
    this.session = session;
    this.sealed = 0;
    if (incarnation.dek !== this.keyId) this.sealedBytes = 0;
    this.keyId = incarnation.dek;
    if (incarnation.dek === 0) return;
    const { dek, node16, epoch } = incarnation;
    const subkey = this.subkey(incarnation);
    const identity = { keyId: dek, node16, epoch };
    this.sealer = new LogSealer(this.primitives, subkey, logPrefix(this.place), identity);
    subkey.fill(0);
  }

  private load(session: bigint): Incarnation {
    const incarnation = this.state.sessions.get(session);
    if (incarnation === undefined)
      throw new StrongroomError("CRYPTO_KEY_UNKNOWN", "an unknown session");
    return incarnation;
  }

  private subkey(incarnation: Incarnation): Buffer {
    const { dek, node16, epoch, salt } = incarnation;
    const { group } = this.place;
    return this.keystore.derive({ use: "log", keyId: dek, salt, group, node16, epoch });
  }

  restart(): number {
    this.sealedTo = null;
    return this.state.sessions.get(this.session)?.lastSeq ?? 0;
  }

  /** Digest of the log before the next entry. */
  get previous(): Uint8Array {
    return this.sealedTo ?? this.state.logDigest;
  }

  seal(batch: PendingBatch, log: ReplicatedLog): Buffer {
    const sealed = batch.control === null && this.keyId !== 0 && this.state.logCutover !== 0;
    batch.isPadded = sealed && hasFeature(this.state.featureLevel, "padded-entries");
    const payload = batch.payload();
    batch.keyId = sealed ? this.keyId : 0;
    const bytes = payload.length + (sealed ? sealedEntryOverhead : entryHeaderBytes);
    const entry = log.allocate?.(bytes) ?? Buffer.allocUnsafe(bytes);
    batch.previous = this.previous;
    writeEntryHeader(entry, 0, batch);
    if (!sealed) payload.copy(entry, entryHeaderBytes);
    else {
      assert(this.sealer !== null);
      assert(batch.session === this.session, "the entry belongs to another session");
      this.sealer.seal(entry, 0, payload);
      this.sealed++;
      this.sealedBytes += bytes;
      this.seals++;
    }
    batch.digest = logDigestOf(entry, this.primitives.sha256);
    this.sealedTo = batch.digest;
    return entry;
  }

  open(header: EntryHeader, entry: Buffer): { at: number; end: number } {
    let opener = this.openers.get(header.session);
    if (opener === undefined) {
      const incarnation = this.load(header.session);
      const subkey = this.subkey(incarnation);
      opener = new LogOpener(this.primitives, subkey, logPrefix(this.place), incarnation.dek);
      subkey.fill(0);
      if (this.openers.size >= openersMax) this.dropOpeners();
      this.openers.set(header.session, opener);
    }
    const length = opener.open(entry, 0, entry.length);
    this.opens++;
    return { at: entryTextAt, end: entryTextAt + length };
  }

  /**
   * Zeroes the subkeys of a retired key. A former leader may still have a sealer, which it never
   * uses again, because it enters a new session before it proposes any command.
   */
  forget(keyId: number): void {
    if (keyId === this.keyId) this.dispose();
    else this.dropOpeners();
  }

  private dropOpeners(): void {
    for (const opener of this.openers.values()) opener.dispose();
    this.openers.clear();
  }

  dispose(): void {
    this.dropOpeners();
    this.sealer?.dispose();
    this.sealer = null;
  }
}
