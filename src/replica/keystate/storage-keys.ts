/**
 * Gives the store its keys: the active storage key, and subkeys and MAC keys of every key that the
 * node holds. New segments use the epoch of this incarnation, whose registration is durable before
 * them.
 * @module
 */
import { StrongroomError } from "../../base/errors.ts";
import type { ControlState } from "../../control/state.ts";
import type { Keystore } from "../../crypto/keystore.ts";
import type { StorageKeys } from "../../storage/store/store.ts";

export class StorageKeyProvider implements StorageKeys {
  /** Null while the store is being opened, during which nothing is written. */
  state: ControlState | null = null;
  private readonly keystore: Keystore;
  private readonly group: number;
  private readonly node16: number;
  private readonly bornEncrypted: boolean;
  /** The epoch of this incarnation under each storage key. */
  private readonly epochs = new Map<number, number>();

  /**
   * @param bornEncrypted - True if the store has never held plaintext, not even before the first
   *   entry.
   */
  constructor(keystore: Keystore, group: number, node16: number, bornEncrypted: boolean) {
    this.keystore = keystore;
    this.group = group;
    this.node16 = node16;
    this.bornEncrypted = bornEncrypted;
  }

  /** Records this incarnation's epoch under a key, once the registration was applied. */
  registered(keyId: number, epoch: number): void {
    this.epochs.set(keyId, epoch);
  }

  /**
   * The key for new segments. After a rotation by another node, the previous key is used until this
   * node is registered under the new one.
   * @throws CRYPTO_KEY_UNKNOWN if this node is not registered yet.
   */
  active(): { keyId: number; node16: number; epoch: number } {
    const { node16 } = this;
    if (this.needed === 0 && !this.bornEncrypted) return { keyId: 0, node16, epoch: 1 };
    const keyId = this.usable;
    const epoch = keyId === null ? undefined : this.epochs.get(keyId);
    if (keyId === null || epoch === undefined)
      throw new StrongroomError("CRYPTO_KEY_UNKNOWN", "this node is not registered yet");
    return { keyId, node16, epoch };
  }

  /** The key under which this node should be registered, or 0 while the store is unencrypted. */
  get needed(): number {
    const key = this.state?.active("storage") ?? null;
    return key === null || this.state?.storageCutover === 0 ? 0 : key.id;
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

  /** False until this node may write encrypted segments, if encryption is required. */
  get mayWrite(): boolean {
    return this.needed === 0 ? !this.bornEncrypted : this.usable !== null;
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
