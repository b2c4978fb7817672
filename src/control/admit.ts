/**
 * Decides which command entries may be applied, so that each is applied exactly once and in order.
 * The decision uses only the entry's header and the writer registry, so every node reaches the same
 * result. Entries from a cloned node, late entries from a dead process, duplicates and batches
 * under a fenced key are no-ops in a single node's log, and halt the node in a shared log. This
 * code runs once per batch and allocates nothing. See docs/formats/log-entry.md.
 * @module
 */
import { assert } from "../base/assert.ts";
import { equalBytes } from "../base/bytes.ts";
import { StrongroomError } from "../base/errors.ts";
import { bootstrapIn, controlOpcodes } from "../formats/codec/control.ts";
import { type EntryHeader, type EntryTurn, entryHeaderBytes } from "../formats/codec/log-entry.ts";
import { bornEncrypted, type KeyringFileDocument } from "./document.ts";
import type { ControlState, Incarnation } from "./state.ts";

const noCluster = new Uint8Array(0);

export type Admission =
  | "apply"
  /** The session is unknown, or a newer session of its node has closed it. */
  | "stale-session"
  /** `seq` is not the previous number + 1, so the entry is a duplicate or arrived out of order. */
  | "gap"
  | "fenced-key"
  /** Sealed under a key other than the session's. */
  | "wrong-key"
  /** A plaintext entry after the log cutover. */
  | "clear-after-cutover"
  | "sealed-before-cutover";

/**
 * Checks that the entry at `index` follows exactly the history of `state`.
 * @throws LOG_HISTORY_BROKEN.
 */
export function requireSameHistory(state: ControlState, header: EntryHeader, index: number): void {
  if (!equalBytes(state.logDigest, header.previous))
    throw new StrongroomError("LOG_HISTORY_BROKEN", `entry ${index}`);
}

/**
 * Like `classify`, for an entry read from the log. In the log, a session always starts before its
 * entries.
 * @throws LOG_HISTORY_BROKEN for an entry without a session.
 */
export function classifyRead(state: ControlState, header: EntryTurn, index: number): Admission {
  const admission = classify(state, header, index);
  if (admission === "stale-session")
    throw new StrongroomError("LOG_HISTORY_BROKEN", `entry ${index} has no session`);
  return admission;
}

/**
 * Checks an entry of a shared log, which is untrusted, before it is applied. An entry that would
 * have no effect is rejected instead of skipped: a skipped entry is never authenticated, so two
 * nodes could reach the same position with different histories. An honest leader never writes such
 * an entry, because it sends control entries one at a time.
 * @param document - The node's keyring, which may be ahead of the state.
 * @throws LOG_ENTRY_FORGED, LOG_HISTORY_BROKEN.
 */
export function requireHonestEntry(
  state: ControlState,
  entry: EntryHeader & { readonly bytes: Buffer; readonly isControl: boolean },
  index: number,
  document: KeyringFileDocument,
): void {
  requireSameHistory(state, entry, index);
  // An attacker with a log key that was later fenced could have extended an earlier part of the
  // log.
  if (index === document.appliedIndex && !equalBytes(entry.previous, document.logDigest))
    throw new StrongroomError("LOG_HISTORY_BROKEN", `entry ${index} does not match the keyring`);
  const isBootstrap = entry.isControl && entry.bytes[entryHeaderBytes] === controlOpcodes.bootstrap;
  if (state.bootstrapped && isBootstrap)
    throw new StrongroomError("LOG_ENTRY_FORGED", "a second bootstrap");
  const needsBootstrap = !state.bootstrapped && (isBootstrap || bornEncrypted(document));
  if (needsBootstrap && !document.cluster.equals(bootstrapIn(entry.bytes)?.cluster ?? noCluster))
    throw new StrongroomError("LOG_ENTRY_FORGED", "it is not the bootstrap of this database");
  const admission = entry.isControl ? "apply" : classifyRead(state, entry, index);
  if (admission !== "apply")
    throw new StrongroomError("LOG_ENTRY_FORGED", `it would have no effect (${admission})`);
}

/** Classifies an entry without changing the state. */
export function classify(state: ControlState, header: EntryTurn, index: number): Admission {
  const keyId = header.keyId;
  if (keyId !== 0) {
    const key = state.keys.get(keyId);
    if (key !== undefined && (key.state === "fenced" || key.state === "retired"))
      return "fenced-key";
  }
  const incarnation = state.sessions.get(header.session);
  if (incarnation === undefined || !incarnation.open) return "stale-session";
  if (keyId === 0) {
    if (state.logSealedAt(index)) return "clear-after-cutover";
  } else {
    if (incarnation.dek !== keyId) return "wrong-key";
    if (!state.logSealedAt(index)) return "sealed-before-cutover";
  }
  return header.seq === incarnation.lastSeq + 1 ? "apply" : "gap";
}

/**
 * Counts an admitted entry. Must be called together with the entry's other changes, never earlier.
 */
export function advance(state: ControlState, header: EntryTurn): void {
  const incarnation = state.sessions.get(header.session);
  assert(
    incarnation?.open === true && header.seq === incarnation.lastSeq + 1,
    "advance without classify",
  );
  step(state, incarnation, header.seq);
}

/**
 * Counts a skipped entry if it was next in its session, because other nodes may have applied it.
 */
export function advancePassed(state: ControlState, header: EntryTurn): void {
  const incarnation = state.sessions.get(header.session);
  if (incarnation?.open === true && header.seq === incarnation.lastSeq + 1)
    step(state, incarnation, header.seq);
}

function step(state: ControlState, incarnation: Incarnation, seq: number): void {
  incarnation.lastSeq = seq;
  if (!incarnation.dirty) state.touchIncarnation(incarnation);
}
