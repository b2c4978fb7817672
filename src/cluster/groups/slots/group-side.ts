/**
 * The operations that a slot migration performs on each of its two groups. The source group's
 * leader drives the migration, so it runs them locally for the source group, and over the network
 * for the target group.
 * @module
 */
import { StrongroomError } from "../../../base/errors.ts";
import { call, errorIn, readInternalLocally } from "../../../replica/api/call.ts";
import type { Replica } from "../../../replica/replica.ts";
import type { CommandSpec } from "../../../state/commands/command.ts";
import { rowsChanged } from "../../../state/commands/server/change-rows.ts";
import type { MovedKey } from "../../../state/commands/server/moved-keys.ts";
import { movedKeys, movedKeysArgs } from "../../../state/commands/server/moved-keys.ts";
import { CommandError } from "../../../state/keyspace/errors.ts";
import { SlotState } from "../../../state/keyspace/slots/state.ts";
import type { RowChange } from "../../../state/keyspace/stored-rows.ts";

/** Each call can throw NODE_NOT_LEADER, CLUSTER_NO_LEADER or PEER_UNREACHABLE. */
export interface GroupSide {
  state(): Promise<SlotState>;
  /**
   * Changes the group's record of its slots and migrations in one atomic compare-and-set. That
   * record is replicated, and consists of named rows of text.
   * @returns false, without changing anything, if a row did not have the expected value.
   */
  change(changes: readonly RowChange[]): Promise<boolean>;
  /** The group's current time, by which its keys expire, in ms since 1970. It never decreases. */
  nowMs(): Promise<number>;
  /**
   * Like `change`, but also writes migrated Redis keys in the same log entry.
   * @throws SLOTS_TARGET_FULL if they do not fit `maxmemory` or `search-bytes-max`. They may have
   *   been written, so the migration must be rolled back.
   */
  write(row: RowChange, keys: readonly MovedKey[]): Promise<boolean>;
  /**
   * @throws SLOTS_TARGET_FULL if the group's in-memory index of Redis keys has no room for this
   *   many more keys.
   */
  requireRoom(keyCount: number): Promise<void>;
}

export class OwnSide implements GroupSide {
  private readonly replica: Replica;

  constructor(replica: Replica) {
    this.replica = replica;
  }

  /** @throws NODE_NOT_LEADER, NODE_STOPPING, or the reason for a halt. */
  requireLeader(): void {
    this.replica.state.requireLeader();
  }

  async state(): Promise<SlotState> {
    this.requireLeader();
    const { slots } = this.replica.engine;
    // Make sure that the group's log records which slots the group owns, because a group without
    // that record would appear to own all slots.
    await slots.claim();
    return new SlotState(slots.rows);
  }

  async change(changes: readonly RowChange[]): Promise<boolean> {
    this.requireLeader();
    const { engine, node, cluster } = this.replica;
    try {
      return await engine.slots.change(changes);
    } catch (error) {
      if (!(error instanceof CommandError)) throw error;
      throw new StrongroomError("SLOTS_MOVE_FAILED", error.message);
    } finally {
      // Publish this group's slots in etcd at once, so that the nodes of other groups redirect
      // their clients to the right owner.
      const incarnation = cluster?.self.incarnation ?? "";
      node.cluster?.groups?.publish(
        engine.slots.text,
        incarnation,
        !engine.identity.isClusterEnabled,
      );
    }
  }

  async nowMs(): Promise<number> {
    this.requireLeader();
    return readInternalLocally(this.replica.engine, (db) => db.nowMs);
  }

  /**
   * Writes migrated keys to this group. Like a client's write, it waits while too much data has yet
   * to be flushed from memory to disk.
   */
  async write(row: RowChange, keys: readonly MovedKey[]): Promise<boolean> {
    const { replica } = this;
    const bytes = keys.reduce((sum, { payload }) => sum + payload.length, 0);
    const check = (): void => {
      this.requireLeader();
      const { writeRefusal, memory } = replica;
      const refusal = writeRefusal ?? (memory.refusesKeys ? memory.index.error() : null);
      if (bytes === 0) return;
      if (refusal !== null) throw refusal;
      this.requireBytes(bytes);
    };
    const late = (): Error => new StrongroomError("PEER_UNREACHABLE", "the log does not respond");
    const args = movedKeysArgs(row, keys);
    // This write must proceed even while this group has paused its clients for a migration of its
    // own. Otherwise, two groups that migrate slots to each other could deadlock.
    const options = { check, late, ignoresHolds: true };
    const refusal = errorIn(await call(replica.engine, movedKeys as CommandSpec, 0, args, options));
    if (refusal === null) {
      // The values can take much more space than their payloads.
      if (bytes > 0) this.requireBytes(0);
      return true;
    }
    if (refusal === rowsChanged) return false;
    // If the write failed because the leader has changed, throw an error after which the source
    // group sends the keys again.
    this.requireLeader();
    if (refusal.includes("[SEARCH_MEMORY_FULL]"))
      throw new StrongroomError("SLOTS_TARGET_FULL", "its search indexes reach search-bytes-max");
    throw new StrongroomError("SLOTS_MOVE_FAILED", refusal);
  }

  private requireBytes(bytes: number): void {
    this.requireLeader();
    if (!this.replica.memory.hasRoomFor(bytes))
      throw new StrongroomError("SLOTS_TARGET_FULL", "its data would exceed maxmemory");
  }

  async requireRoom(keyCount: number): Promise<void> {
    const { memory, flusher } = this.replica;
    // Eviction can free the records of the group's own keys, but not those of the arriving ones.
    const room = (): number =>
      Math.max(0, memory.index.recordsMax - (memory.evicts ? 0 : memory.index.records));
    this.requireLeader();
    if (keyCount <= room()) return;
    // Deleted keys take up room in the in-memory key index until their deletion is flushed to disk,
    // so flush and check again.
    await flusher.flush();
    memory.index.update();
    if (keyCount <= room()) return;
    const detail = `they have at least ${keyCount} keys, and its key index has room for ${room()}`;
    throw new StrongroomError("SLOTS_TARGET_FULL", detail);
  }
}
