/**
 * Measures the latency of reads, from the arrival of a request until its reply is ready. That
 * includes waiting for the event loop, the disk, the client's earlier writes and the leader lease.
 * Hazard: reading the clock for each command would cost as much as a short read itself. The unit of
 * measurement is therefore a chunk of received bytes, and a busy node samples the chunks.
 * @module
 */
import type { Clock } from "../../base/ports.ts";
import { callsPerSample } from "../../base/sampling.ts";
import { Histogram } from "../../replica/counters/histogram.ts";

/** Sampling restarts this often, so the first clients to be served after a stall are all timed. */
const windowMs = 100;
/** The kernel measures time in ticks of up to 10 ms, so a smaller delay may be a rounding error. */
const kernelTickMs = 10;

/** A chunk whose reads are timed. */
export interface Arrival {
  /** On the monotonic clock. */
  readonly atMs: number;
  /** The number of chunks that this one represents. */
  readonly weight: number;
}

interface Source {
  /** The time since the kernel last received data on this socket, or 0 if it is unknown. */
  readonly receivedAgoMs?: number;
}

/** The measurements of all connections. */
export class ReadLatency {
  readonly durations = new Histogram();
  private readonly clock: Clock;
  private windowStartMs = 0;
  private chunks = 0;

  constructor(clock: Clock) {
    this.clock = clock;
  }

  /** @param tickMs - The time of the current tick. @returns null unless the chunk is sampled. */
  arrivalAt(source: Source, tickMs: number): Arrival | null {
    if (Math.abs(tickMs - this.windowStartMs) >= windowMs) {
      this.windowStartMs = tickMs;
      this.chunks = 0;
    }
    const weight = callsPerSample(++this.chunks);
    if (weight === 0) return null;
    const { receivedAgoMs = 0 } = source;
    const queuedMs = receivedAgoMs > kernelTickMs ? receivedAgoMs : 0;
    return { atMs: this.clock.monotonicMs() - queuedMs, weight };
  }

  add({ atMs, weight }: Arrival, reads: number): void {
    this.durations.add(this.clock.monotonicMs() - atMs, reads * weight);
  }

  timerFor(source: Source): ReadTimer {
    return new ReadTimer(this, source);
  }
}

/** The measurement of one connection. */
export class ReadTimer {
  /** The chunk that is being parsed, or null if it is not sampled. */
  arrival: Arrival | null = null;
  /** The number of reads that have been answered since the last call to `record`. */
  answered = 0;
  private readonly latency: ReadLatency;
  private readonly source: Source;

  constructor(latency: ReadLatency, source: Source) {
    this.latency = latency;
    this.source = source;
  }

  received(tickMs: number): void {
    this.arrival = this.latency.arrivalAt(this.source, tickMs);
  }

  /** Records the answered reads as part of the chunk in which they arrived. */
  record(arrival: Arrival | null): void {
    if (arrival !== null && this.answered > 0) this.latency.add(arrival, this.answered);
    this.answered = 0;
  }

  /**
   * Called when the connection stops parsing.
   * @param isOwnWait - True if the client is blocked or is not reading its replies. The node is not
   *   responsible for that delay, so the rest of the chunk is not timed.
   */
  paused(isOwnWait: boolean): void {
    this.record(this.arrival);
    if (isOwnWait) this.arrival = null;
  }
}
