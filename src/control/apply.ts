/**
 * Applies control entries: the bootstrap, writer registrations and changes to the keyring. It
 * checks an entry against the state, changes the state, and returns the effects that must be
 * durable before the entry counts as applied. It performs no I/O, so every replica reaches the same
 * result. `replica/apply/control-executor.ts` carries out the effects.
 *
 * An entry passes these checks in order, and the first one that fails decides its outcome:
 *
 * | Check                     | Otherwise | What the entry then changes                |
 * |---------------------------|-----------|--------------------------------------------|
 * | its HMAC is valid         | `halt`    | nothing, and the applied index stays       |
 * | it can be decoded         | `halt`    | nothing, and the applied index stays       |
 * | it is next in its session | `noop`    | neither the keyring nor the session        |
 * | its request id is new     | `noop`    | its session's sequence number              |
 * | the keyring allows it     | `refused` | the same, and its proposer gets the error  |
 *
 * An entry that passes all checks is `accepted`, unless the keyring already has its change. A
 * feature level that this version does not support halts too. Before the bootstrap there is no key
 * for an HMAC, so the only other entries that can be accepted are the plaintext index key and
 * registrations of plaintext sessions.
 *
 * Invariants:
 *
 * 1. Authentication comes first. Someone who can only write to the log could otherwise retire a key
 *    or advance a session. Control entries are not encrypted, because a node must read them before
 *    it has the keys, so they contain no secrets other than the index key of an unencrypted
 *    database.
 * 2. An entry that halts has changed nothing, so it can be applied again after a restart, or
 *    skipped.
 * 3. A request takes effect once, on whichever node it is repeated, because its id is in the
 *    replicated history. That holds for the last 4,096 events. An older request is treated as new.
 * 4. A registration's verdict on dropped entries is recorded even if the registration itself fails,
 *    because its proposer has already acted on it.
 *
 * Example: an operator retires a key, loses the connection before the reply, and sends the request
 * again. If that becomes a second entry, it is authentic and next in its session, so the session
 * advances. Its request id is in the history, so the outcome is a `noop` that names the first
 * entry, and the operator gets no error. Had an attacker forged the second entry, its HMAC would be
 * invalid, and every node would halt at it with LOG_ENTRY_FORGED.
 *
 * See docs/design/encryption.md#log-authentication and docs/design/keys.md#key-changes.
 * @module
 */

import { assert } from "../base/assert.ts";
import { StrongroomError } from "../base/errors.ts";
import {
  controlOpcodes,
  cutFromIn,
  decodeCutFrom,
  decodeRegistration,
  splitTrailer,
  stampOf,
  type Trailer,
} from "../formats/codec/control.ts";
import { decodeKeyChange, type KeyChange } from "../formats/codec/key-change.ts";
import { type EntryHeader, entryHeaderBytes, readEntryHeader } from "../formats/codec/log-entry.ts";
import { type Registration, sessionIdOf } from "../formats/codec/registration.ts";
import { isAsked, noStamp, type Stamp } from "../formats/codec/stamp.ts";
import { applyBootstrap, applyClearIndexKey, checkLevel } from "./bootstrap.ts";
import { describeChange, keepEvent } from "./events.ts";
import type { ControlEvent } from "./history.ts";
import {
  applyActivate,
  applyAdd,
  applyCutover,
  applyFeatureLevel,
  applyFence,
  applyRetire,
  applyRewrap,
} from "./keyring.ts";
import { requireMac, type VerifyMac } from "./macs.ts";
import {
  accepted,
  type ControlEntry,
  type ControlResult,
  Draft,
  halt,
  noop,
  type Outcome,
  refused,
} from "./outcome.ts";
import { checkRegistration, enterRegistration, opensSession, proposerOf } from "./registry.ts";
import type { ControlState } from "./state.ts";

/** Checks and applies one entry with opcode 0x03, 0x04 or 0x05, in log order. */
export function applyControl(
  state: ControlState,
  entry: ControlEntry,
  verifyMac: VerifyMac,
): ControlResult {
  assert(entry.index > 0, "log indexes count from 1");
  const draft = new Draft();
  const outcome = applyEntry(state, entry, verifyMac, draft);
  if (draft.keyringFile) state.keyringDigest = Buffer.from(entry.header.previous);
  return { outcome, effects: draft };
}

