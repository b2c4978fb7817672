/**
 * Decides which entries a starting node proposes, and in what order. The decision depends only on
 * the applied state, so a restart after a crash resumes where the previous startup stopped. The
 * bootstrap of a new encrypted database enables both envelopes.
 * @module
 */
import { assert } from "../base/assert.ts";
import type { KeyId } from "../base/brand.ts";
import {
  type BootstrapKey,
  type ControlOpcode,
  type ControlPlace,
  controlOpcodes,
  encodeBootstrap,
  encodeControlPayload,
  encodeRegistration,
} from "../formats/codec/control.ts";
import { encodeKeyChange, type KeyChange } from "../formats/codec/key-change.ts";
import { noStamp, type Stamp } from "../formats/codec/stamp.ts";
import type { Purpose } from "../formats/codec/wrapped-keys.ts";
import { activeKey, type KeyringFileDocument } from "./document.ts";
import type { Encryption } from "./guards.ts";
import { type MacSource, signControl } from "./macs.ts";
import type { IncarnationPlan } from "./planning.ts";
import { type ControlState, placeOf } from "./state.ts";

type StartStep = "clear-index-key" | "bootstrap" | "register-log" | "register-storage" | "serve";

/** An entry to propose, before its log position is known. */
export interface Proposal {
  readonly opcode: ControlOpcode;
  readonly body: Buffer;
  /**
   * True if the entry opens its session with sequence number 0. Otherwise it takes the next number.
   */
  readonly opens: boolean;
  /** The log DEK that signs a bootstrap. The active one signs all others. */
  readonly signer?: KeyId;
}

/** True if the registry has exactly this incarnation: node, epoch and salt. */
function isRegistered(
  state: ControlState,
  incarnation: IncarnationPlan,
  which: "log" | "storage",
): boolean {
  const registration = incarnation[which];
  if (registration === null) return true;
  const place = placeOf(registration.dek, incarnation.node.node16);
  const row = state.writers.get(place);
  const kept = state.incarnations.get(place);
  return (
    row?.fullNodeId === registration.fullNodeId &&
    kept?.epoch === registration.epoch &&
    kept.salt.equals(registration.salt)
  );
}

/** Returns the next startup step, or "serve" if nothing is left to propose. */
export function nextStep(
  state: ControlState,
  incarnation: IncarnationPlan,
  encryption: Encryption,
): StartStep {
  if (!state.bootstrapped && state.clearIndexKeyId === 0)
    return encryption === "off" ? "clear-index-key" : "bootstrap";
  if (!isRegistered(state, incarnation, "log")) return "register-log";
  if (!isRegistered(state, incarnation, "storage")) return "register-storage";
  return "serve";
}

/** Builds the proposal for a step. @param cutFrom - The verdict in the registration for the log. */
export function proposalOf(
  step: Exclude<StartStep, "serve">,
  document: KeyringFileDocument,
  incarnation: IncarnationPlan,
  stamp: Stamp = noStamp,
  cutFrom = 0,
): Proposal {
  switch (step) {
    case "clear-index-key": {
      const { clear, cluster, featureLevel: level } = document;
      assert(clear !== null);
      const { keyId, raw } = clear;
      const registration = incarnation.log;
      const change = { kind: step, cluster, keyId, raw, registration, level } as const;
      return proposeChange(change, stamp, true);
    }
    case "bootstrap":
      return proposeBootstrap(document, incarnation, true, stamp);
    case "register-log":
      return proposeRegistration(incarnation, "log", stamp, cutFrom);
    case "register-storage":
      return proposeRegistration(incarnation, "storage", stamp);
  }
}

export function proposeChange(change: KeyChange, stamp: Stamp = noStamp, opens = false): Proposal {
  return { opcode: controlOpcodes.keyChange, body: encodeKeyChange(change, stamp), opens };
}

/**
 * Registers the incarnation. Under the log key the entry opens its session; under the storage key
 * it belongs to the current one.
 */
export function proposeRegistration(
  incarnation: IncarnationPlan,
  which: "log" | "storage",
  stamp: Stamp = noStamp,
  cutFrom = 0,
): Proposal {
  const registration = incarnation[which];
  assert(registration !== null);
  const body = encodeRegistration(registration, stamp, cutFrom);
  return { opcode: controlOpcodes.registration, body, opens: which === "log" };
}

/**
 * Builds the bootstrap entry from the document's keys, with both registrations of the incarnation.
 * @param sealed - True if it enables both envelopes, because nothing was written unencrypted
 *   before.
 */
export function proposeBootstrap(
  document: KeyringFileDocument,
  incarnation: IncarnationPlan,
  sealed: boolean,
  stamp: Stamp = noStamp,
): Proposal {
  const key = (purpose: Purpose): BootstrapKey => {
    const keyId = activeKey(document, purpose) as KeyId;
    return { keyId, wrappedKeys: document.keys.get(keyId)?.wrappedKeys ?? [] };
  };
  assert(incarnation.storage !== null);
  const bootstrap = {
    cluster: document.cluster,
    storage: key("storage"),
    log: key("log"),
    index: key("index"),
    peer: key("peer"),
    sealed,
    level: document.featureLevel,
    registrations: [incarnation.log, incarnation.storage],
  };
  const body = encodeBootstrap(bootstrap, stamp);
  return { opcode: controlOpcodes.bootstrap, body, opens: true, signer: bootstrap.log.keyId };
}

/**
 * Builds the payload of a proposal for its final position in the log. The bootstrap and every later
 * entry are signed under a log DEK.
 * @throws CRYPTO_KEY_UNKNOWN if the keystore does not hold that DEK.
 */
export function payloadOf(
  proposal: Proposal,
  place: ControlPlace,
  state: ControlState,
  macs: MacSource,
): Buffer {
  assert(proposal.opens === (place.seq === 0));
  const { opcode, body } = proposal;
  const signer = proposal.signer ?? state.active("log")?.id;
  if (signer === undefined) return encodeControlPayload(opcode, body, null);
  return signControl(macs, signer, place, opcode, body);
}
