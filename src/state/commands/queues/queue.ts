/**
 * One queue, as a tree of records (docs/formats/queues.md). Delays and visibility timeouts end
 * without a write, because messages are ordered by the time at which they are due.
 *
 * Hazard: a dry run does not see its own changes, so it would load the wrong pages for a command
 * that reads after a change. A command therefore reads first, and passes all changes to `change`.
 * It does not see the changes of pending writes either. `loadNext` and `loadGroups` load the pages
 * that the command may need after them, so that a corrupted page makes the command fail instead of
 * halting the node.
 * @module
 */
import { assert } from "../../../base/assert.ts";
import type { Database } from "../../keyspace/api.ts";
import type { StreamView } from "../../keyspace/collections.ts";
import { CommandError } from "../../keyspace/errors.ts";
import {
  decodeKey,
  decodeState,
  dueKey,
  encodeKey,
  encodeState,
  type Message,
  type MessageKey,
  u48,
} from "./message.ts";
import { latin1, noBytes, recordsIn, recordsOf } from "./records.ts";

/** Permanent. */
export const sections = {
  header: 0,
  contents: 1,
  states: 2,
  fresh: 3,
  received: 4,
  members: 5,
  groups: 6,
  remembered: 7,
  forgetting: 8,
} as const;

const sequenceKey = Buffer.of(0);
const settingsKey = Buffer.of(1);

/** How long a FIFO queue remembers a deduplication id or a receive attempt id. */
const rememberMs = 300_000;

/** The error reply of a command whose queue does not exist. */
export const noQueue = "NOQUEUE the queue does not exist";

export const treePrefix = "queue:";
export const treeKey = (name: string): Buffer => latin1(treePrefix + name);
export const isFifoName = (name: string): boolean => name.endsWith(".fifo");

/** `from` is null for a new message, and `to` for one that leaves the queue. */
export interface Change {
  readonly from: Message | null;
  readonly to: Message | null;
}

export interface QueueCounts {
  readonly visible: number;
  readonly inFlight: number;
  readonly delayed: number;
}

export interface Arrival {
  /** Its `sequence` is ignored. */
  readonly message: Message;
  readonly content: Buffer;
}

const sectionOf = ({ receives }: Message): number =>
  receives === 0 ? sections.fresh : sections.received;

const memberKey = ({ group, sequence }: Message): Buffer =>
  Buffer.concat([latin1(`${group}\0`), u48(sequence)]);

/** Maximum number of messages per receive. */
export const receivedMax = 10;
/**
 * Messages to preload per group: enough for one receive to move dead letters, for the next receive
 * to take as many again, and for the message that then becomes the oldest.
 */
const aheadInGroup = 2 * receivedMax + 1;

/** Valid only during one command. */
export class Queue {
  readonly name: string;
  readonly isFifo: boolean;
  readonly nowMs: number;
  readonly tree: StreamView;

  /** The queue need not exist. */
  constructor(db: Database, name: string) {
    this.name = name;
    this.isFifo = isFifoName(name);
    this.nowMs = db.nowMs;
    this.tree = db.stream(treeKey(name));
  }

  /** @throws CommandError `noQueue`. */
  static open(db: Database, name: string): Queue {
    const queue = new Queue(db, name);
    if (!queue.exists) throw new CommandError(noQueue);
    return queue;
  }

  get exists(): boolean {
    return this.tree.length > 0;
  }

  /** Bytes that only the front end interprets; empty if the queue does not exist. A view. */
  get settings(): Buffer {
    return this.tree.get(sections.header, settingsKey) ?? noBytes;
  }
  set settings(bytes: Buffer) {
    this.tree.set(sections.header, settingsKey, bytes);
  }

  /** The sequence number of the last message that arrived. */
  get sequence(): number {
    return this.tree.get(sections.header, sequenceKey)?.readUIntBE(0, 6) ?? 0;
  }
  set sequence(last: number) {
    this.tree.set(sections.header, sequenceKey, u48(last));
  }

  message(key: MessageKey): Message | null {
    const state = this.tree.get(sections.states, encodeKey(key));
    return state === null ? null : decodeState(key, state);
  }

  /** A copy of the content; null if the message is gone. */
  content(key: MessageKey): Buffer | null {
    const content = this.tree.get(sections.contents, encodeKey(key));
    return content === null ? null : Buffer.from(content);
  }

  /** A message that one of the queue's own indexes refers to. */
  private indexed(key: MessageKey): Message {
    const message = this.message(key);
    assert(message !== null, "an index of a queue refers to a missing message");
    return message;
  }

  /** A copy of the content of a message that this command has found in the queue. */
  contentOf(message: Message): Buffer {
    const content = this.content(message);
    assert(content !== null, "a message has no content");
    return content;
  }

