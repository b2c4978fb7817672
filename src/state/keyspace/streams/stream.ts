/**
 * A stream: its entries, and the state that XINFO STREAM shows. Consumer groups are in groups.ts.
 *
 *   const stream = openStream(db.stream(key));   // null if there is no such key
 *   stream.delete(id); stream.save();
 *
 * Changes of the header reach the keyspace with `save`.
 * @module
 */
import { Slices } from "../byte-strings.ts";
import type { FieldVisitor, StreamView } from "../collections.ts";
import type { NewEntry } from "./entry.ts";
import { copyId, maxId, zeroId } from "./ids.ts";
import { appendToNode, type NodeLimits } from "./nodes.ts";
import { noKey, readNode, StreamHeader, type StreamNode, section, writeNode } from "./records.ts";

/**
 * Returns the entries starting at position `from`. Positions are counted over all of the stream's
 * records.
 */
export interface EntryRange {
  readonly from: number;
  readonly count: number;
}

/** The first nodes of a stream, and their number of entries. */
export interface StreamPrefix {
  readonly nodes: number;
  readonly entries: number;
}

const batchNodesMax = 256;

export class Stream {
  readonly records: StreamView;
  readonly header: StreamHeader;

  constructor(records: StreamView, header: StreamHeader) {
    this.records = records;
    this.header = header;
  }

  save(): void {
    this.records.set(section.header, noKey, this.header.write());
  }

  get length(): number {
    return this.header.length;
  }

  /** Id of the first entry, or 0-0. */
  get firstId(): Buffer {
    return this.idAt(this.records.length - this.length);
  }
  /** Id of the last entry, or 0-0. */
  get topId(): Buffer {
    return this.idAt(this.records.length - 1);
  }

  private idAt(position: number): Buffer {
    let id = zeroId;
    if (this.length > 0)
      this.records.visitKeys(position, 1, (key, start) => {
        id = copyId(key, start);
      });
    return id;
  }

  /** The entries with ids from `start` to `end`, inclusive. */
  range(start: Buffer, end: Buffer = maxId): EntryRange {
    const { records } = this;
    const from = records.countBelow(section.entries, start);
    const to = end === maxId ? records.length : records.countBelow(section.entries, end, true);
    return { from, count: Math.max(0, to - from) };
  }

  has(id: Buffer): boolean {
    return this.records.has(section.entries, id);
  }

  /** Like `has`, but loads the entry and charges for its bytes. */
  read(id: Buffer): boolean {
    return this.records.get(section.entries, id) !== null;
  }

  /** Adds an entry and saves the header. @param id - Must be greater than `header.lastId`. */
  append(id: Buffer, entry: NewEntry, limits: NodeLimits): void {
    const { header, records } = this;
    const { tail } = header;
    const node = appendToNode(tail, id, entry, limits);
    if (node !== tail && tail !== null) records.set(section.nodes, tail.id, writeNode(tail));
    header.tail = node;
    header.lastId = id;
    header.entriesAdded = BigInt.asUintN(64, header.entriesAdded + 1n);
    header.length++;
    // The last search probably ended at the header.
    this.save();
    records.set(section.entries, id, entry.bytes);
  }

  /** Deletes an entry. @returns whether it existed. */
  delete(id: Buffer): boolean {
    const { header, records } = this;
    if (!records.delete(section.entries, id)) return false;
    header.length--;
    if (id.compare(header.maxDeletedId) > 0) header.maxDeletedId = Buffer.from(id);
    const node = this.nodeOf(id);
    if (node === null) return true;
    node.live--;
    node.deleted++;
    if (node.live <= 0) this.removeNode(node);
    else this.saveNode(node);
    return true;
  }

  /**
   * Deletes entries from one node as part of a trim.
   * @param mayGo - Whether the node is removed along with its last entry.
   */
  trimNode(node: StreamNode, ids: readonly Buffer[], mayGo: boolean): void {
    if (ids.length > 0) this.records.deleteAll(section.entries, Slices.of(ids));
    this.header.length -= ids.length;
    node.live -= ids.length;
    node.deleted += ids.length;
    if (node.live <= 0 && mayGo) this.removeNode(node);
    else if (ids.length > 0) this.saveNode(node);
  }

  /** Returns copies of the ids of a range of entries. */
  idsIn({ from, count }: EntryRange): Buffer[] {
    const ids: Buffer[] = [];
    this.records.visit(from, count, (key, start) => ids.push(copyId(key, start)));
    return ids;
  }

