/**
 * Assigns an id to each key that an index knows, and holds the data that belongs to a document as a
 * whole. A key keeps its id while it exists. The id of a deleted key is reused.
 * @module
 */
import { assert } from "../../../base/assert.ts";
import { Queue } from "../../../base/queue.ts";
import type { Modified } from "../../keyspace/api.ts";
import type { HashSecret } from "../../keyspace/pages/hash.ts";
import { BitSet } from "../structures/bit-set.ts";
import type { BlockAllocator } from "../structures/block-allocator.ts";
import { Dictionary } from "../structures/dictionary.ts";
import type { MemoryMeter } from "../structures/memory-meter.ts";
import { Deadlines } from "./deadlines.ts";

/** The figures from which scores are computed. */
interface DocumentStatistics {
  readonly score: number;
  /** The number of words, each multiplied by the weight of its field. */
  readonly length: number;
  /** The weighted frequency of the most frequent word. */
  readonly frequencyMax: number;
}

/** The numbers in the row of a document. */
const column = { serial: 0, index: 1, ordinal: 2, frequencyMax: 3 } as const;
const columnCount = 4;
/** The memory of one id in the backlog. */
const queuedBytes = 8;

export class DocumentTable {
  readonly keys: Dictionary;
  /** The documents that queries can find. */
  readonly searchable = new BitSet();
  count = 0;
  readonly deadlines: Deadlines;
  /** Counts the ids that have been assigned, so that a cursor can detect a reused one. */
  lastSerial = 0;
  /**
   * The sum of all lengths in units of 1/1024, so that it is exact whatever the order of changes.
   */
  private lengthSum = 0;
  private rows = new Float64Array(0);
  /** Scoring reads these for every match, and compact arrays stay in the CPU's cache. */
  private scores = new Float64Array(0);
  private lengths = new Float64Array(0);
  /** The hash slot of each key. */
  private slots = new Uint16Array(0);
  /** The documents that have changed since they were indexed, oldest first. */
  private readonly backlog = new Queue<number>();
  private readonly queued = new BitSet();
  private readonly meter: MemoryMeter;

  constructor(blocks: BlockAllocator, secret: HashSecret) {
    this.meter = blocks.meter;
    this.keys = new Dictionary(blocks, secret);
    this.deadlines = new Deadlines(blocks.meter);
  }

  /** A view that is valid until the id is released. */
  keyOf(doc: number): Buffer {
    return this.keys.strings.bytes(doc);
  }

  slotOf(doc: number): number {
    return this.slots[doc];
  }

  /** Returns the documents whose keys lie in the given slots. @param slots - One byte per slot. */
  inSlots(docs: BitSet, slots: Uint8Array): BitSet {
    const found = new BitSet(docs.capacity);
    for (const doc of docs.toArray()) if (slots[this.slots[doc]] === 1) found.add(doc);
    return found;
  }

  /** Adds the key `buffer[start, end)` to the backlog. */
  enqueueKey(buffer: Buffer, start: number, end: number, slot: number): void {
    const { keys, meter } = this;
    const known = keys.ids.size;
    const doc = keys.add(buffer, start, end);
    if (keys.ids.size > known) {
      this.searchable.reserve(doc + 1, meter);
      this.queued.reserve(doc + 1, meter);
      this.rows = meter.grow(this.rows, (doc + 1) * columnCount);
      this.scores = meter.grow(this.scores, doc + 1);
      this.lengths = meter.grow(this.lengths, doc + 1);
      this.rows[doc * columnCount + column.serial] = ++this.lastSerial;
      this.slots = meter.grow(this.slots, doc + 1);
      this.slots[doc] = slot;
    }
    this.enqueue(doc);
  }

  enqueue(doc: number): void {
    if (this.queued.has(doc)) return;
    this.queued.add(doc);
    this.backlog.push(doc);
    this.meter.bytes += queuedBytes;
  }

  get backlogLength(): number {
    return this.backlog.length;
  }

  /** The oldest document of the backlog. */
  get nextQueued(): number | undefined {
    return this.backlog.first;
  }

  /** True if the document has changed since `markRead`. */
  isQueued(doc: number): boolean {
    return this.queued.has(doc);
  }

  /** Notes that the oldest document has been read, so that another change adds it again. */
  markRead(doc: number): void {
    this.queued.delete(doc);
  }

  /** Removes the oldest document, after `markRead`. */
  dequeue(): void {
    assert(this.backlog.length > 0, "the backlog is empty");
    this.backlog.shift();
    this.meter.bytes -= queuedBytes;
  }

  /** Makes a document searchable. */
  show(doc: number, modified: Modified, statistics: DocumentStatistics): void {
    assert(!this.searchable.has(doc), "a document is counted twice");
    const { rows } = this;
    const at = doc * columnCount;
    rows[at + column.index] = modified.index;
    rows[at + column.ordinal] = modified.ordinal;
    this.scores[doc] = statistics.score;
    this.lengths[doc] = statistics.length;
    rows[at + column.frequencyMax] = statistics.frequencyMax;
    this.lengthSum += Math.round(statistics.length * 1024);
    this.searchable.add(doc);
    this.count++;
  }

  /** @param doc - A searchable document. */
  hide(doc: number): void {
    assert(this.searchable.has(doc), "a hidden document was not searchable");
    this.lengthSum -= Math.round(this.lengthOf(doc) * 1024);
    this.searchable.delete(doc);
    this.count--;
  }

  get averageLength(): number {
    return this.lengthSum / 1024 / this.count;
  }

  lengthOf(doc: number): number {
    return this.lengths[doc];
  }

  scoreOf(doc: number): number {
    return this.scores[doc];
  }

  frequencyMaxOf(doc: number): number {
    return this.rows[doc * columnCount + column.frequencyMax];
  }

  /** True if a document is searchable, and had the same key when `lastSerial` was `serial`. */
  existedAt(doc: number, serial: number): boolean {
    return this.searchable.has(doc) && this.rows[doc * columnCount + column.serial] <= serial;
  }

  /**
   * Breaks ties in the same way on every node, which ids would not: by the log position of the last
   * change, and then by key, because the keys of a transaction share one position.
   */
  compare(one: number, other: number): number {
    const { rows } = this;
    const left = one * columnCount;
    const right = other * columnCount;
    return (
      rows[left + column.index] - rows[right + column.index] ||
      rows[left + column.ordinal] - rows[right + column.ordinal] ||
      this.keyOf(one).compare(this.keyOf(other))
    );
  }
}
