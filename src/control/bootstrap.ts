/**
 * Applies the bootstrap entry (0x04), which is accepted once. It contains the cluster's first key
 * of each purpose, and the registration of its proposer. Applying the same bytes again is a no-op;
 * otherwise a crash between entry and commit would halt the node permanently. This module also
 * applies the first entry of an unencrypted log (0x05/0a). Hazard: anybody who can read the disk
 * can copy wrapped keys. The entry therefore has a MAC, which proves that its writer held the log
 * DEK itself. See docs/formats/log-entry.md.
 * @module
 */

import type { KeyId, LogIndex } from "../base/brand.ts";
import { thisBuild } from "../base/feature-level.ts";
import {
  type Bootstrap,
  decodeBootstrap,
  splitTrailer,
  stampOf,
} from "../formats/codec/control.ts";
import type { KeyChange } from "../formats/codec/key-change.ts";
import type { EntryHeader } from "../formats/codec/log-entry.ts";
import { node16Of, type Registration, sessionIdOf } from "../formats/codec/registration.ts";
import type { Stamp } from "../formats/codec/stamp.ts";
import { type Purpose, purposes, type WrappedKey } from "../formats/codec/wrapped-keys.ts";
import { describeChange, keepEvent } from "./events.ts";
import { requireMac, type VerifyMac } from "./macs.ts";
import {
  accepted,
  type ControlEntry,
  type Draft,
  halt,
  noop,
  type Outcome,
  refused,
} from "./outcome.ts";
import { checkRegistration, enterRegistration, proposerOf } from "./registry.ts";
import { type ControlState, type KeyRow, placeOf } from "./state.ts";

/** The row of a key that the entry at `index` adds. */
export function newKey(
  key: { keyId: KeyId; wrappedKeys: readonly WrappedKey[]; purpose: Purpose },
  index: number,
  active: boolean,
  timeMs: number,
): KeyRow {
  return {
    id: key.keyId,
    purpose: key.purpose,
    wrappedKeys: key.wrappedKeys,
    state: active ? "active" : "decrypt-only",
    created: index as LogIndex,
    activated: active ? index : 0,
    createdMs: timeMs,
    activatedMs: active ? timeMs : 0,
  };
}

/**
 * Checks the registrations of one entry together, against the keys in the entry. Changes no rows.
 * @returns null if all of them are valid or duplicates; otherwise the outcome.
 */
export function checkRegistrations(
  state: ControlState,
  registrations: readonly Registration[],
  keyOf: (dek: number) => KeyRow | null,
  draft: Draft,
): Outcome | null {
  const places = new Set<number>();
  for (const registration of registrations) {
    const key = keyOf(registration.dek);
    const place = placeOf(registration.dek, node16Of(registration.fullNodeId));
    if (key === null)
      return refused(
        "CONTROL_REGISTRATION_FOREIGN",
        `key ${registration.dek} is not one of the entry's keys`,
      );
    if (places.has(place))
      return refused("CONTROL_REGISTRATION_REPEATED", `key ${registration.dek}`);
    places.add(place);
    const verdict = checkRegistration(state, registration, key);
    if (verdict.verdict !== "refuse") continue;
    draft.refusedLoads.push({ registration, code: verdict.code, detail: verdict.detail });
    return refused(verdict.code, verdict.detail);
  }
  return null;
}

/** @returns null if this build supports the feature level; otherwise the outcome. */
export function checkLevel(state: ControlState, level = 1): Outcome | null {
  const max = state.deps.featureLevelMax ?? thisBuild.levelMax;
  if (level <= max) return null;
  return halt("CONTROL_FEATURE_UNKNOWN", `level ${level}, but this build supports up to ${max}`);
}