  private startOf(section: number): number {
    return this.tree.countBelow(section, noBytes);
  }

  /** The number of records of a section whose key begins with a time up to `ms`. */
  private countUpTo(section: number, ms: number): number {
    return this.tree.countBelow(section, u48(Math.max(ms + 1, 0))) - this.startOf(section);
  }

  private size(section: number): number {
    return this.startOf(section + 1) - this.startOf(section);
  }

  get counts(): QueueCounts {
    const fresh = this.countUpTo(sections.fresh, this.nowMs);
    const received = this.countUpTo(sections.received, this.nowMs);
    return {
      visible: fresh + received,
      inFlight: this.size(sections.received) - received,
      delayed: this.size(sections.fresh) - fresh,
    };
  }

  private get dueSections(): readonly number[] {
    return this.isFifo ? [sections.groups] : [sections.fresh, sections.received];
  }

  /** The number of messages that can be received now. For a FIFO queue, the number of groups. */
  get available(): number {
    return this.dueSections.reduce((sum, one) => sum + this.countUpTo(one, this.nowMs), 0);
  }

  /** The next time at which `available` grows without a write, or Infinity if it never does. */
  get nextDueMs(): number {
    const later = u48(this.nowMs + 1);
    const firsts = this.dueSections.flatMap((one) => recordsIn(this.tree, one, later, null, 1));
    return Math.min(...firsts.map(({ key }) => key.readUIntBE(0, 6)));
  }

  /** The messages that were sent up to this time, oldest first. */
  oldest(countMax: number, sentMsMax = this.nowMs): Message[] {
    const end = u48(Math.max(sentMsMax + 1, 0));
    return recordsIn(this.tree, sections.states, noBytes, end, countMax).map(({ key, value }) =>
      decodeState(decodeKey(key), value),
    );
  }

  /** The messages that a receive would return now, in order. */
  next(countMax: number): Message[] {
    const end = u48(this.nowMs + 1);
    const due = this.dueSections
      .flatMap((one) => recordsIn(this.tree, one, noBytes, end, countMax))
      .sort((one, other) => one.key.compare(other.key));
    const found: Message[] = [];
    for (const { key } of due) {
      if (found.length >= countMax) break;
      const first = this.indexed(decodeKey(key, 6));
      for (const one of this.isFifo
        ? this.members(first.group, countMax - found.length)
        : [first]) {
        if (one.dueMs > this.nowMs) break;
        found.push(one);
      }
    }
    return found;
  }

  /**
   * For a command that takes up to `count` of the next messages. It does nothing outside of a dry
   * run. Each call covers the positions after those covered by pending calls.
   * @param targetOf - The queue to which the command would move a message.
   */
  loadNext(count: number, targetOf: (message: Message) => Queue | null = () => null): void {
    this.tree.loadAhead?.((taken) => {
      const firsts = this.dueSections
        .flatMap((section) => recordsIn(this.tree, section, noBytes, null, count, taken))
        .map(({ key }) => decodeKey(key, 6));
      let places = 0;
      let due = 0;
      for (const key of firsts) {
        if (this.isFifo && due >= count) break;
        const first = this.indexed(key);
        const messages = this.isFifo ? this.members(first.group, aheadInGroup) : [first];
        for (const one of messages) this.load(one, targetOf(one));
        const hidden = messages.findIndex(({ dueMs }) => dueMs > this.nowMs);
        due += hidden < 0 ? messages.length : hidden;
        places++;
      }
      return this.isFifo ? places : count;
    });
  }

  /**
   * Like `loadNext`, for changes that may unblock FIFO groups, which then come first. Each call
   * covers a group's messages after those that pending writes remove.
   */
  loadGroups(changes: readonly Change[], target: Queue | null = null): void {
    if (!this.isFifo || this.tree.loadAhead === undefined) return;
    for (const [group, own] of Map.groupBy(changes, ({ from }) => (from as Message).group))
      this.tree.loadAhead((taken) => {
        const count = receivedMax + aheadInGroup;
        for (const one of this.members(group, count, taken)) this.load(one, target);
        return own.filter(({ to }) => to === null).length;
      }, `group ${group}`);
  }

  private load(message: Message, target: Queue | null): void {
    this.tree.has(sections.contents, encodeKey(message));
    this.tree.has(sectionOf(message), dueKey(message));
    if (this.isFifo) this.tree.has(sections.groups, dueKey(message));
    if (target === null) return;
    this.tree.get(sections.contents, encodeKey(message));
    // A moved message keeps its time or gets a new one.
    for (const sentMs of [message.sentMs, this.nowMs])
      target.add([{ message: { ...message, sentMs, dueMs: this.nowMs }, content: noBytes }]);
  }

