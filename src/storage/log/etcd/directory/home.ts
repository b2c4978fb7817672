/**
 * Closes the log of a group from outside, before its slots or its data continue elsewhere. Hazard:
 * a group that is cut off from the directory looks dead there, but still acknowledges writes. Only
 * its home can tell whether it is running, and only a write to its home stops it.
 * @module
 */
import { StrongroomError } from "../../../../base/errors.ts";
import type { Clock, Scheduler } from "../../../../base/ports.ts";
import type { ClosingReason, GroupHome } from "../../cluster-directory.ts";
import type { EtcdChannel } from "../client/channel.ts";
import {
  type Comparison,
  type EtcdTransaction,
  type Operation,
  writtenAt,
} from "../client/requests.ts";
import type { TransactionResult } from "../client/responses.ts";
import { transactWithRetries } from "../client/retry.ts";
import { decodeValue } from "../format/entry-value.ts";
import { type GroupKeys, indexIn } from "../format/keys.ts";
import { decodeLiveness } from "../format/liveness.ts";
import { readParts } from "../format/parts.ts";
import { silenceFactor } from "../group/view.ts";

interface HomePorts {
  readonly clock: Clock;
  readonly scheduler: Scheduler;
}

const pollMs = 250;
/** More entries than can be in flight, so the log has no gap this far before its newest entry. */
const gapMax = 64;
const nothing = Buffer.alloc(0);

export class EtcdHome implements GroupHome {
  private readonly channel: EtcdChannel;
  private readonly keys: GroupKeys;
  private readonly ports: HomePorts;

  constructor(channel: EtcdChannel, keys: GroupKeys, ports: HomePorts) {
    this.channel = channel;
    this.keys = keys;
    this.ports = ports;
  }

  private readonly transact = (transaction: EtcdTransaction): Promise<TransactionResult> =>
    transactWithRetries(this.channel, this.ports, transaction);

  async inspect(): ReturnType<GroupHome["inspect"]> {
    const { keyring, moved, removed } = this.keys;
    const success = [keyring, moved, removed].map((key): Operation => ({ kind: "get", key }));
    const { ranges } = await this.transact({ success });
    const [document, hasMoved, isRemoved] = ranges.map(({ found }) => found.at(0));
    const closedFor = isRemoved ? "removal" : hasMoved ? "move" : null;
    return { document: document?.value ?? null, closedFor };
  }

  async close(document: Buffer, reason: ClosingReason): Promise<void> {
    const { keys } = this;
    const { clock, scheduler } = this.ports;
    const first = await this.transact({ success: [{ kind: "get", ...keys.livenessRecords }] });
    const leasesMs = first.ranges[0].found.map(({ value }) => decodeLiveness(value).validMs);
    const longestMs = leasesMs.reduce((one, other) => Math.max(one, other), 0);
    const endMs = clock.monotonicMs() + silenceFactor * longestMs;
    // A leader that is busy with a long request renews only its `held` key.
    const silent = [keys.livenessRecords, keys.synced].map(
      (range): Comparison => ({
        ...range,
        revision: "modified",
        is: "less",
        to: first.revision + 1,
      }),
    );
    // A group must not both move away and be removed.
    const [mark, other] =
      reason === "move" ? [keys.moved, keys.removed] : [keys.removed, keys.moved];
    const compare = [...silent, { key: keys.keyring, value: document }, writtenAt(other, 0)];
    const whileSilent = async (success: Operation[]): Promise<void> => {
      if (!(await this.transact({ compare, success })).succeeded)
        throw new StrongroomError("HOME_IN_USE");
    };
    while (clock.monotonicMs() < endMs) {
      await scheduler.delay(pollMs);
      await whileSilent([{ kind: "get", key: keys.leader, keysOnly: true }]);
    }
    await whileSilent([
      { kind: "put", key: keys.lost, value: Buffer.from("1") },
      { kind: "put", key: keys.leader, value: nothing },
      { kind: "put", key: mark, value: nothing },
    ]);
  }

  async lastEntry(): Promise<{ index: number; entry: Buffer } | null> {
    const { keys } = this;
    const get = async (operation: Operation) =>
      (await this.transact({ success: [operation] })).ranges[0];
    const oldest = await get({ kind: "get", ...keys.entries, limit: 1, keysOnly: true });
    const first = oldest.found.at(0);
    if (first === undefined) return null;
    const unreadable = new StrongroomError("HOME_MISMATCH", "its last log entry is unreadable");
    if (keys.isStray(first.key)) throw unreadable;
    let index = indexIn(first.key) + Math.max(0, oldest.count - gapMax);
    const end = await get({
      kind: "get",
      ...keys.entriesFrom(index),
      limit: gapMax,
      keysOnly: true,
    });
    // The entries after a gap were never acknowledged.
    while (end.found.some(({ key }) => key.equals(keys.entry(index + 1)))) index++;
    const last = (await get({ kind: "get", key: keys.entry(index) })).found.at(0);
    if (last === undefined) throw unreadable;
    const value = decodeValue(last.value);
    const entry = Buffer.isBuffer(value)
      ? value
      : await readParts(this.transact, keys, index, value);
    if (entry === null) throw unreadable;
    return { index, entry };
  }
}
