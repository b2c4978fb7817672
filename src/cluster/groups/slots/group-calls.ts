/**
 * Defines the requests that groups send each other during a slot migration, and `RemoteSide`, which
 * sends them to the leader of a group. That leader validates the types in any request whose
 * contents it writes to its log.
 * @module
 */

import { isStrongroomError, StrongroomError } from "../../../base/errors.ts";
import type { Scheduler } from "../../../base/ports.ts";
import { difference, formatSlots, parseSlots } from "../../../base/slots.ts";
import { waitUntil } from "../../../base/wait-until.ts";
import { definePeerCall, type PeerCall } from "../../../replica/peers/peer-call.ts";
import type { Peers } from "../../../replica/peers/peers.ts";
import { statusCall } from "../../../replica/status.ts";
import type { MovedKey } from "../../../state/commands/server/moved-keys.ts";
import {
  type OutgoingMigration,
  SlotState,
  type SlotTable,
} from "../../../state/keyspace/slots/state.ts";
import type { RowChange } from "../../../state/keyspace/stored-rows.ts";
import type { ClusterGroups } from "../../../storage/log/cluster-groups.ts";
import type { GroupSide } from "./group-side.ts";

/** What a node needs from its own group in order to answer requests about slot migrations. */
export interface LocalGroup {
  readonly own: GroupSide;
  /**
   * Starts migrating slots from this group to `target`.
   * @returns the migration's sequence number.
   */
  begin(target: number, slots: SlotTable, compares: boolean): Promise<number>;
  /** Returns one digest each for this group's users, functions and settings. */
  environment(): Promise<string[]>;
  /** True if a Redis or Valkey server is replicating from a node of this group. */
  hasRedisReplicas(): Promise<boolean>;
}

function requireValid(isValid: boolean): void {
  if (!isValid) throw new StrongroomError("FORMAT_RANGE", "a request from another group");
}

const isRowChange = ({ name, from, to }: RowChange): boolean =>
  [name, from, to].every((text) => typeof text === "string");

const isMovedKey = ({ key, expireAt, payload }: MovedKey): boolean =>
  Buffer.isBuffer(key) && typeof expireAt === "number" && Buffer.isBuffer(payload);

const reads = { idempotent: true };
/**
 * Requests that change a group's slot state are not retried automatically. They are compare-and-set
 * operations, so repeating one that has succeeded would report a conflict.
 */
const writes = { idempotent: false };

const stateCall = definePeerCall("slots.state", reads, async ({ own }: LocalGroup) => [
  ...(await own.state()).rows,
]);

const timeCall = definePeerCall("slots.time", reads, ({ own }: LocalGroup) => own.nowMs());

const environmentCall = definePeerCall("slots.environment", reads, (group: LocalGroup) =>
  group.environment(),
);

const redisReplicasCall = definePeerCall("slots.redis-replicas", reads, (group: LocalGroup) =>
  group.hasRedisReplicas(),
);

const roomCall = definePeerCall("slots.room", reads, ({ own }: LocalGroup, keyCount: number) =>
  own.requireRoom(keyCount),
);

interface BeginRequest {
  readonly target: number;
  readonly slots: string;
  /**
   * Whether the two groups must have the same users, functions and settings. It is false if the
   * operator has passed `--force`.
   */
  readonly compares: boolean;
}

const beginCall = definePeerCall(
  "slots.begin",
  writes,
  (group: LocalGroup, { target, slots, compares }: BeginRequest) => {
    requireValid(Number.isInteger(target) && typeof slots === "string");
    requireValid(typeof compares === "boolean");
    return group.begin(target, parseSlots(slots), compares);
  },
);

const changeCall = definePeerCall(
  "slots.change",
  writes,
  ({ own }: LocalGroup, changes: readonly RowChange[]) => {
    requireValid(changes.every(isRowChange));
    return own.change(changes);
  },
);

