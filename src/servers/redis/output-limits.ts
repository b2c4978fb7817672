/**
 * Implements `client-output-buffer-limit`: the amount of unread output at which a client is
 * disconnected, by class, as in redis.conf of Redis 7.0. The limits of replicas apply to their
 * position in the replication backlog. A MONITOR client receives output that it did not request, so
 * the Pub/Sub limits apply to it.
 * @module
 */

import { StrongroomError } from "../../base/errors.ts";
import { makeRoom } from "../../base/garbage.ts";
import type { Clock } from "../../base/ports.ts";
import { parseMemory } from "./memory-size.ts";

/** Unread output in bytes at which the connection stops serving commands until the client reads. */
export const outputBytesHigh = 1024 * 1024;
/** More output than this does not wait for the reply to a later write. */
export const delayedBytesMax = 16 * 1024;

interface OutputLimit {
  /** A value of 0 disables the limit. */
  readonly hardBytes: number;
  readonly softBytes: number;
  /** Time in seconds for which the soft limit may be exceeded. */
  readonly softSeconds: number;
}

const classes = ["normal", "slave", "pubsub"] as const;
type Class = (typeof classes)[number];

function limit(hardBytes: number, softBytes: number, softSeconds: number): OutputLimit {
  return { hardBytes, softBytes, softSeconds };
}

function classNamed(word: string): Class | null {
  const name = word.toLowerCase() === "replica" ? "slave" : word.toLowerCase();
  return classes.find((one) => one === name) ?? null;
}

export class OutputLimits {
  private readonly limits: Record<Class, OutputLimit> = {
    normal: limit(0, 0, 0),
    slave: limit(256 << 20, 64 << 20, 60),
    pubsub: limit(32 << 20, 8 << 20, 60),
  };
  /** Clients with less unread output than this do not need to be checked. */
  leastBytes = 8 << 20;

  /** @param listens - True for subscribers and MONITOR clients. */
  of(listens: boolean): OutputLimit {
    return listens ? this.limits.pubsub : this.limits.normal;
  }

  get ofReplicas(): OutputLimit {
    return this.limits.slave;
  }

  /** The value as CONFIG GET shows it. */
  get text(): string {
    const words = classes.map((name) => {
      const { hardBytes, softBytes, softSeconds } = this.limits[name];
      return `${name} ${hardBytes} ${softBytes} ${softSeconds}`;
    });
    return words.join(" ");
  }

  /**
   * Applies "class hard soft seconds …". If any part is invalid, nothing is changed.
   * @returns null, or Redis's error.
   */
  set(text: string): string | null {
    const words = text.split(/\s+/).filter((word) => word !== "");
    if (words.length % 4 !== 0) return "Wrong number of arguments in buffer limit configuration.";
    const changes: [Class, OutputLimit][] = [];
    for (let at = 0; at < words.length; at += 4) {
      const [name = "", hard = "", soft = "", seconds = ""] = words.slice(at, at + 4);
      const of = classNamed(name);
      if (of === null) return "Invalid client class specified in buffer limit configuration.";
      const hardBytes = parseMemory(hard);
      const softBytes = parseMemory(soft);
      if (hardBytes === null || softBytes === null || !/^\d{1,9}$/.test(seconds))
        return "Error in hard, soft or soft_seconds setting in buffer limit configuration.";
      changes.push([of, limit(hardBytes, softBytes, Number(seconds))]);
    }
    for (const [name, value] of changes) this.limits[name] = value;
    const bounds = [this.limits.normal, this.limits.pubsub].flatMap((one) => [
      one.hardBytes,
      one.softBytes,
    ]);
    this.leastBytes = Math.min(...bounds.filter((bytes) => bytes > 0));
    return null;
  }
}

/** The part of a connection's output that `TotalOutput` needs. */
interface OutputHolder {
  /** The memory of the output that the client has not read. It is 0 after `drop`. */
  readonly heldBytes: number;
  /** Discards the output, and closes the connection at the end of the tick. */
  drop(): void;
}