export function applyBootstrap(
  state: ControlState,
  entry: ControlEntry,
  verifyMac: VerifyMac,
  draft: Draft,
): Outcome {
  const { index, header } = entry;
  const digest = state.deps.sha256(entry.body);
  if (state.bootstrapped && digest.equals(state.bootstrapDigest))
    return noop("replayed", state.bootstrapIndex);
  if (state.bootstrapped)
    return refused("CONTROL_ALREADY_BOOTSTRAPPED", `at entry ${state.bootstrapIndex}`);
  const trailer = splitTrailer(entry.body);
  if (trailer === null) return halt("LOG_ENTRY_FORGED", "a bootstrap without a MAC");
  const { body } = trailer;
  let bootstrap: Bootstrap;
  try {
    bootstrap = decodeBootstrap(body);
  } catch (error) {
    return halt("CONTROL_ENTRY_UNDECODABLE", `bootstrap: ${(error as Error).message}`);
  }
  if (state.cluster !== null && !state.cluster.equals(bootstrap.cluster))
    return noop("other-cluster");
  if (trailer.keyId !== bootstrap.log.keyId)
    return halt("LOG_ENTRY_FORGED", "the bootstrap is not signed with its own key");
  const of = { cluster: bootstrap.cluster, group: state.deps.group };
  const forged = requireMac(of, entry, trailer, verifyMac);
  if (forged !== null) return forged;
  const opens = bootstrap.registrations.some(
    (one) =>
      one.dek === bootstrap.log.keyId &&
      sessionIdOf(one.salt, state.deps.sha256) === header.session,
  );
  if (!opens || header.seq !== 0) return noop("out-of-session");
  const stamp = stampOf(body);
  const rows = newRows(bootstrap, index, stamp.timeMs);
  const refusal =
    checkLevel(state, bootstrap.level) ?? checkBootstrap(state, bootstrap, rows, draft);
  if (refusal !== null) return refusal;
  enterBootstrap(state, bootstrap, rows, index, draft);
  const detail = [...rows.values()].map((row) => `${row.purpose} key ${row.id}`).join(", ");
  const event = { kind: "bootstrap", keyId: 0, purpose: null, detail } as const;
  keepEvent(state, { index, stamp, proposer: proposerOf(state, header) }, event);
  state.bootstrapDigest = digest;
  return accepted;
}

function newRows(bootstrap: Bootstrap, index: number, timeMs: number): Map<number, KeyRow> {
  const rows = new Map<number, KeyRow>();
  for (const purpose of purposes) {
    const row = newKey({ ...bootstrap[purpose], purpose }, index, true, timeMs);
    rows.set(row.id, row);
  }
  return rows;
}

function checkBootstrap(
  state: ControlState,
  bootstrap: Bootstrap,
  rows: Map<number, KeyRow>,
  draft: Draft,
): Outcome | null {
  if (rows.size < purposes.length) return refused("CONTROL_KEY_IDS_NOT_DISTINCT", "bootstrap");
  if (bootstrap.sealed && state.clearIndexKeyId !== 0)
    return refused("CONTROL_CUTOVER_ORDER", "the log before the bootstrap is unencrypted");
  if (state.clearIndexKeyId !== 0 && state.clearIndexKeyId !== bootstrap.index.keyId)
    return refused("CONTROL_KEY_ID_TAKEN", `the index key in use is ${state.clearIndexKeyId}`);
  return checkRegistrations(state, bootstrap.registrations, (dek) => rows.get(dek) ?? null, draft);
}

function enterBootstrap(
  state: ControlState,
  bootstrap: Bootstrap,
  rows: Map<number, KeyRow>,
  index: number,
  draft: Draft,
): void {
  state.cluster = Buffer.from(bootstrap.cluster);
  for (const row of rows.values()) {
    state.keys.set(row.id, row);
    state.touchedKeys.add(row.id);
    draft.unwrap.push(row.id);
  }
  for (const registration of bootstrap.registrations)
    enterRegistration(state, registration, rows.get(registration.dek)?.purpose ?? null, draft);
  state.bootstrapIndex = index;
  if (bootstrap.sealed) {
    state.featureLevel = bootstrap.level ?? 1;
    state.storageCutover = state.logCutover = index;
    state.touchedCutovers = true;
  }
  state.keyringIndex = index;
  state.clearIndexKeyId = 0;
  state.clearIndexKey?.fill(0);
  state.clearIndexKey = null;
  state.touchedMeta = true;
  draft.keyringFile = true;
}

/** Applies 0x05/0a, valid only as entry 1 of an unencrypted log. It also opens a session. */
export function applyClearIndexKey(
  state: ControlState,
  index: number,
  header: EntryHeader,
  change: KeyChange & { kind: "clear-index-key" },
  draft: Draft,
  stamp: Stamp,
): Outcome {
  if (index !== 1) return noop("unauthenticated");
  const { registration, cluster, keyId, raw } = change;
  if (state.cluster !== null && !state.cluster.equals(cluster)) return noop("other-cluster");
  const session = sessionIdOf(registration.salt, state.deps.sha256);
  if (registration.dek !== 0 || header.seq !== 0 || header.session !== session)
    return noop("out-of-session");
  const unsupported = checkLevel(state, change.level);
  if (unsupported !== null) return unsupported;
  state.featureLevel = change.level ?? 1;
  state.cluster = Buffer.from(cluster);
  state.clearIndexKeyId = keyId;
  state.clearIndexKey = Buffer.from(raw);
  state.keyringIndex = index;
  state.touchedMeta = true;
  enterRegistration(state, registration, null, draft);
  const proposer = registration.fullNodeId;
  keepEvent(state, { index, stamp, proposer }, describeChange(change, null, []));
  draft.clearIndexKey = { keyId, raw: Buffer.from(raw) };
  draft.keyringFile = true;
  return accepted;
}
