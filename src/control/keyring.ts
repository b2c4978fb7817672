/**
 * Applies keyring changes after the bootstrap: rotation in two steps, rewrap, fence, retire, the
 * two cutovers, feature levels. A duplicate change is recognized by its content, never by ids
 * alone. Each change is fully validated before any part of it is applied. See
 * docs/formats/log-entry.md.
 * @module
 */
import { type KeyChange, wrappedKeysDigest } from "../formats/codec/key-change.ts";
import type { Stamp } from "../formats/codec/stamp.ts";
import { sameWrappedKeys } from "../formats/codec/wrapped-keys.ts";
import { checkRegistrations, newKey } from "./bootstrap.ts";
import { accepted, type Draft, noop, type Outcome, refused } from "./outcome.ts";
import { checkRegistration, closeSessionsOf, dropSlices, enterRegistration } from "./registry.ts";
import type { ControlState, KeyRow } from "./state.ts";

/** Maximum number of keys, including retired keys that are still remembered. */
const keysMax = 4096;
/**
 * Each erasure cycle retires two keys. Beyond this limit, a new key displaces the oldest retired
 * one.
 */
const retiredMax = 1000;

/** Ids of the retired storage and log keys. */
function retiredIds(state: ControlState): number[] {
  const retired = [...state.keys.values()].filter((key) => key.state === "retired");
  return retired.filter(({ purpose }) => purpose !== "peer").map(({ id }) => id);
}

/** True for the id of a key that may have been retired and forgotten. It is never used again. */
export function isForgotten(state: ControlState, keyId: number): boolean {
  if (state.keys.has(keyId)) return false;
  const retired = retiredIds(state);
  return retired.length >= retiredMax - 1 && keyId < Math.max(...retired);
}

function forgetOldest(state: ControlState): void {
  const retired = retiredIds(state);
  if (retired.length < retiredMax) return;
  const oldest = Math.min(...retired);
  state.keys.delete(oldest);
  state.touchedKeys.add(oldest);
}

type Change<Kind extends KeyChange["kind"]> = KeyChange & { kind: Kind };

function changed(state: ControlState, key: KeyRow, index: number, draft: Draft): Outcome {
  state.touchedKeys.add(key.id);
  state.touchedMeta = true;
  state.keyringIndex = index;
  draft.keyringFile = true;
  return accepted;
}

export function applyAdd(
  state: ControlState,
  index: number,
  change: Change<"add">,
  draft: Draft,
  { timeMs }: Stamp,
): Outcome {
  const known = state.keys.get(change.keyId);
  if (known !== undefined) {
    const same =
      known.purpose === change.purpose && sameWrappedKeys(known.wrappedKeys, change.wrappedKeys);
    return same
      ? noop("replayed", known.created)
      : refused("CONTROL_KEY_ID_TAKEN", `key ${change.keyId}`);
  }
  if (change.purpose === "index")
    return refused(
      "CONTROL_KEY_PURPOSE",
      "the index key determines the location of every record and cannot be rotated",
    );
  if (state.active(change.purpose)?.id !== change.previous)
    return refused("CONTROL_ACTIVE_CHANGED", `key ${change.previous} is not the active one`);
  if (change.purpose !== "peer" && isForgotten(state, change.keyId))
    return refused("CONTROL_KEY_ID_TAKEN", `key ${change.keyId}`);
  if (state.keys.size >= keysMax) return refused("CONTROL_KEYRING_FULL", `${keysMax} keys`);
  forgetOldest(state);
  const key = newKey(change, index, false, timeMs);
  state.keys.set(key.id, key);
  draft.unwrap.push(key.id);
  return changed(state, key, index, draft);
}

