/**
 * Computes a digest of a node's data as of a chosen, future log entry, while the node continues to
 * apply entries. The node hashes all Redis keys in short steps, tracks the keys that change in the
 * meantime, and hashes those again right after it has applied the chosen entry. Hazard: the nodes'
 * clocks differ, so whether a key has expired is judged by the timestamp in the log, not by the
 * local clock. See docs/design/replication.md#health.
 *
 * The computation needs memory for each Redis key, so a large database is hashed one range of keys
 * at a time.
 * @module
 */
import { StrongroomError } from "../../base/errors.ts";
import type { DigestReport, KeyRange } from "../../replica/api/doctor-api.ts";
import type { Replica } from "../../replica/replica.ts";
import { RespWriter } from "../../resp/writer.ts";
import { Args } from "../../state/commands/args.ts";
import { look } from "../../state/commands/look.ts";
import { Catalog } from "../../state/commands/queues/catalog.ts";
import { Queue, treeKey, treePrefix } from "../../state/commands/queues/queue.ts";
import { scriptKeys } from "../../state/commands/scripting/stored-scripts.ts";
import type { Database } from "../../state/keyspace/api.ts";
import { internalKeyspace } from "../../state/keyspace/internal-database.ts";
import type { ChangeObserver } from "../../state/keyspace/resident/ports.ts";
import { keyDigest } from "../../state/machine/key-state.ts";
import { KeyHashes } from "./key-hashes.ts";

/** The node alternates between hashing keys for this long and serving clients for this long. */
const stepMs = 5;
const stepPagesMax = 50;
const pageKeys = 50;
/**
 * Keys that clients change during the scan must be hashed again. The node catches up whenever more
 * than this many are waiting, because clients are blocked while it hashes the final ones.
 */
const changedKeysKept = 2000;
/**
 * If more changed keys than this are waiting to be hashed again, the comparison fails, because
 * clients are changing keys faster than the node can hash them.
 */
const changedKeysMax = 1_000_000;
/** The number of Redis keys that are compared at a time. Their hashes take 8 MB. */
export const rangeKeys = 250_000;
/**
 * SQS queues are hashed as if they were keys in a database with this number, which no real database
 * has.
 */
const queuesPlace = 255;
/** A node abandons the computation of a digest if nobody has asked for the result for this long. */
const idleMsMax = 15_000;

/** The number of keys in all databases. */
export function keyCountOf({ databases: { databaseCount, directory } }: Replica): number {
  let count = 0;
  for (let n = 0; n < databaseCount; n++) count += directory.count(n);
  return count;
}

export class RunningDigest implements ChangeObserver {
  /** True once the computation has stopped. A later request needs a new object. */
  hasEnded = false;
  readonly range: KeyRange;
  private readonly replica: Replica;
  /**
   * The range of Redis keys to hash, as SCAN cursors from `from` up to but excluding `to`. A cursor
   * is the first 32 bits of the hash of a key's name.
   */
  private readonly from: number;
  private readonly to: number;
  private readonly physical = Buffer.alloc(16);
  private hashes: KeyHashes | null = null;
  /** The scan position. The scan is complete once `database` equals the number of databases. */
  private next = { database: 0, cursor: 0n };
  /**
   * The name of the last SQS queue that was hashed, or null once all queues are done. Queues are
   * hashed before the Redis keys.
   */
  private lastQueue: string | null = "";
  private scanned = 0;
  /**
   * The keys that have changed and must be hashed again. Each element is the database number as one
   * character, followed by the key's name in Latin-1.
   */
  private readonly changedKeys = new Set<string>();
  /**
   * The requested digests by log index. A digest is null until the node has applied that log entry.
   */
  private readonly results = new Map<number, DigestReport["result"]>();
  /**
   * The error that has made the hashing fail. Every later request gets the same error instead of
   * restarting the hashing, so that the comparison of the other nodes can finish without this one.
   */
  private failure: Error | null = null;
  private askedMs: number;

