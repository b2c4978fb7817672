/**
 * Tracks the accesses to an entry in one 32-bit field: the time of the last one in seconds since
 * 1970, or with an LFU policy a counter, as Redis does (evict.c). The counter is logarithmic and is
 * decremented for every `decayMinutes` without access. The field is local to a node and never part
 * of the replicated state, so its random numbers may differ between replicas.
 * @module
 */
import type { Accesses } from "../api.ts";
import type { EntryTable } from "./entries.ts";

/** Marks a field that holds a counter. Layout: marker 8 bits | minutes 16 bits | counter 8 bits. */
const marker = 0xff00_0000;
const counterInit = 5;
const counterMax = 255;
const minutesMask = 0xffff;

export interface AccessPolicy {
  /** True to count accesses instead of recording the time of the last access. */
  readonly counts: boolean;
  /** `lfu-log-factor`: a larger factor makes the counter grow more slowly. */
  readonly logFactor: number;
  /** `lfu-decay-time`. If 0, the counter never decays. */
  readonly decayMinutes: number;
  /** `maxmemory` in bytes, or 0 for no limit. */
  readonly bytesMax: number;
  /** `maxmemory-policy` and `maxmemory-samples`. */
  readonly name: string;
  readonly samples: number;
}

/** The values of `maxmemory-policy`, in Redis's order. */
export const evictionPolicies = [
  ...["volatile-lru", "volatile-lfu", "volatile-random", "volatile-ttl", "volatile-lrm"],
  ...["allkeys-lru", "allkeys-lfu", "allkeys-random", "allkeys-lrm", "noeviction"],
] as const;

export const defaultPolicy: AccessPolicy = {
  counts: false,
  logFactor: 10,
  decayMinutes: 1,
  bytesMax: 0,
  name: "noeviction",
  samples: 5,
};

export class AccessRecorder {
  policy: AccessPolicy = defaultPolicy;
  private readonly entries: EntryTable;
  /** The entry whose access was recorded last. A command may look up a key several times. */
  private last = 0;
  private random = 0x2545_f491;

  constructor(entries: EntryTable) {
    this.entries = entries;
  }

  beginCommand(): void {
    this.last = 0;
  }

  note(id: number, nowMs: number): void {
    const { entries } = this;
    if (!this.policy.counts) {
      entries.setAccess(id, nowMs / 1000);
      return;
    }
    if (id === this.last) return;
    this.last = id;
    entries.setAccess(id, this.next(entries.access(id), nowMs));
  }

  /** Returns the field's value after one more access. */
  next(field: number, nowMs: number): number {
    if (!this.policy.counts) return Math.floor(nowMs / 1000);
    const counter = isCounter(field) ? this.grown(this.counter(field, nowMs)) : counterInit;
    return counterField(counter, nowMs);
  }

  /**
   * Returns an access field that is no older than the last write. A key's field is 0 if it is
   * unknown.
   */
  since(field: number, writtenMs: number): number {
    if (this.policy.counts) return isCounter(field) ? field : counterField(counterInit, writtenMs);
    return Math.max(isCounter(field) ? 0 : field, Math.floor(writtenMs / 1000));
  }

  /** Keys with a lower rank are evicted first. A field without information has the lowest rank. */
  rankOf(field: number, nowMs: number): number {
    if (isCounter(field) !== this.policy.counts) return -1;
    return this.policy.counts ? this.counter(field, nowMs) : field;
  }

  of(id: number, nowMs: number): Accesses {
    const field = this.entries.access(id);
    if (this.policy.counts) return { idleSeconds: null, frequency: this.counter(field, nowMs) };
    const known = field !== 0 && !isCounter(field);
    const idleSeconds = known ? Math.max(0, Math.floor(nowMs / 1000) - field) : 0;
    return { idleSeconds, frequency: null };
  }

  /** Overwrites the statistic that the current policy tracks. */
  replace(id: number, { idleSeconds, frequency }: Partial<Accesses>, nowMs: number): void {
    const { entries } = this;
    if (this.policy.counts) {
      if (typeof frequency === "number") entries.setAccess(id, counterField(frequency, nowMs));
    } else if (typeof idleSeconds === "number")
      entries.setAccess(id, Math.max(1, nowMs / 1000 - idleSeconds));
  }

  /** A key whose accesses have not been counted yet starts with the initial counter value. */
  private counter(field: number, nowMs: number): number {
    if (!isCounter(field)) return counterInit;
    const { decayMinutes } = this.policy;
    const elapsed = (minutesOf(nowMs) - (field >>> 8)) & minutesMask;
    const lost = decayMinutes === 0 ? 0 : Math.floor(elapsed / decayMinutes);
    return Math.max(0, (field & counterMax) - lost);
  }

  private grown(counter: number): number {
    if (counter === counterMax) return counter;
    const over = Math.max(0, counter - counterInit);
    return this.draw() * (over * this.policy.logFactor + 1) < 1 ? counter + 1 : counter;
  }

  /** Returns a pseudorandom number between 0 and 1 (xorshift32). */
  private draw(): number {
    let x = this.random;
    x ^= x << 13;
    x ^= x >>> 17;
    x ^= x << 5;
    this.random = x;
    return (x >>> 0) / 0x1_0000_0000;
  }
}

function isCounter(field: number): boolean {
  return field >= marker;
}

function counterField(counter: number, nowMs: number): number {
  return (marker | ((minutesOf(nowMs) & minutesMask) << 8) | counter) >>> 0;
}

function minutesOf(ms: number): number {
  return Math.floor(ms / 60_000);
}