  /** The first messages of a group of a FIFO queue. */
  private members(group: string, countMax: number, skipped = 0): Message[] {
    return recordsOf(this.tree, sections.members, group, countMax, "", skipped).map(({ value }) =>
      this.indexed(decodeKey(value)),
    );
  }

  /** Adds messages. @returns them with their sequence numbers. */
  add(arrivals: readonly Arrival[]): Message[] {
    if (arrivals.length === 0) return [];
    const last = this.sequence;
    const added = arrivals.map(({ message }, n) => ({ ...message, sequence: last + 1 + n }));
    this.change(added.map((to) => ({ from: null, to })));
    this.sequence = last + added.length;
    for (const [n, { content }] of arrivals.entries())
      this.tree.set(sections.contents, encodeKey(added[n]), content);
    return added;
  }

  /** @param changes - At most one for each message. New messages come in their order. */
  change(changes: readonly Change[]): void {
    const { tree } = this;
    const heads = this.isFifo ? this.headChanges(changes) : [];
    for (const { from, to } of changes) {
      const message = from ?? to;
      assert(message !== null, "a change has no message");
      const keepsKey =
        to === null || (to.sentMs === message.sentMs && to.sequence === message.sequence);
      assert(keepsKey, "a change alters the key of a message");
      const key = encodeKey(message);
      if (from !== null) tree.delete(sectionOf(from), dueKey(from));
      if (to === null) {
        tree.delete(sections.states, key);
        tree.delete(sections.contents, key);
      } else {
        tree.set(sections.states, key, encodeState(to));
        tree.set(sectionOf(to), dueKey(to), noBytes);
      }
      if (this.isFifo && from === null) tree.set(sections.members, memberKey(message), key);
      if (this.isFifo && to === null) tree.delete(sections.members, memberKey(message));
    }
    for (const { from, to } of heads) {
      if (from !== null) tree.delete(sections.groups, dueKey(from));
      if (to !== null) tree.set(sections.groups, dueKey(to), noBytes);
    }
  }

  /** The oldest message of each group before and after the changes, where they differ. */
  private headChanges(changes: readonly Change[]): Change[] {
    const byGroup = Map.groupBy(changes, ({ from, to }) => ((from ?? to) as Message).group);
    return [...byGroup].flatMap(([group, own]) => {
      const members = this.members(group, own.filter(({ to }) => to === null).length + 1);
      const changed = new Map(own.map(({ from, to }) => [from?.sequence, to]));
      const kept = members.map((one) =>
        changed.has(one.sequence) ? changed.get(one.sequence) : one,
      );
      const to = kept.find(Boolean) ?? own.find(({ from }) => from === null)?.to ?? null;
      const from = members[0] ?? null;
      return from === to ? [] : [{ from, to }];
    });
  }

  /** A copy of the bytes passed to `remember` in the last five minutes, or null. */
  recall(name: string): Buffer | null {
    const value = this.tree.get(sections.remembered, latin1(name));
    if (value === null || value.readUIntBE(0, 6) <= this.nowMs) return null;
    return Buffer.from(value.subarray(6));
  }

  remember(name: string, bytes: Buffer): void {
    const { tree } = this;
    const key = latin1(name);
    const oldEnd = tree.get(sections.remembered, key)?.subarray(0, 6);
    if (oldEnd !== undefined) tree.delete(sections.forgetting, Buffer.concat([oldEnd, key]));
    const end = u48(this.nowMs + rememberMs);
    tree.set(sections.remembered, key, Buffer.concat([end, bytes]));
    tree.set(sections.forgetting, Buffer.concat([end, key]), noBytes);
  }

  /** Deletes remembered names that have expired. */
  forget(countMax: number): void {
    const { tree } = this;
    const end = u48(this.nowMs + 1);
    for (const { key } of recordsIn(tree, sections.forgetting, noBytes, end, countMax)) {
      tree.delete(sections.forgetting, key);
      tree.delete(sections.remembered, key.subarray(6));
    }
  }

  /** True if a message or a remembered name is too old. */
  hasExpired(retentionMs: number): boolean {
    const old = this.countUpTo(sections.states, this.nowMs - retentionMs);
    return old + this.countUpTo(sections.forgetting, this.nowMs) > 0;
  }

  /**
   * Bytes that are the same on all replicas, for a comparison in bounded time: the header, the size
   * of each section, and the oldest messages.
   */
  get summary(): Buffer {
    const sizes = Object.values(sections).map((one) => u48(this.size(one)));
    const oldest = this.oldest(100).flatMap((one) => [encodeKey(one), encodeState(one)]);
    return Buffer.concat([u48(this.sequence), ...sizes, ...oldest, this.settings]);
  }
}
