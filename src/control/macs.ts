/**
 * Signs and verifies control entries and the keyring file with HMACs, under keys derived from DEKs.
 * Tags are compared in constant time. A missing key is reported differently from a wrong tag. See
 * RFC 2104.
 * @module
 */
import { assert } from "../base/assert.ts";
import type { KeyId } from "../base/brand.ts";
import { isStrongroomError, StrongroomError } from "../base/errors.ts";
import {
  type ControlOpcode,
  type ControlPlace,
  controlMacInput,
  encodeControlPayload,
  type Trailer,
} from "../formats/codec/control.ts";
import type { Primitives } from "../platform/crypto/primitives.ts";
import { type ControlEntry, halt, type Outcome } from "./outcome.ts";

/** Kinds of MAC keys that are derived from a DEK. */
type ControlMacKind = "control" | "sidecar" | "proof" | "document";

export interface MacSource {
  /**
   * HMAC-SHA-256 of `data` under the key derived for `kind`; null if the DEK is not in the
   * keystore.
   */
  hmac(keyId: KeyId, kind: ControlMacKind, data: Uint8Array): Buffer | null;
}

/** The source of the derived keys: the keystore. */
interface MacKeys {
  /** @throws CRYPTO_KEY_UNKNOWN if the DEK is not in the keystore. */
  macKey(keyId: KeyId, kind: ControlMacKind): Buffer;
}

/** A MacSource for a keystore. It zeroes each derived key after use. */
export function macSource(keys: MacKeys, primitives: Primitives): MacSource {
  return {
    hmac(keyId, kind, data) {
      let raw: Buffer;
      try {
        raw = keys.macKey(keyId, kind);
      } catch (error) {
        if (isStrongroomError(error, "CRYPTO_KEY_UNKNOWN")) return null;
        throw error;
      }
      const key = primitives.mac(raw);
      const tag = Buffer.alloc(32);
      key.sign(data, 0, data.length, tag, 0, 32);
      key.dispose();
      raw.fill(0);
      return tag;
    },
  };
}

/** Runs in constant time for inputs of equal length. */
export function sameTag(one: Uint8Array, other: Uint8Array): boolean {
  if (one.length !== other.length) return false;
  let difference = 0;
  for (let at = 0; at < one.length; at++) difference |= one[at]! ^ other[at]!;
  return difference === 0;
}

/** Verifies an HMAC under a log DEK. `unavailable`: the keystore does not hold that DEK. */
export type VerifyMac = (
  keyId: KeyId,
  input: Buffer,
  tag: Buffer,
) => "valid" | "invalid" | "unavailable";

/** Checks that a holder of the log DEK wrote the entry for exactly this log position. */
export function verdictOn(
  of: Pick<ControlPlace, "cluster" | "group">,
  { header, opcode }: Pick<ControlEntry, "header" | "opcode">,
  trailer: Trailer,
  verify: VerifyMac,
): ReturnType<VerifyMac> {
  const { session, seq, previous } = header;
  const place = { cluster: of.cluster, group: of.group, session, seq, previous };
  const input = controlMacInput(place, opcode, trailer.keyId, trailer.body);
  return verify(trailer.keyId, input, trailer.tag);
}

/** Returns null if the trailer is valid, and otherwise an outcome that halts the node. */
export function requireMac(
  of: Pick<ControlPlace, "cluster" | "group">,
  entry: ControlEntry,
  trailer: Trailer,
  verify: VerifyMac,
): Outcome | null {
  const verdict = verdictOn(of, entry, trailer, verify);
  if (verdict === "valid") return null;
  if (verdict === "invalid") return halt("LOG_ENTRY_FORGED", "its MAC is not valid");
  return halt("CONTROL_KEY_UNAVAILABLE", `log key ${trailer.keyId}`);
}

/** The `VerifyMac` of a keystore. */
export function verifierOf(macs: MacSource): VerifyMac {
  return (keyId, input, tag) => {
    const expected = macs.hmac(keyId, "control", input);
    if (expected === null) return "unavailable";
    return sameTag(expected, tag) ? "valid" : "invalid";
  };
}

/**
 * The payload of a control entry for exactly this log position, signed under a log DEK.
 * @throws CRYPTO_KEY_UNKNOWN if that DEK is not in the keystore.
 */
export function signControl(
  macs: MacSource,
  keyId: KeyId,
  place: ControlPlace,
  opcode: ControlOpcode,
  body: Buffer,
): Buffer {
  assert(keyId !== 0);
  const tag = macs.hmac(keyId, "control", controlMacInput(place, opcode, keyId, body));
  if (tag === null) throw new StrongroomError("CRYPTO_KEY_UNKNOWN", `log key ${keyId}`);
  return encodeControlPayload(opcode, body, { keyId, tag });
}
