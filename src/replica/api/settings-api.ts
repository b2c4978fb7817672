/**
 * The settings that front ends read and change through the engine: the node's own parameters, and
 * the parameters, hash slots and identity that all replicas of a group share.
 * @module
 */

import type { RowChange } from "../../state/keyspace/stored-rows.ts";

/** Node-local CONFIG parameters, keyed by their Redis names, such as "maxmemory". */
export interface EngineSettings {
  readonly names: readonly string[];
  get(name: string): string | null;
  /** @returns null if the value was accepted, otherwise the reason, in Redis's wording. */
  set(name: string, value: string): string | null;
}

/** CONFIG parameters whose values all replicas share, because they affect the data. */
export interface SharedSettings {
  readonly names: readonly string[];
  get(name: string): string;
  /**
   * Changes the values that differ. Resolves when the change is durable and applied.
   * @throws CommandError if the node does not accept writes.
   */
  set(changes: ReadonlyMap<string, string>): Promise<void>;
}

/**
 * The hash slots of a group, which all replicas share. Each row is a named string. The row `owned`
 * lists the slots that the group owns, in the format of `base/slots.ts`.
 */
export interface SlotOwnership {
  /**
   * One byte per slot, which is 1 if clients may use the slot. Null if the cluster has only this
   * group, so that clients need not know about slots. On the leader it is exact, provided that it
   * is checked in the same tick in which a command is submitted. On other nodes it may be stale.
   */
  readonly table: Uint8Array | null;
  /** The slots of `table` as text. */
  readonly text: string;
  readonly rows: ReadonlyMap<string, string>;
  /**
   * Changes rows atomically. Slots that the group loses are closed immediately, so that no write to
   * them follows the change in the log. If the change fails, they are reopened.
   * @returns false if nothing changed because a row did not have the expected value.
   * @throws CommandError if the node does not accept writes.
   */
  change(changes: readonly RowChange[]): Promise<boolean>;
}

/** How the nodes of a group present themselves to clients. A single node ignores it. */
export interface Identity {
  /** True for a Redis Cluster, and false for one standalone server. */
  readonly isClusterEnabled: boolean;
  /** @throws CommandError if the group cannot be standalone, or does not accept writes. */
  set(isClusterEnabled: boolean): Promise<void>;
}

/**
 * The replicated state from which any node answers its clients. It comes from the last replica that
 * has caught up with the log, so it may lag, but is never a default.
 */
export interface KnownState {
  readonly slots: Pick<SlotOwnership, "table" | "text">;
  readonly identity: Pick<Identity, "isClusterEnabled">;
  readonly databaseCount: number;
  readonly sharedSettings: Pick<SharedSettings, "get">;
}
