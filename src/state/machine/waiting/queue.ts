/**
 * The clients that wait in blocking commands, in order of arrival for each key. The queue is
 * replicated state: a hash in the internal database holds it, so it becomes durable in the same
 * commit as the data. Otherwise a replay after a crash would bring back elements that a client has
 * already received.
 * @module
 */

import { longNameBytesMax, longNamesMax, shortNameBytesMax } from "../../../base/long-names.ts";
import type { Args } from "../../commands/args.ts";
import type { CommandSpec } from "../../commands/command.ts";
import { price } from "../../keyspace/budget.ts";
import type { Databases } from "../../keyspace/databases.ts";
import type { KeyObserver } from "../../keyspace/resident/ports.ts";
import { fieldOf, readWaiter, rowOf, type Waiter } from "./waiter.ts";

const hashName = Buffer.from("waiting");

/** A key in a database. */
export interface Place {
  readonly database: number;
  readonly key: Buffer;
}

interface Awaited {
  readonly place: Place;
  /** A Set keeps the order of insertion. */
  readonly waiters: Set<Waiter>;
  /** Keys that the waiters change beside this one: the destinations of BLMOVE. */
  readonly targets: Map<Waiter, Buffer>;
}

export class WaitingQueue implements KeyObserver {
  private readonly databases: Databases;
  private readonly waiters = new Map<string, Waiter>();
  private readonly places = new Map<string, Awaited>();
  /** Keys that changed while clients wait for them, in order. */
  private readonly ready = new Map<string, Place>();
  /** Number of clients that get a reply when their key is deleted. */
  private endedByRemoval = 0;
  /** Sum of `longNamesIn` over the waiters. */
  private longNames = 0;

  constructor(databases: Databases) {
    this.databases = databases;
  }

  get size(): number {
    return this.waiters.size;
  }
  get wantsRemovals(): boolean {
    return this.endedByRemoval > 0;
  }
  get hasReady(): boolean {
    return this.ready.size > 0;
  }

  /** Reads the queue from the internal database. Call it before the first entry. */
  load(specOf: (code: number) => CommandSpec | undefined): void {
    const found: Waiter[] = [];
    this.databases.beginCommand(false);
    const hash = this.databases.internal.hash(hashName);
    hash.visit(0, hash.length, (fields, from, to, values, start, end) => {
      found.push(readWaiter(fields.subarray(from, to), values.subarray(start, end), specOf));
    });
    found.sort((one, other) => one.index - other.index || one.ordinal - other.ordinal);
    for (const waiter of found) this.enter(waiter);
  }

  /** False if a client must not wait with these arguments, because of their long names. */
  hasRoomFor(args: Args): boolean {
    return this.longNames + longNamesIn(args) <= longNamesMax;
  }

  add(waiter: Waiter): void {
    this.databases.internal.hash(hashName).set(fieldOf(waiter.node, waiter.number), rowOf(waiter));
    this.enter(waiter);
  }

  private enter(waiter: Waiter): void {
    this.waiters.set(nameOf(waiter.node, waiter.number), waiter);
    if (waiter.spec.waits.endsWithKey) this.endedByRemoval++;
    this.longNames += longNamesIn(waiter.args);
    for (const key of keysOf(waiter)) {
      const name = placeName(waiter.database, key, 0, key.length);
      let found = this.places.get(name);
      if (found === undefined) {
        const place = { database: waiter.database, key: Buffer.from(key) };
        found = { place, waiters: new Set(), targets: new Map() };
        this.places.set(name, found);
      }
      found.waiters.add(waiter);
      const target = waiter.spec.waits.target?.(waiter.parsed);
      if (target !== undefined) found.targets.set(waiter, target);
    }
    this.observe(true);
  }

  /** Changes are reported only while somebody waits. */
  private observe(on: boolean): void {
    this.databases.resident.observer = on ? this : null;
    this.databases.remappedKeys = on ? (one, other) => this.swapped(one, other) : null;
  }

  remove(waiter: Waiter): void {
    this.databases.internal.hash(hashName).delete(fieldOf(waiter.node, waiter.number));
    this.waiters.delete(nameOf(waiter.node, waiter.number));
    if (waiter.spec.waits.endsWithKey) this.endedByRemoval--;
    this.longNames -= longNamesIn(waiter.args);
    for (const key of keysOf(waiter)) {
      const name = placeName(waiter.database, key, 0, key.length);
      const found = this.places.get(name);
      found?.waiters.delete(waiter);
      found?.targets.delete(waiter);
      if (found?.waiters.size === 0) this.places.delete(name);
    }
    if (this.waiters.size === 0) this.observe(false);
  }

  find(node: bigint, number: number): Waiter | undefined {
    return this.waiters.get(nameOf(node, number));
  }

  /** All waiters, in order of arrival. */
  all(): Waiter[] {
    return [...this.waiters.values()];
  }

  /** The waiters for a key, in order of arrival. The iteration tolerates removals. */
  at({ database, key }: Place): Iterable<Waiter> {
    return this.places.get(placeName(database, key, 0, key.length))?.waiters ?? [];
  }

  /** The key buffer[start, end), if clients wait for it. */
  place(database: number, buffer: Buffer, start: number, end: number): Place | undefined {
    return this.places.get(placeName(database, buffer, start, end))?.place;
  }

  /** All keys for which clients wait. */
  *awaited(): Iterable<Place> {
    for (const { place } of this.places.values()) yield place;
  }

  /** Other keys that change when this key serves its waiters. */
  targets(database: number, buffer: Buffer, start: number, end: number): Iterable<Buffer> {
    return this.places.get(placeName(database, buffer, start, end))?.targets.values() ?? [];
  }

  changed(keyspace: number, buffer: Buffer, start: number, end: number): void {
    const database = this.databases.ids.indexOf(keyspace);
    if (database < 0) return;
    const name = placeName(database, buffer, start, end);
    const found = this.places.get(name);
    if (found !== undefined && !this.ready.has(name)) this.ready.set(name, found.place);
  }

  /**
   * Clients stay in their database. After SWAPDB their keys may exist, and after FLUSHDB they do
   * not. They are served in the order of the names, because the order of `places` changes at a
   * restart.
   */
  private swapped(one: number, other: number): void {
    this.databases.budget.charge(this.places.size * price.kept);
    for (const name of [...this.places.keys()].sort()) {
      const { place } = this.places.get(name) as Awaited;
      const isMoved = place.database === one || place.database === other;
      if (isMoved && !this.ready.has(name)) this.ready.set(name, place);
    }
  }

  /** Takes the first key of `ready`; null if there is none. */
  nextReady(): Place | null {
    for (const [name, place] of this.ready) {
      this.ready.delete(name);
      return place;
    }
    return null;
  }
}

function keysOf({ spec, parsed }: Waiter): readonly Buffer[] {
  return spec.waits.keys(parsed);
}

const nameOf = (node: bigint, number: number): string => `${node} ${number}`;

/** Number of long arguments; Infinity if one is too long. */
function longNamesIn(args: Args): number {
  let count = 0;
  for (let n = 0; n < args.count; n++) {
    if (args.length(n) > longNameBytesMax) return Number.POSITIVE_INFINITY;
    if (args.length(n) > shortNameBytesMax) count++;
  }
  return count;
}

/** Empty for a key for which nobody can wait. */
function placeName(database: number, buffer: Buffer, start: number, end: number): string {
  if (end - start > longNameBytesMax) return "";
  return `${database} ${buffer.toString("latin1", start, end)}`;
}
