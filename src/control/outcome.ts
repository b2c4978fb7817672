/**
 * The outcome of a control entry, and the effects that must be durable before it counts as applied.
 * This folder computes the effects, and `node` performs them. See docs/formats/log-entry.md.
 * @module
 */
import type { KeyId, SessionId } from "../base/brand.ts";
import type { ErrorCode } from "../base/errors.ts";
import type { ControlOpcode } from "../formats/codec/control.ts";
import type { EntryHeader } from "../formats/codec/log-entry.ts";
import type { Registration } from "../formats/codec/registration.ts";

export interface ControlEntry {
  readonly index: number;
  readonly header: EntryHeader;
  readonly opcode: ControlOpcode;
  /** The payload after the opcode, including the trailer. */
  readonly body: Buffer;
}

type NoopReason =
  /** A duplicate with the same content, which is normal after a crash. */
  | "replayed"
  | "already-active"
  /** The entry `first` has already executed the same request. */
  | "repeated"
  /** An unsigned entry in a log without keys, valid only as the first entry. */
  | "unauthenticated"
  | "other-cluster"
  /**
   * Authentic, but not the next entry of a current session, because it was duplicated or reordered.
   */
  | "stale-session"
  | "gap"
  | "out-of-session";

export type Outcome =
  | { readonly kind: "accepted" }
  /** An error for the proposer. The other nodes continue. */
  | { readonly kind: "refused"; readonly code: ErrorCode; readonly detail: string }
  /** The entry is ignored. `alarm`: no correct node would have sent it, so an alarm is raised. */
  | {
      readonly kind: "noop";
      readonly reason: NoopReason;
      readonly alarm: boolean;
      /** Index of the earlier entry that made the change; 0 if unknown. */
      readonly first: number;
    }
  /** The applied index must not advance. The state has not changed. */
  | { readonly kind: "halt"; readonly code: ErrorCode; readonly detail: string };

/** A refused registration of an incarnation. If the salt is this node's own, the node stops. */
interface RefusedRegistration {
  readonly registration: Registration;
  readonly code: ErrorCode;
  readonly detail: string;
}

interface ControlEffects {
  /** These DEKs must be unwrapped and in the keystore before the entry counts as applied. */
  readonly unwrap: readonly KeyId[];
  /** The keyring file must then be made durable with the state after the entry. */
  readonly keyringFile: boolean;
  /** Finally, these DEKs are zeroed and dropped from the keystore. */
  readonly forget: readonly KeyId[];
  readonly opened: readonly SessionId[];
  /**
   * Sessions that the entry closed. If a node finds its own session here and no new one in
   * `opened`, another process has replaced the node.
   */
  readonly closed: readonly SessionId[];
  readonly refusedLoads: readonly RefusedRegistration[];
  /** The plaintext index key, for keystore and keyring file (encryption off). */
  readonly clearIndexKey: { readonly keyId: KeyId; readonly raw: Buffer } | null;
  /**
   * The envelope that the entry enables. Before the keyring file records it, the store must stop
   * accepting plaintext segments (storage), or the log must stop reusing its existing files (log).
   */
  readonly cutover: "storage" | "log" | null;
}

export interface ControlResult {
  readonly outcome: Outcome;
  readonly effects: ControlEffects;
}

/** Collects the effects of an entry. */
export class Draft implements ControlEffects {
  readonly unwrap: KeyId[] = [];
  keyringFile = false;
  readonly forget: KeyId[] = [];
  readonly opened: SessionId[] = [];
  readonly closed: SessionId[] = [];
  readonly refusedLoads: RefusedRegistration[] = [];
  clearIndexKey: { keyId: KeyId; raw: Buffer } | null = null;
  cutover: "storage" | "log" | null = null;
}

export const accepted: Outcome = { kind: "accepted" };

export function refused(code: ErrorCode, detail: string): Outcome {
  return { kind: "refused", code, detail };
}

export function halt(code: ErrorCode, detail: string): Outcome {
  return { kind: "halt", code, detail };
}

const honest: readonly NoopReason[] = ["replayed", "already-active", "repeated"];

export function noop(reason: NoopReason, first = 0): Outcome {
  return { kind: "noop", reason, alarm: !honest.includes(reason), first };
}