/** The output of all clients may use this fraction of the memory, but at least `totalBytesMin`. */
const totalShare = 1 / 16;
const totalBytesMin = 2 ** 30;
/**
 * On a small node, it may use the size of the longest reply plus a quarter for the other clients.
 */
const replyFactor = 5 / 4;
/** The total is recomputed whenever the output may have grown by this fraction of its limit. */
const growthShare = 1 / 32;
/** One client's pipeline pauses at this fraction of the limit, to leave room for the others. */
const clientShare = 1 / 64;
/** A new chunk of a reply counts as at least this many bytes. */
const chunkBytesMin = 16 << 10;

/**
 * Limits the total unread output of all clients. This is necessary because a short command can
 * request the same value a million times, and one write can answer thousands of clients.
 */
export class TotalOutput {
  /** Tests may override this value. */
  bytesMax: number;
  private readonly clients: ReadonlyMap<number, { readonly output: OutputHolder }>;
  private readonly limits: OutputLimits;
  private grown = 0;

  constructor(
    clients: ReadonlyMap<number, { readonly output: OutputHolder }>,
    limits: OutputLimits,
    memoryBytes: number,
    replyBytesMax: number,
  ) {
    this.clients = clients;
    this.limits = limits;
    const usualBytes = Math.max(totalBytesMin, memoryBytes * totalShare);
    this.bytesMax = Math.min(usualBytes, replyBytesMax * replyFactor);
  }

  /** The output at which a client's later commands wait, if their replies may be long. */
  get shareBytes(): number {
    return this.bytesMax * clientShare;
  }

  /**
   * Called before `bytes` are added to a reply. Drops the output of the clients that have the most,
   * until the rest fits.
   * @param mayRefuse - True for the reply to a read, which can still become an error.
   * @throws REPLY_TOO_LARGE instead of dropping the output of that client.
   */
  grows(growing: OutputHolder, bytes: number, mayRefuse: boolean): void {
    this.grown += Math.max(bytes, chunkBytesMin);
    if (this.grown < this.bytesMax * growthShare) return;
    makeRoom(this.grown);
    this.grown = 0;
    const all = [...this.clients.values()].map(({ output }) => {
      return { output, bytes: output.heldBytes + (output === growing ? bytes : 0) };
    });
    const bytesMax = Math.max(this.bytesMax, this.limits.of(false).hardBytes);
    let excess = all.reduce((sum, one) => sum + one.bytes, 0) - bytesMax;
    if (excess <= 0) return;
    for (const one of all.sort((a, b) => b.bytes - a.bytes)) {
      if (excess <= 0) return;
      if (mayRefuse && one.output === growing) throw new StrongroomError("REPLY_TOO_LARGE");
      one.output.drop();
      excess -= one.bytes;
    }
  }
}

/** Compares the unread output of one connection with its limit. */
export class UnreadOutput {
  /** True if a reply exceeded the hard limit while it was being written. Nothing more is sent. */
  isOver = false;
  /**
   * The monotonic time in ms at which the output exceeded the soft limit, or 0 if it is below the
   * limit.
   */
  private softSinceMs = 0;
  private readonly limits: OutputLimits;
  private readonly clock: Clock;

  constructor(limits: OutputLimits, clock: Clock) {
    this.limits = limits;
    this.clock = clock;
  }

  /** True if the client must be disconnected with this many unread bytes. */
  exceeds(bytes: number, client: { readonly listens: boolean }): boolean {
    if (this.isOver) return true;
    if (bytes >= this.limits.leastBytes) return this.exceedsLimit(bytes, client.listens);
    this.softSinceMs = 0;
    return false;
  }

  private exceedsLimit(bytes: number, listens: boolean): boolean {
    const { hardBytes, softBytes, softSeconds } = this.limits.of(listens);
    if (hardBytes > 0 && bytes >= hardBytes) return true;
    if (softBytes === 0 || bytes < softBytes) {
      this.softSinceMs = 0;
      return false;
    }
    const now = this.clock.monotonicMs();
    if (this.softSinceMs === 0) this.softSinceMs = now;
    return now - this.softSinceMs > softSeconds * 1000;
  }
}