function applyEntry(
  state: ControlState,
  entry: ControlEntry,
  verifyMac: VerifyMac,
  draft: Draft,
): Outcome {
  const { header, opcode, body, index } = entry;
  // Control entries are never sealed. No correct node writes a sealed one.
  if (header.keyId !== 0) return halt("CONTROL_ENTRY_UNDECODABLE", "a sealed control entry");
  if (opcode === controlOpcodes.bootstrap)
    return applyBootstrap(state, { index, header, opcode, body }, verifyMac, draft);
  if (!state.bootstrapped) return applyUnkeyed(state, entry, draft);
  const trailer = splitTrailer(body);
  if (trailer === null) return halt("LOG_ENTRY_FORGED", "without a MAC");
  const refusal = authenticate(state, entry, trailer, verifyMac);
  if (refusal !== null) return refusal;
  return withDecoded(entry, trailer.body, (registration, change, stamp, cutFrom) =>
    registration !== null
      ? applyRegistration(state, entry, registration, draft, stamp, cutFrom)
      : applyChange(state, index, header, change, draft, stamp),
  );
}

/** Calls `then` with the decoded registration or change. An undecodable body halts. */
function withDecoded(
  { opcode, index }: ControlEntry,
  body: Buffer,
  then: (
    registration: Registration | null,
    change: KeyChange,
    stamp: Stamp,
    cutFrom: number,
  ) => Outcome,
): Outcome {
  let registration: Registration | null = null;
  let change: KeyChange = { kind: "enable-log" };
  let stamp = noStamp;
  let cutFrom = 0;
  try {
    if (opcode === controlOpcodes.registration) {
      registration = decodeRegistration(body);
      cutFrom = decodeCutFrom(body, index);
    } else change = decodeKeyChange(body);
    stamp = stampOf(body);
  } catch (error) {
    if (!(error instanceof StrongroomError)) throw error;
    return halt("CONTROL_ENTRY_UNDECODABLE", error.message);
  }
  return then(registration, change, stamp, cutFrom);
}

/** Null if the MAC is valid. Any log key that is not fenced or retired may sign. */
function authenticate(
  state: ControlState,
  entry: ControlEntry,
  trailer: Trailer,
  verifyMac: VerifyMac,
): Outcome | null {
  const { keyId } = trailer;
  const key = state.keys.get(keyId);
  if (key === undefined || key.purpose !== "log")
    return halt("LOG_ENTRY_FORGED", `under key ${keyId}, which is not a log key`);
  if (key.state === "fenced" || key.state === "retired")
    return halt("LOG_ENTRY_FORGED", `under ${key.state} key ${keyId}`);
  assert(state.cluster !== null);
  return requireMac({ cluster: state.cluster, group: state.deps.group }, entry, trailer, verifyMac);
}

/** Entries before the bootstrap: the first entry, and registrations of plaintext sessions. */
function applyUnkeyed(state: ControlState, entry: ControlEntry, draft: Draft): Outcome {
  const { index, header } = entry;
  return withDecoded(entry, entry.body, (registration, change, stamp, cutFrom) => {
    if (registration !== null)
      return registration.dek === 0
        ? applyRegistration(state, entry, registration, draft, stamp, cutFrom)
        : refused("CONTROL_NOT_BOOTSTRAPPED", `registration under key ${registration.dek}`);
    if (change.kind === "clear-index-key")
      return applyClearIndexKey(state, index, header, change, draft, stamp);
    return noop("unauthenticated");
  });
}

/** Counts an authentic entry in its session. Returns an outcome if the entry is out of sequence. */
function takeTurn(state: ControlState, header: EntryHeader): Outcome | null {
  const incarnation = state.sessions.get(header.session);
  if (incarnation === undefined || !incarnation.open) return noop("stale-session");
  if (header.seq !== incarnation.lastSeq + 1) return noop("gap");
  incarnation.lastSeq = header.seq;
  state.touchIncarnation(incarnation);
  return null;
}

/**
 * Applies a registration. Under a log DEK it opens its own session, with sequence number 0. Under a
 * storage DEK it belongs to the current session.
 */
function applyRegistration(
  state: ControlState,
  { index, header }: ControlEntry,
  registration: Registration,
  draft: Draft,
  stamp: Stamp,
  cutFrom: number,
): Outcome {
  // The verdict counts even if the registration is refused, because its proposer has acted on it.
  if (cutFrom !== 0) {
    const facts = { index, stamp, proposer: registration.fullNodeId };
    const detail =
      cutFrom === index - 1 ? `entry ${cutFrom}` : `entries ${cutFrom} and ${index - 1}`;
    keepEvent(state, facts, { kind: "drop", keyId: 0, purpose: null, detail });
  }
  const key = state.keys.get(registration.dek) ?? null;
  if (opensSession(registration.dek, key?.purpose ?? null)) {
    const own = sessionIdOf(registration.salt, state.deps.sha256);
    if (header.session !== own || header.seq !== 0) return noop("out-of-session");
  } else {
    const turn = takeTurn(state, header);
    if (turn !== null) return turn;
  }
  const earlier = doneBefore(state, stamp);
  if (earlier !== null) return noop("repeated", earlier.index);
  const verdict = checkRegistration(state, registration, key);
  if (verdict.verdict === "replay") return noop("replayed");
  if (verdict.verdict === "refuse") {
    draft.refusedLoads.push({ registration, code: verdict.code, detail: verdict.detail });
    return refused(verdict.code, verdict.detail);
  }
  enterRegistration(state, registration, key?.purpose ?? null, draft);
  // The history records only explicitly requested registrations. Those from normal startups appear
  // only in the registry.
  if (isAsked(stamp) && cutFrom === 0) {
    const { dek, epoch, fullNodeId: proposer } = registration;
    const event = { kind: "register", keyId: dek, purpose: key?.purpose ?? null } as const;
    keepEvent(state, { index, stamp, proposer }, { ...event, detail: `epoch ${epoch}` });
  }
  return accepted;
}

