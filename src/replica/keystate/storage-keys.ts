/**
 * Gives the store its keys: the active storage key, and subkeys and MAC keys of every key that the
 * node holds. New segments use the epoch of this incarnation, whose registration is durable before
 * them. Only a long replay writes without one. Its nonces are still unique, because every segment
 * has its own random salt and subkey. See docs/design/replication.md#log-retention.
 * @module
 */

import { StrongroomError } from "../../base/errors.ts";
import { hasFeature } from "../../base/feature-level.ts";
import type { ControlState } from "../../control/state.ts";
import type { Keystore } from "../../crypto/keystore.ts";
import type { WrappedKey } from "../../formats/codec/wrapped-keys.ts";
import type { StorageKeys } from "../../storage/store/store.ts";

const unregisteredEpoch = 1;

export class StorageKeyProvider implements StorageKeys {
  /** Null while the store is being opened, during which nothing is written. */
  state: ControlState | null = null;
  /**
   * True if the store takes no plaintext even before the state has reached the storage cutover. Its
   * manifest records the cutover before any commit does, and then forbids new plaintext segments.
   */
  refusesPlaintext: boolean;
  private readonly keystore: Keystore;
  private readonly group: number;
  private readonly node16: number;
  /** The epoch of this incarnation under each storage key. */
  private readonly epochs = new Map<number, number>();
  private isWaived = false;

  constructor(keystore: Keystore, group: number, node16: number, refusesPlaintext: boolean) {
    this.keystore = keystore;
    this.group = group;
    this.node16 = node16;
    this.refusesPlaintext = refusesPlaintext;
  }

  /** Records this incarnation's epoch under a key, once the registration was applied. */
  registered(keyId: number, epoch: number): void {
    this.epochs.set(keyId, epoch);
  }

  /** From now on, the store uses the active key whenever it has no usable registration. */
  waiveRegistration(): void {
    this.isWaived = true;
  }

  get writesUnregistered(): boolean {
    return this.isWaived && this.usable === null;
  }

  /**
   * The key for new segments. After a rotation by another node, the previous key is used until this
   * node is registered under the new one.
   * @throws CRYPTO_KEY_UNKNOWN if this node is not registered yet.
   */
  active(): { keyId: number; node16: number; epoch: number } {
    const { node16 } = this;
    const seals = this.refusesPlaintext || (this.state?.storageCutover ?? 0) > 0;
    if (!seals) return { keyId: 0, node16, epoch: 1 };
    if (this.writesUnregistered) return { keyId: this.needed, node16, epoch: unregisteredEpoch };
    const keyId = this.usable;
    const epoch = keyId === null ? undefined : this.epochs.get(keyId);
    if (keyId === null || epoch === undefined)
      throw new StrongroomError("CRYPTO_KEY_UNKNOWN", "this node is not registered yet");
    return { keyId, node16, epoch };
  }

  /**
   * The key under which this node should be registered, or 0 before the bootstrap. A node registers
   * ahead of the storage cutover, because a flush may be running when it applies that entry.
   */
  get needed(): number {
    return this.state?.active("storage")?.id ?? 0;
  }

  /** The newest key that is not fenced, and under which this node is registered. */
  private get usable(): number | null {
    if (this.epochs.has(this.needed)) return this.needed;
    const open = [...this.epochs.keys()].filter((keyId) => {
      const state = this.state?.keys.get(keyId)?.state;
      return state === "active" || state === "decrypt-only";
    });
    return open.at(-1) ?? null;
  }

  /** False until this node is registered, unless that is waived or the database has no keys. */
  get mayWrite(): boolean {
    return this.needed === 0 ? !this.refusesPlaintext : this.isWaived || this.usable !== null;
  }

  get opaque(): boolean {
    return this.state !== null && hasFeature(this.state.featureLevel, "opaque-store");
  }

  wrapped(keyId: number): readonly WrappedKey[] {
    return this.state?.keys.get(keyId)?.wrappedKeys ?? [];
  }

  isRegistered(keyId: number): boolean {
    return this.epochs.has(keyId);
  }

  /** Manifests are signed from the bootstrap onwards, even before segments are sealed. */
  signing(): { keyId: number; sealed: boolean } {
    const keyId = this.state?.active("storage")?.id ?? 0;
    return { keyId, sealed: keyId !== 0 && this.state?.storageCutover !== 0 };
  }

  derive(keyId: number, salt: Uint8Array, node16: number, epoch: number): Buffer {
    const { group } = this;
    return this.keystore.derive({ use: "storage", keyId, salt, group, node16, epoch });
  }

  macKey(keyId: number, kind: string): Buffer {
    return this.keystore.macKey(keyId, kind);
  }
}
