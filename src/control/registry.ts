/**
 * The writer registry: which incarnation of which node may write under which DEK. Hazard: two
 * processes with the same DEK, node16 and epoch would use the same nonces. `last_seen >= epoch`
 * does not prove that a node is registered; only the exact node, epoch and salt do. A refusal stops
 * only the node that requested the registration. See docs/formats/control-records.md.
 * @module
 */
import { assert } from "../base/assert.ts";
import type { FullNodeId, SessionId } from "../base/brand.ts";
import type { ErrorCode } from "../base/errors.ts";
import { hasFeature } from "../base/feature-level.ts";
import type { EntryTurn } from "../formats/codec/log-entry.ts";
import {
  epochMax,
  node16Of,
  type Registration,
  sessionIdOf,
} from "../formats/codec/registration.ts";
import type { Purpose } from "../formats/codec/wrapped-keys.ts";
import { type ControlState, type Incarnation, type KeyRow, placeOf } from "./state.ts";

type Verdict =
  | { readonly verdict: "insert" | "advance" | "replay" }
  | { readonly verdict: "refuse"; readonly code: ErrorCode; readonly detail: string };

const insert: Verdict = { verdict: "insert" };
const advance: Verdict = { verdict: "advance" };
const replay: Verdict = { verdict: "replay" };

function refuse(code: ErrorCode, detail: string): Verdict {
  return { verdict: "refuse", code, detail };
}

/**
 * A node that cannot rotate its keys, or has none, stays at the last epoch, because it could never
 * start again otherwise. The salt still gives each incarnation its own subkeys, but the registry no
 * longer recognizes a clone. See docs/design/keys.md#key-changes.
 */
export function mayRepeat({ featureLevel }: ControlState, epoch: number): boolean {
  return epoch === epochMax && hasFeature(featureLevel, "repeated-last-epoch");
}

/** True if registrations under this DEK open a session: log DEKs, and 0 for plaintext. */
export function opensSession(dek: number, purpose: Purpose | null): boolean {
  return dek === 0 || purpose === "log";
}

/**
 * Validates one registration without changing the state.
 * @param key - The keyring's row of `registration.dek`, or the row that the entry is about to add.
 */
export function checkRegistration(
  state: ControlState,
  registration: Registration,
  key: KeyRow | null,
): Verdict {
  const { dek, epoch, fullNodeId, salt } = registration;
  const place = placeOf(dek, node16Of(fullNodeId));
  const named = `key ${dek}, epoch ${epoch}`;
  const row = state.writers.get(place);
  if (row !== undefined) {
    if (row.fullNodeId !== fullNodeId) return refuse("NODE_ID_COLLISION", named);
    if (epoch < row.lastSeen)
      return refuse("WRITER_ROLLED_BACK", `${named}, registered up to ${row.lastSeen}`);
    if (epoch === row.lastSeen) {
      if (state.incarnations.get(place)?.salt.equals(salt)) return replay;
      if (!mayRepeat(state, epoch)) return refuse("WRITER_CLONED", named);
    }
  }
  const refusal = checkKey(state, dek, key);
  if (refusal !== null) return refusal;
  if (opensSession(dek, key?.purpose ?? null)) {
    const session = sessionIdOf(salt, state.deps.sha256);
    if (session === 0n || state.sessions.has(session)) return refuse("WRITER_SESSION_TAKEN", named);
  }
  return row === undefined ? insert : advance;
}

function checkKey(state: ControlState, dek: number, key: KeyRow | null): Verdict | null {
  if (dek === 0) {
    const clear = state.clearIndexKeyId !== 0 && !state.bootstrapped;
    return clear ? null : refuse("CONTROL_KEY_UNKNOWN", "key 0 is only for an unencrypted log");
  }
  if (key === null) return refuse("CONTROL_KEY_UNKNOWN", `key ${dek}`);
  if (key.purpose === "index" || key.purpose === "peer")
    return refuse("CONTROL_KEY_PURPOSE", `key ${dek} is the ${key.purpose} key`);
  if (key.state === "fenced" || key.state === "retired")
    return refuse("CONTROL_KEY_FENCED", `key ${dek}`);
  if (key.state === "decrypt-only" && key.activated > 0)
    return refuse("CONTROL_KEY_NOT_ACTIVE", `key ${dek}`);
  return null;
}

/** The full node id of the node whose session contains the entry; 0n if the session is unknown. */
export function proposerOf(state: ControlState, header: EntryTurn): FullNodeId {
  const incarnation = state.sessions.get(header.session);
  const row = incarnation === undefined ? null : state.writer(incarnation.dek, incarnation.node16);
  return row?.fullNodeId ?? (0n as FullNodeId);
}

interface SessionChanges {
  readonly opened: SessionId[];
  readonly closed: SessionId[];
}

/** Records a validated registration. A new session closes the node's previous one. */
export function enterRegistration(
  state: ControlState,
  registration: Registration,
  purpose: Purpose | null,
  changes: SessionChanges,
): void {
  const { dek, epoch, fullNodeId, salt } = registration;
  const node16 = node16Of(fullNodeId);
  const place = placeOf(dek, node16);
  const row = state.writers.get(place);
  assert(row === undefined || row.fullNodeId === fullNodeId);
  assert(row === undefined || row.lastSeen < epoch || mayRepeat(state, epoch));
  const firstSeen = row?.firstSeen ?? epoch;
  state.writers.set(place, { dek, node16, fullNodeId, firstSeen, lastSeen: epoch });
  state.touchedWriters.add(place);
  const session = sessionIdOf(salt, state.deps.sha256);
  const opens = opensSession(dek, purpose);
  const older = state.incarnations.get(place);
  if (opens) {
    const before = state.current.get(fullNodeId);
    if (before !== undefined) closeSession(state, before, fullNodeId, changes);
    if (older !== undefined) state.sessions.delete(older.session);
  }
  const kept = Buffer.from(salt);
  const incarnation: Incarnation = {
    dek,
    node16,
    epoch,
    salt: kept,
    session,
    lastSeq: 0,
    open: opens,
    dirty: false,
  };
  state.incarnations.set(place, incarnation);
  state.touchIncarnation(incarnation);
  if (!opens) return;
  state.sessions.set(session, incarnation);
  state.current.set(fullNodeId, incarnation);
  changes.opened.push(session);
}

function closeSession(
  state: ControlState,
  incarnation: Incarnation,
  fullNodeId: bigint,
  changes: SessionChanges,
): void {
  assert(incarnation.open);
  incarnation.open = false;
  state.touchIncarnation(incarnation);
  state.current.delete(fullNodeId);
  changes.closed.push(incarnation.session);
}

/** Closes every open session under a DEK that is being fenced. */
export function closeSessionsOf(state: ControlState, dek: number, changes: SessionChanges): void {
  for (const [fullNodeId, incarnation] of [...state.current])
    if (incarnation.dek === dek) closeSession(state, incarnation, fullNodeId, changes);
}

/** Deletes the rows and sessions of a DEK that is being retired. */
export function dropSlices(state: ControlState, dek: number, changes: SessionChanges): void {
  closeSessionsOf(state, dek, changes);
  for (const [place, row] of state.writers) {
    if (row.dek !== dek) continue;
    state.writers.delete(place);
    state.touchedWriters.add(place);
  }
  for (const [place, incarnation] of state.incarnations) {
    if (incarnation.dek !== dek) continue;
    state.incarnations.delete(place);
    state.sessions.delete(incarnation.session);
    state.touchedIncarnations.add(place);
  }
}
