/**
 * The history of key changes: one event per accepted change. When it reaches its limit, the oldest
 * event is deleted. The history also detects duplicate requests: because it is replicated, a
 * retried request finds its event on every node and after every restart. See
 * docs/formats/control-records.md.
 * @module
 */
import { assert } from "../base/assert.ts";
import type { FullNodeId } from "../base/brand.ts";
import { droppedEntriesMax } from "../formats/codec/control.ts";
import { isAsked } from "../formats/codec/stamp.ts";
import type { Purpose } from "../formats/codec/wrapped-keys.ts";

/** Number of events kept, which is also the number of requests that are remembered. */
export const eventsMax = 4096;
/** Maximum length of an event's detail, in UTF-16 code units. */
export const detailMax = 1200;

/** In the order of their on-disk codes, starting at 1. */
export const eventKinds = [
  "bootstrap",
  "clear-start",
  "add",
  "activate",
  "rewrap",
  "fence",
  "retire",
  "enable-storage",
  "enable-log",
  "skip",
  "feature-level",
  "register",
  "drop",
] as const;
export type EventKind = (typeof eventKinds)[number];

export interface ControlEvent {
  /** Index of the entry. Unique. */
  readonly index: number;
  /** The proposer's clock, in milliseconds since 1970; 0 if unknown. */
  readonly timeMs: number;
  readonly proposer: FullNodeId;
  readonly kind: EventKind;
  /** 0 if the event is not about a single key. */
  readonly keyId: number;
  readonly purpose: Purpose | null;
  /** 16 bytes; all zero if the change was not explicitly requested. */
  readonly request: Buffer;
  readonly detail: string;
}

export class History {
  /** By index, oldest first. */
  readonly events = new Map<number, ControlEvent>();
  /** Number of deleted events. */
  dropped = 0;
  /** The number of events that a restore must find. */
  expected = 0;
  /** Indexes of events added or deleted since the records were last collected. */
  readonly touched = new Set<number>();
  private readonly requests = new Map<string, ControlEvent>();

  /** The event of a request; null if it is unknown or was deleted. */
  find(request: Uint8Array): ControlEvent | null {
    return this.requests.get(nameOf(request)) ?? null;
  }

  /** True if a registration soon after this entry has dropped entries. */
  mayBeDropped(index: number): boolean {
    for (let at = index + 1; at <= index + droppedEntriesMax; at++)
      if (this.events.get(at)?.kind === "drop") return true;
    return false;
  }

  add(event: ControlEvent): void {
    assert(!this.events.has(event.index), "an entry has at most one event");
    const oldest = this.events.size >= eventsMax ? this.events.values().next().value : undefined;
    if (oldest !== undefined) this.drop(oldest);
    this.restore(event);
    this.touched.add(event.index);
  }

  private drop(event: ControlEvent): void {
    this.events.delete(event.index);
    this.touched.add(event.index);
    this.dropped++;
    const name = nameOf(event.request);
    if (this.requests.get(name) === event) this.requests.delete(name);
  }

  /** Adds an event read from the store. Events must be added in index order. */
  restore(event: ControlEvent): void {
    this.events.set(event.index, event);
    if (isAsked(event)) this.requests.set(nameOf(event.request), event);
  }
}

const nameOf = (request: Uint8Array): string => Buffer.from(request).toString("latin1");

/** Truncates a string and makes it well-formed, so that it reads back unchanged. */
export function detailText(text: string): string {
  return (text.length > detailMax ? `${text.slice(0, detailMax - 1)}…` : text).toWellFormed();
}