export function applyActivate(
  state: ControlState,
  index: number,
  change: Change<"activate">,
  draft: Draft,
  { timeMs }: Stamp,
): Outcome {
  const key = state.keys.get(change.keyId);
  if (key === undefined) return refused("CONTROL_KEY_UNKNOWN", `key ${change.keyId}`);
  if (key.purpose !== change.purpose)
    return refused("CONTROL_KEY_PURPOSE", `key ${key.id} is a ${key.purpose} key`);
  if (key.state === "fenced" || key.state === "retired")
    return refused("CONTROL_KEY_FENCED", `key ${key.id}`);
  const active = state.active(change.purpose);
  if (active === key) {
    const replayed = change.registrations.every(
      (one) => one.dek === key.id && checkRegistration(state, one, key).verdict === "replay",
    );
    return replayed
      ? noop("already-active", key.activated)
      : refused("CONTROL_ACTIVE_CHANGED", `key ${key.id} is already active`);
  }
  if (active === null || active.id !== change.previous)
    return refused("CONTROL_ACTIVE_CHANGED", `key ${change.previous} is not the active one`);
  if (key.activated > 0)
    return refused("CONTROL_KEY_NOT_ACTIVE", `key ${key.id} has been active before`);
  // Nodes refuse every peer key below the highest one that they have seen active.
  if (key.purpose === "peer" && key.id < active.id)
    return refused("CONTROL_KEY_NOT_ACTIVE", `key ${key.id} is older than the active one`);
  const keyOf = (dek: number): KeyRow | null => (dek === key.id ? key : null);
  const refusal = checkRegistrations(state, change.registrations, keyOf, draft);
  if (refusal !== null) return refusal;
  for (const registration of change.registrations)
    if (checkRegistration(state, registration, key).verdict !== "replay")
      enterRegistration(state, registration, key.purpose, draft);
  active.state = "decrypt-only";
  state.touchedKeys.add(active.id);
  key.state = "active";
  key.activated = index;
  key.activatedMs = timeMs;
  return changed(state, key, index, draft);
}

export function applyRewrap(
  state: ControlState,
  index: number,
  change: Change<"rewrap">,
  draft: Draft,
): Outcome {
  const key = state.keys.get(change.keyId);
  if (key === undefined) return refused("CONTROL_KEY_UNKNOWN", `key ${change.keyId}`);
  if (key.state === "retired") return refused("CONTROL_KEY_FENCED", `key ${key.id} is retired`);
  if (sameWrappedKeys(key.wrappedKeys, change.wrappedKeys)) return noop("replayed");
  if (!wrappedKeysDigest(key.wrappedKeys, state.deps.sha256).equals(change.replaces))
    return refused("CONTROL_WRAPS_CHANGED", `key ${key.id}`);
  key.wrappedKeys = change.wrappedKeys;
  return changed(state, key, index, draft);
}

export function applyFence(
  state: ControlState,
  index: number,
  change: Change<"fence">,
  draft: Draft,
): Outcome {
  const key = state.keys.get(change.keyId);
  if (key === undefined) return refused("CONTROL_KEY_UNKNOWN", `key ${change.keyId}`);
  if (key.state === "fenced" || key.state === "retired") return noop("replayed");
  if (key.state === "active") return refused("CONTROL_KEY_ACTIVE", `key ${key.id}`);
  key.state = "fenced";
  closeSessionsOf(state, key.id, draft);
  return changed(state, key, index, draft);
}

/** The proposer has checked that no data is left under the key. The fence prevents new data. */
export function applyRetire(
  state: ControlState,
  index: number,
  change: Change<"retire">,
  draft: Draft,
): Outcome {
  const key = state.keys.get(change.keyId);
  if (key === undefined) return refused("CONTROL_KEY_UNKNOWN", `key ${change.keyId}`);
  if (key.state === "retired") return noop("replayed");
  if (key.state !== "fenced") return refused("CONTROL_KEY_NOT_FENCED", `key ${key.id}`);
  key.state = "retired";
  key.wrappedKeys = [];
  dropSlices(state, key.id, draft);
  draft.forget.push(key.id);
  return changed(state, key, index, draft);
}

export function applyCutover(
  state: ControlState,
  index: number,
  kind: "enable-storage" | "enable-log",
  draft: Draft,
): Outcome {
  if (index === 0)
    return refused(
      "CONTROL_CUTOVER_INVALID",
      "index 0 is reserved for a cutover that has not happened",
    );
  const storage = kind === "enable-storage";
  const before = storage ? state.storageCutover : state.logCutover;
  if (before > 0) return noop("already-active", before);
  // Otherwise the store would keep the data of sealed log entries in plaintext.
  if (!storage && state.storageCutover === 0)
    return refused("CONTROL_CUTOVER_ORDER", "the storage envelope is not enabled");
  draft.cutover = storage ? "storage" : "log";
  if (storage) state.storageCutover = index;
  else {
    state.logCutover = index;
    // Close the plaintext sessions, because every entry from now on is encrypted.
    dropSlices(state, 0, draft);
  }
  state.touchedCutovers = true;
  state.touchedMeta = true;
  state.keyringIndex = index;
  draft.keyringFile = true;
  return accepted;
}

export function applyFeatureLevel(
  state: ControlState,
  index: number,
  level: number,
  draft: Draft,
): Outcome {
  if (level === state.featureLevel) return noop("replayed");
  if (level < state.featureLevel)
    return refused("CONTROL_FEATURE_BACKWARDS", `level ${level} after ${state.featureLevel}`);
  state.featureLevel = level;
  state.touchedMeta = true;
  state.keyringIndex = index;
  draft.keyringFile = true;
  return accepted;
}