  /** @throws CLUSTER_NOT_COMPARED if the range has too many keys. */
  constructor(replica: Replica, range: KeyRange) {
    if (keyCountOf(replica) > 4 * rangeKeys * range.count) {
      const remedy = "run the command at a node that is serving and has the newest version";
      throw new StrongroomError("CLUSTER_NOT_COMPARED", `too many keys at once: ${remedy}`);
    }
    this.replica = replica;
    this.range = range;
    this.from = Math.floor((2 ** 32 * range.number) / range.count);
    this.to = Math.floor((2 ** 32 * (range.number + 1)) / range.count);
    this.allChanged();
    this.askedMs = replica.node.clock.monotonicMs();
    void this.run();
  }

  /**
   * Requests a digest, and returns the progress and, once it is available, the digest itself.
   * @param index - The log entry after which to compute the digest, or 0 to ask only for the
   *   progress.
   * @throws the error that stopped the computation, such as STORE_RECORD_DAMAGED.
   */
  report(index: number): DigestReport {
    const { node, machine } = this.replica;
    this.askedMs = node.clock.monotonicMs();
    if (this.failure !== null) throw this.failure;
    const { appliedIndex } = machine;
    if (index >= appliedIndex && !this.results.has(index)) this.results.set(index, null);
    this.finish();
    const result = this.results.get(index) ?? null;
    const isReady = this.isScanned && this.changedKeys.size <= 2 * changedKeysKept;
    const keys = keyCountOf(this.replica);
    return { appliedIndex, scanned: this.scanned, keys, isReady, result };
  }

  /** Ends the computation, and frees its memory. */
  stop(): void {
    this.askedMs = Number.NEGATIVE_INFINITY;
  }

  changed(keyspace: number, buffer: Buffer, start: number, end: number): void {
    const isQueue = keyspace === internalKeyspace && isTreeKey(buffer.subarray(start, end));
    const database = isQueue ? queuesPlace : this.replica.databases.ids.indexOf(keyspace);
    if (database < 0 || this.failure !== null) return;
    if (!(isQueue ? this.isFirst : this.isInRange(keyspace, buffer, start, end))) return;
    this.changedKeys.add(String.fromCharCode(database) + buffer.toString("latin1", start, end));
  }

  allChanged(): void {
    this.hashes = null;
    this.next = { database: 0, cursor: BigInt(this.from) };
    this.lastQueue = this.isFirst ? "" : null;
    this.scanned = 0;
    this.changedKeys.clear();
  }

  private get isScanned(): boolean {
    return this.next.database === this.replica.databases.databaseCount;
  }

  /**
   * True for the first range of Redis keys, whose digest also covers the SQS queues and Lua
   * scripts.
   */
  private get isFirst(): boolean {
    return this.range.number === 0;
  }

  private isInRange(keyspace: number, buffer: Buffer, start: number, end: number): boolean {
    if (this.range.count === 1) return true;
    this.replica.keys.root(keyspace, buffer, start, end, this.physical, 0);
    const place = this.physical.readUInt32BE(0);
    return place >= this.from && place < this.to;
  }

  private get table(): KeyHashes {
    this.hashes ??= new KeyHashes(keyCountOf(this.replica) / this.range.count);
    return this.hashes;
  }

  private async run(): Promise<void> {
    const { replica } = this;
    const { clock, scheduler, observers } = replica.node;
    const { changeObservers } = replica.databases.resident;
    changeObservers.add(this);
    const unwatch = replica.afterEntry(() => this.finish());
    const detach = observers.attach({ slotsChanged: () => this.allChanged() });
    while (replica.state.isServing && clock.monotonicMs() - this.askedMs < idleMsMax) {
      if (this.failure === null) this.guarded(() => this.step());
      await scheduler.delay(stepMs);
    }
    this.hasEnded = true;
    this.allChanged();
    changeObservers.delete(this);
    unwatch();
    detach();
  }

  /**
   * Runs `work` and stores any error, because a failure to compute a digest must not halt the node.
   */
  private guarded(work: () => void): void {
    try {
      work();
    } catch (error) {
      this.failure ??= error as Error;
    }
  }