  /** Iterates over the nodes after `skipped`. The caller may read the stream meanwhile. */
  *nodes(skipped: number): Generator<StreamNode> {
    const { fullNodes, header, records } = this;
    for (
      let done = skipped, count = 1;
      done < fullNodes;
      count = Math.min(2 * count, batchNodesMax)
    ) {
      const batch: StreamNode[] = [];
      records.visit(1 + done, Math.min(count, fullNodes - done), (key, start, _end, value, at) =>
        batch.push(readNode(copyId(key, start), value, at)),
      );
      done += count;
      yield* batch;
    }
    if (header.tail !== null) yield header.tail;
  }

  /** Counts the nodes and the entries before the last node that begins at or before an id. */
  prefixBefore(id: Buffer): StreamPrefix {
    const { records, length, header } = this;
    const node = this.nodeOf(id);
    if (node === null) return { nodes: 0, entries: 0 };
    const nodes = node === header.tail ? this.fullNodes : this.positionOf(node) - 1;
    return { nodes, entries: this.range(node.id).from - (records.length - length) };
  }

  /** The node that contains an id. */
  private nodeOf(id: Buffer): StreamNode | null {
    const { tail } = this.header;
    if (tail === null || tail.id.compare(id) <= 0) return tail;
    const before = this.records.countBelow(section.nodes, id, true);
    return this.nodeAt(before - 1);
  }

  /** Returns the node at a record position, or null if the position is in another section. */
  private nodeAt(position: number): StreamNode | null {
    const { records } = this;
    // The header is the first record.
    if (position < 1 || position > this.fullNodes) return null;
    let node: StreamNode | null = null;
    records.visit(position, 1, (key, start, _end, value, at) => {
      node = readNode(copyId(key, start), value, at);
    });
    return node;
  }

  /** Number of nodes other than the last one. They follow the header. */
  private get fullNodes(): number {
    return Math.max(0, this.records.countBelow(section.groups, noKey) - 1);
  }

  /** Number of nodes (radix-tree-keys of XINFO). */
  get nodeCount(): number {
    return this.fullNodes + (this.header.tail === null ? 0 : 1);
  }

  private removeNode(node: StreamNode): void {
    const { header, records } = this;
    const removed = node === header.tail ? this.fullNodes : this.positionOf(node);
    if (node === header.tail) header.tail = this.nodeAt(removed);
    if (removed > 0) records.deleteRange(removed, 1);
  }

  private positionOf({ id }: StreamNode): number {
    return this.records.countBelow(section.nodes, id);
  }

  /** Visits all nodes in order, until the visitor returns false. */
  visitNodes(visit: (node: StreamNode) => boolean): void {
    const { header, records } = this;
    let goesOn = true;
    const each: FieldVisitor = (key, start, _end, value, at) => {
      goesOn = visit(readNode(copyId(key, start), value, at));
      return goesOn;
    };
    // Most visits end at the first node, which is full unless the last node holds all entries.
    const first = header.length > (header.tail?.live ?? 0) ? 1 : 0;
    if (first > 0) records.visit(1, 1, each);
    if (!goesOn) return;
    const count = this.fullNodes - first;
    if (count > 0) records.visit(1 + first, count, each);
    if (goesOn && header.tail !== null) visit(header.tail);
  }

  /**
   * Removes the first `nodes` nodes and the first `entries` entries, including the entries of those
   * nodes.
   */
  removeFirst(nodes: number, entries: number): void {
    const { header, records } = this;
    const full = this.fullNodes;
    records.deleteRange(records.length - header.length, entries);
    header.length -= entries;
    if (nodes > full) header.tail = null;
    if (nodes > 0) records.deleteRange(1, Math.min(nodes, full));
  }

  /** Saves a node that has changed. */
  saveNode(node: StreamNode): void {
    if (node !== this.header.tail) this.records.set(section.nodes, node.id, writeNode(node));
  }
}

/** @returns null if the key does not exist. */
export function openStream(records: StreamView): Stream | null {
  const bytes = records.get(section.header, noKey);
  return bytes === null ? null : new Stream(records, StreamHeader.read(bytes));
}

/** Returns the key's stream, or a new stream that is created when `save` is called. */
export function openOrNew(records: StreamView): Stream {
  return openStream(records) ?? new Stream(records, new StreamHeader());
}
