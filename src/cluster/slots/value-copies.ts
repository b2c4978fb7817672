/**
 * Reads values into a migration's queue. A small value becomes a DUMP payload. A large one becomes
 * a series of edits, so that it blocks neither group and needs little memory.
 *
 * Hazard: if a large collection expired on the target, later edits would recreate it incompletely,
 * so its expiry is set only after its last edit.
 * @module
 */
import { payloadOf } from "../../state/commands/rdb/dumping.ts";
import type { Database, ValueType } from "../../state/keyspace/api.ts";
import type { Databases } from "../../state/keyspace/databases.ts";
import {
  CollectionCopy,
  openPaged,
  type PagedCollection,
} from "../../state/keyspace/slots/collection-copy.ts";
import { encodeEdits } from "../../state/keyspace/slots/edits.ts";
import type { CopyQueue } from "./copy-queue.ts";

/** The size limits for a collection that is copied in one piece. */
const wholeElementsMax = 1000;
const wholeBytesMax = 256 << 10;
/**
 * If the queue exceeds this size, the copy of a changing collection is abandoned and restarted
 * later.
 */
const queuedBytesMax = 128 << 20;

const nothing = Buffer.alloc(0);

interface LargeKey {
  readonly key: Buffer;
  readonly type: ValueType;
  readonly copy: CollectionCopy;
  expireAt: number;
}

/** The chunks of a document are copied like those of a string. See `applyEdits`. */
const isText = (type: ValueType): boolean => type === "string" || type === "json";

const isLarge = ({ collection }: PagedCollection): boolean =>
  collection.tree.count > wholeElementsMax || collection.contentBytes > wholeBytesMax;

export class ValueCopies {
  /** The earliest expiry of all keys and fields that were read, in ms since 1970. */
  firstExpiryMs = Number.POSITIVE_INFINITY;
  private readonly databases: Databases;
  private readonly queue: CopyQueue;
  /** Keyed by name, encoded as one character per byte. */
  private readonly large = new Map<string, LargeKey>();
  private readonly unfinished = new Set<LargeKey>();

  constructor(databases: Databases, queue: CopyQueue) {
    this.databases = databases;
    this.queue = queue;
  }

  /** Number of elements that `copyMore` has yet to read. */
  get remaining(): number {
    let count = 0;
    for (const { copy } of this.unfinished) count += copy.remaining;
    return count;
  }

  /** Deletes the key on the target. */
  delete(key: Buffer): void {
    this.queue.push({ key, expireAt: 0, payload: nothing });
  }

  /** Reads a key for the first time, or after a change. @throws STORE_RECORD_DAMAGED. */
  read(db: Database, key: Buffer): void {
    const type = db.typeOf(key);
    const expireAt = Math.max(0, db.expireAt(key));
    for (const time of [expireAt, type === "hash" ? db.hash(key).firstExpireAt : 0])
      if (time > 0) this.firstExpiryMs = Math.min(this.firstExpiryMs, time);
    const paged = this.open(db, key);
    const known = this.large.get(key.toString("latin1"));
    if (paged !== null && known?.copy.follows(paged)) {
      known.expireAt = expireAt;
      return;
    }
    if (known !== undefined) this.forget(known);
    if (type !== null && paged !== null && (isText(type) || isLarge(paged)))
      this.begin(key, type, paged, expireAt);
    else this.queue.push({ key, expireAt, payload: payloadOf(db, key, type) ?? nothing });
  }

  private open({ number, nowMs }: Database, key: Buffer): PagedCollection | null {
    const { resident, ids } = this.databases;
    return openPaged(resident, ids[number], key, nowMs);
  }

  private begin(key: Buffer, type: ValueType, paged: PagedCollection, expireAt: number): void {
    const { queue, databases } = this;
    this.delete(key);
    const copiedType = isText(type) ? "string" : type;
    const copy = new CollectionCopy(databases.resident, paged, copiedType, (edit) => {
      if (queue.bytes > queuedBytesMax) copy.stop();
      else queue.push({ key, type: copiedType, edit });
    });
    const large = { key, type, copy, expireAt };
    this.large.set(key.toString("latin1"), large);
    this.unfinished.add(large);
  }

  /** Continues copying a large collection. @returns false if all copies are complete. */
  copyMore(db: Database): boolean {
    const [large] = this.unfinished;
    if (large === undefined) return false;
    const { key, copy } = large;
    const paged = this.open(db, key);
    if (paged !== null && copy.follows(paged)) copy.copyMore(paged, () => this.queue.hasRoom);
    else this.read(db, key);
    if (copy.remaining === 0) this.unfinished.delete(large);
    return true;
  }

  /** Finishes copying large collections, and queues their expiries and final types. */
  end(): void {
    for (const large of this.large.values()) {
      this.complete(large);
      this.forget(large);
    }
  }

  private complete({ key, type, expireAt }: LargeKey): void {
    if (expireAt === 0 && type !== "json") return;
    this.queue.push({ key, expireAt, payload: encodeEdits({ type, edits: [] }) });
  }

  private forget(large: LargeKey): void {
    large.copy.stop();
    this.large.delete(large.key.toString("latin1"));
    this.unfinished.delete(large);
  }
}