  private step(): void {
    const { node, machine, proposer, state } = this.replica;
    const endMs = node.clock.monotonicMs() + stepMs;
    if (this.changedKeys.size > changedKeysMax)
      throw new StrongroomError("CLUSTER_NOT_COMPARED", "keys are changing too fast");
    for (let page = 0; page < stepPagesMax && node.clock.monotonicMs() < endMs; page++) {
      if (this.changedKeys.size > changedKeysKept) this.hashChanged();
      else if (this.isScanned) break;
      if (this.lastQueue !== null) this.scanQueues(this.lastQueue);
      else if (!this.isScanned) this.scanPage();
    }
    // The digest is due at a future log entry, which an idle database would never reach. The leader
    // therefore appends empty entries until the log gets there.
    const isAwaited = [...this.results.keys()].some((index) => index > machine.appliedIndex);
    if (isAwaited && state.notLeader === null && proposer.writes === 0) proposer.expire(0, []);
  }

  /**
   * Runs `work` with the clock set to the timestamp of the last applied log entry, so that all
   * nodes agree on which keys have expired.
   */
  private read(work: () => void): void {
    const { engine, databases, machine } = this.replica;
    const spec = look(() => databases.execution.inspect(machine.timeMs, work));
    engine.read(spec, 0, noArgs, noReply);
  }

  private hash(db: Database, key: Buffer): void {
    const { primitives } = this.replica.node;
    const sha256 = (data: Uint8Array): Buffer => primitives.sha256(data);
    const name = sha256(Buffer.concat([Buffer.of(db.number), key]));
    if (db.typeOf(key) === null) this.table.set(name, null, 0);
    else this.table.set(name, keyDigest(db, key, sha256), db.expireAt(key));
  }

  /**
   * An SQS queue may be far larger than memory, so this hashes only its settings, its message
   * counts, its oldest messages, and when it last changed.
   */
  private hashQueue(key: Buffer): void {
    const { node, databases } = this.replica;
    const queue = new Queue(databases.internal, key.toString("latin1", treePrefix.length));
    const modified = Buffer.from(JSON.stringify(databases.internal.modified(key)));
    const name = node.primitives.sha256(Buffer.concat([Buffer.of(queuesPlace), key]));
    const digest = node.primitives.sha256(Buffer.concat([name, modified, queue.summary]));
    this.table.set(name, queue.exists ? digest : null, 0);
  }

  private scanQueues(after: string): void {
    this.read(() => {
      const page = new Catalog(this.replica.databases.internal).list(after, pageKeys);
      for (const { name } of page) this.hashQueue(treeKey(name));
      this.lastQueue = page.at(-1)?.name ?? null;
    });
  }

  private scanPage(): void {
    const { databases } = this.replica;
    const { database, cursor } = this.next;
    this.read(() => {
      const page = databases.directory.scan(database, cursor, pageKeys, true);
      const keyspace = databases.ids[database];
      const keys = page.keys.filter((key) => this.isInRange(keyspace, key, 0, key.length));
      for (const key of keys) this.hash(databases.database(database), key);
      this.scanned += keys.length;
      const isOver = page.cursor === 0n || page.cursor >= this.to;
      this.next = isOver
        ? { database: database + 1, cursor: BigInt(this.from) }
        : { database, cursor: page.cursor };
    });
  }

  private hashChanged(): void {
    const { databases } = this.replica;
    this.read(() => {
      let left = 4 * pageKeys;
      for (const text of this.changedKeys) {
        if (left-- === 0) return;
        this.changedKeys.delete(text);
        const place = text.charCodeAt(0);
        const key = Buffer.from(text.slice(1), "latin1");
        if (place === queuesPlace) this.hashQueue(key);
        else this.hash(databases.database(place), key);
      }
    });
  }

  /**
   * Computes the final digest if one was requested for the log entry that the node has just
   * applied.
   */
  private finish(): void {
    const { machine, databases } = this.replica;
    const { appliedIndex, midEntry, timeMs } = machine;
    if (this.results.get(appliedIndex) !== null || midEntry || !this.isScanned) return;
    this.guarded(() => {
      while (this.changedKeys.size > 0) this.hashChanged();
      this.read(() => {
        for (const name of this.isFirst ? scriptKeys : []) this.hash(databases.internal, name);
      });
      this.results.set(appliedIndex, this.table.sum(timeMs));
    });
  }
}

const isTreeKey = (key: Buffer): boolean =>
  key.toString("latin1", 0, treePrefix.length) === treePrefix;

const noArgs = new Args();
const noReply = new RespWriter();