/** The event for the same request, if it is still in the history. */
function doneBefore(state: ControlState, stamp: Stamp): ControlEvent | null {
  return isAsked(stamp) ? state.history.find(stamp.request) : null;
}

function applyChange(
  state: ControlState,
  index: number,
  header: EntryHeader,
  change: KeyChange,
  draft: Draft,
  stamp: Stamp,
): Outcome {
  if (change.kind === "clear-index-key") return noop("unauthenticated");
  // Check this change before the session is advanced, because it is the only one that can halt.
  const unsupported = change.kind === "feature-level" ? checkLevel(state, change.level) : null;
  if (unsupported !== null) return unsupported;
  const turn = takeTurn(state, header);
  if (turn !== null) return turn;
  const earlier = doneBefore(state, stamp);
  if (earlier !== null) return noop("repeated", earlier.index);
  // Read these first, because the change may close the proposer's session and remove the wrapped
  // keys.
  const proposer = proposerOf(state, header);
  const key = "keyId" in change ? (state.keys.get(change.keyId) ?? null) : null;
  const wrappedKeys =
    (change.kind === "add" ? state.keys.get(change.previous) : key)?.wrappedKeys ?? [];
  const outcome = performChange(state, index, change, draft, stamp);
  if (outcome.kind === "accepted")
    keepEvent(state, { index, stamp, proposer }, describeChange(change, key, wrappedKeys));
  return outcome;
}

function performChange(
  state: ControlState,
  index: number,
  change: Exclude<KeyChange, { kind: "clear-index-key" }>,
  draft: Draft,
  stamp: Stamp,
): Outcome {
  switch (change.kind) {
    case "add":
      return applyAdd(state, index, change, draft, stamp);
    case "activate":
      return applyActivate(state, index, change, draft, stamp);
    case "rewrap":
      return applyRewrap(state, index, change, draft);
    case "fence":
      return applyFence(state, index, change, draft);
    case "retire":
      return applyRetire(state, index, change, draft);
    case "enable-storage":
    case "enable-log":
      return applyCutover(state, index, change.kind, draft);
    case "feature-level":
      return applyFeatureLevel(state, index, change.level, draft);
    case "skip":
      // The halted node already found the skip by reading ahead (readSkip), so applying it is a
      // no-op.
      return accepted;
  }
}

/**
 * Reads a skip entry ahead of the applied index on a halted node, where only its HMAC can be
 * checked. Returns the entry to skip and the reason, or null if this is not an authentic skip
 * entry.
 */
export function readSkip(
  state: ControlState,
  entry: ControlEntry,
  verifyMac: VerifyMac,
): (KeyChange & { kind: "skip" }) | null {
  if (entry.opcode !== controlOpcodes.keyChange || entry.header.keyId !== 0) return null;
  if (!state.bootstrapped) return null;
  const trailer = splitTrailer(entry.body);
  if (trailer === null || authenticate(state, entry, trailer, verifyMac) !== null) return null;
  try {
    const change = decodeKeyChange(trailer.body);
    return change.kind === "skip" ? change : null;
  } catch {
    return null;
  }
}

/**
 * Reads the verdict of a registration ahead of the applied index, where only its HMAC can be
 * checked.
 * @param entry - Any log entry, at `index`.
 * @returns the first entry that it drops; 0 if it drops none, or is not an authentic registration.
 */
export function readCutFrom(
  state: ControlState,
  index: number,
  entry: Buffer,
  verifyMac: VerifyMac,
): number {
  const cutFrom = cutFromIn(entry, index, state.bootstrapped);
  if (cutFrom === 0 || !state.bootstrapped) return cutFrom;
  const body = entry.subarray(entryHeaderBytes + 1);
  const control = {
    index,
    header: readEntryHeader(entry),
    opcode: controlOpcodes.registration,
    body,
  };
  const trailer = splitTrailer(body);
  return trailer !== null && authenticate(state, control, trailer, verifyMac) === null
    ? cutFrom
    : 0;
}
