/**
 * One replication stream: it appends a transaction to the backlog after each log entry. A stream
 * has no gaps, so after any failure it ends, and replicas need a full resynchronization.
 * @module
 */
import { readAt } from "../backup/read/rdb.ts";
import type { StrongroomError } from "../base/errors.ts";
import { nameTag, workKind } from "../replica/api/activity.ts";
import { RecordLoader } from "../replica/records/record-loader.ts";
import type { Replica } from "../replica/replica.ts";
import { encodeRequest } from "../resp/requests.ts";
import { Backlog } from "./backlog.ts";
import { ChangeCollector } from "./changes.ts";
import { CommandWriter } from "./command-writer.ts";
import { type Feature, failureOf, interrupted } from "./errors.ts";

const ping = encodeRequest("PING");
const getAck = encodeRequest("REPLCONF", "GETACK", "*");

interface RecordingEvents {
  /** The limit on the size of one transaction. */
  bytesMax(): number;
  appended(): void;
  failed(error: StrongroomError): void;
}

export class Recording {
  /** The replication id. */
  readonly id: string;
  readonly backlog = new Backlog();
  /** The slots that the group owned when the recording began, or null for all. */
  readonly slots: Uint8Array | null;
  /** The offset after the last transaction. Only heartbeats follow it. */
  dataEnd = 0;
  /** For each feature, the offset after the last transaction that requires it. */
  readonly featureEnds = new Map<Feature, number>();
  private readonly replica: Replica;
  private readonly events: RecordingEvents;
  private readonly out: CommandWriter;
  private readonly changes: ChangeCollector;
  private readonly unwatch: () => void;
  /** The log index and offset of each transaction. Null unless `offsetAfter` is running. */
  private marks: { readonly index: number; readonly offset: number }[] | null = null;
  private askedEnd = 0;
  private pingedMs: number;

  /** Must be called between entries. */
  constructor(replica: Replica, events: RecordingEvents) {
    const { node, databases, engine, store, keys } = replica;
    this.replica = replica;
    this.events = events;
    this.id = node.random.public(20).toString("hex");
    this.slots = engine.slots.table?.slice() ?? null;
    this.out = new CommandWriter(node.random.public(16).toString("hex"));
    this.changes = new ChangeCollector(databases, this.slots, this.out);
    this.unwatch = replica.afterEntry(() =>
      node.activity.run(workKind.job, nameTag("redis-replicas"), () => this.appendChanges()),
    );
    this.pingedMs = node.clock.monotonicMs();
    const loader = new RecordLoader(store, keys, node.alarm);
    store.compactor.watchExpired((physical, at) => this.noteDiscarded(loader, physical, at));
  }

  stop(): void {
    this.unwatch();
    this.changes.stop();
    this.replica.store.compactor.watchExpired(null);
  }

  private noteDiscarded(loader: RecordLoader, physical: Uint8Array, at: number): void {
    try {
      const root = loader.loadPhysical(physical, at);
      if (root === null) return;
      const { keyspace, buffer, keyStart, valueStart } = root;
      this.changes.noteDiscarded(keyspace, buffer.subarray(keyStart, valueStart));
    } catch {
      // The loader has reported the corruption. The replica already hides the expired key.
    }
  }

  private appendChanges(): void {
    const { replica, changes, out, backlog } = this;
    const { machine, state } = replica;
    if (changes.isEmpty || machine.midEntry) return;
    try {
      if (!state.isRunning) throw interrupted("the node has halted or is stopping");
      out.bytesMax = this.events.bytesMax();
      readAt(replica, machine.timeMs, () => changes.write());
    } catch (error) {
      this.events.failed(failureOf(error));
      return;
    }
    this.marks?.push({ index: machine.appliedIndex, offset: backlog.end });
    this.dataEnd = backlog.end + out.length;
    for (const feature of out.features) this.featureEnds.set(feature, this.dataEnd);
    this.append(out.take());
  }

  private append(bytes: Buffer): void {
    this.backlog.append(bytes);
    this.events.appended();
  }

  /**
   * Runs `capture`, which preserves the state after a log entry. Calls must not overlap.
   * @param capture - Returns the index of that entry, which must not precede the last applied one.
   * @returns the offset of the first change after that entry.
   */
  async offsetAfter(capture: () => Promise<number>): Promise<number> {
    this.appendChanges();
    const marks: Recording["marks"] = [];
    this.marks = marks;
    try {
      const index = await capture();
      this.appendChanges();
      return marks.find((mark) => mark.index > index)?.offset ?? this.backlog.end;
    } finally {
      this.marks = null;
    }
  }

  /** Call a few times per second. @param pingPeriodMs - Null while there are no replicas. */
  tick(nowMs: number, pingPeriodMs: number | null): void {
    this.appendChanges();
    if (pingPeriodMs === null) return;
    // Otherwise a replica acknowledges only once per second, which would prolong a cutover.
    if (this.askedEnd < this.dataEnd) {
      this.askedEnd = this.dataEnd;
      this.append(getAck);
    }
    if (nowMs - this.pingedMs < pingPeriodMs) return;
    this.pingedMs = nowMs;
    this.append(ping);
  }
}