const writeCall = definePeerCall(
  "slots.write",
  writes,
  ({ own }: LocalGroup, { row, keys }: { row: RowChange; keys: readonly MovedKey[] }) => {
    requireValid(isRowChange(row) && keys.every(isMovedKey));
    return own.write(row, keys);
  },
);

export const slotCalls = [
  stateCall,
  timeCall,
  environmentCall,
  redisReplicasCall,
  roomCall,
  beginCall,
  changeCall,
  writeCall,
];

/** Sends calls to the leader of any group. */
export interface GroupCalls {
  /** The number of this node's group. */
  readonly own: number;
  /** @throws SLOTS_GROUP_UNKNOWN, and the errors of `Peers.atGroup`. */
  call<Request, Result>(
    group: number,
    call: PeerCall<LocalGroup, Request, Result>,
    request: Request,
  ): Promise<Result>;
  /** True if the group encrypts both its log and its store. @throws like `Peers.atGroup`. */
  isEncrypted(group: number): Promise<boolean>;
  /**
   * Resolves when this node sees in etcd that the target group owns the migrated slots, or when the
   * signal is aborted.
   */
  isKnown(migration: OutgoingMigration, signal: AbortSignal): Promise<void>;
}

const ownerPollMs = 5;

export function groupCallsOf(
  peers: Peers,
  groups: ClusterGroups,
  scheduler: Scheduler,
): GroupCalls {
  const find = (group: number) => groups.all.find((one) => one.group === group);
  return {
    own: groups.own,
    async call(group, call, request) {
      const isHere = peers.leads(group);
      if (!isHere && find(group) === undefined)
        throw new StrongroomError("SLOTS_GROUP_UNKNOWN", `group ${group}`);
      try {
        // Fail at once if the called group has no leader, because the slot migration may have
        // paused this node's clients, which would have to wait too.
        return await peers.atGroup(group, call, request, { waitMs: 0 });
      } catch (error) {
        // The called group may have a new leader, so reload the groups from etcd for the next
        // attempt.
        if (isStrongroomError(error, "CLUSTER_NO_LEADER")) void groups.refresh();
        else if (!isHere) await groups.refresh();
        throw error;
      }
    },
    isEncrypted: async (group) => (await peers.atGroup(group, statusCall, null)).encryption,
    async isKnown({ target, slots }, signal) {
      await waitUntil({ scheduler }, { pollMs: ownerPollMs, signal }, async () => {
        const found = find(target);
        if (found !== undefined && !difference(slots, found.slots).includes(1)) return true;
        await groups.refresh();
        return false;
      });
    },
  };
}

/** A handle for any group, whose calls go to that group's leader. */
export class RemoteSide implements GroupSide {
  private readonly groups: GroupCalls;
  private readonly group: number;

  constructor(groups: GroupCalls, group: number) {
    this.groups = groups;
    this.group = group;
  }

  async state(): Promise<SlotState> {
    return new SlotState(new Map(await this.groups.call(this.group, stateCall, null)));
  }

  nowMs(): Promise<number> {
    return this.groups.call(this.group, timeCall, null);
  }

  environment(): Promise<string[]> {
    return this.groups.call(this.group, environmentCall, null);
  }

  hasRedisReplicas(): Promise<boolean> {
    return this.groups.call(this.group, redisReplicasCall, null);
  }

  requireRoom(keyCount: number): Promise<void> {
    return this.groups.call(this.group, roomCall, keyCount);
  }

  begin(target: number, slots: SlotTable, compares = false): Promise<number> {
    return this.groups.call(this.group, beginCall, { target, slots: formatSlots(slots), compares });
  }

  change(changes: readonly RowChange[]): Promise<boolean> {
    return this.groups.call(this.group, changeCall, changes);
  }

  write(row: RowChange, keys: readonly MovedKey[]): Promise<boolean> {
    return this.groups.call(this.group, writeCall, { row, keys });
  }
}
