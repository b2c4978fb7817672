/**
 * The environment of the Redis layer: clocks, randomness, digests, timers, connections to other
 * servers and process statistics. `net` implements it on Node, tests in memory.
 * @module
 */
import type { Clock, Random } from "../../base/ports.ts";

export interface ProcessStats {
  readonly pid: number;
  readonly rssBytes: number;
  readonly rssBytesPeak: number;
  readonly heapBytes: number;
  /** `heapBytes` plus the free part of the heap. */
  readonly heapReservedBytes: number;
  /** CPU seconds since startup, for all threads and for the thread that runs commands. */
  readonly cpuUser: number;
  readonly cpuSystem: number;
  readonly cpuUserMain: number;
  readonly cpuSystemMain: number;
  readonly totalMemoryBytes: number;
  /** "Linux 6.1 x86_64" */
  readonly system: string;
  readonly executable: string;
}

/** A connection to another server. Both methods reject with an error that has a `code`. */
export interface Peer {
  write(bytes: Uint8Array): Promise<void>;
  /** The next received bytes, or null once the other side has closed. */
  read(): Promise<Buffer | null>;
  close(): void;
}

export interface Host {
  readonly clock: Clock;
  readonly random: Random;
  sha256(data: Uint8Array): Buffer;
  /** Used only for data digests that are compared with Redis's, never for secrets. */
  sha1(data: Uint8Array): Buffer;
  /** Runs `job` once after the current callback of the event loop, before other I/O. */
  tick(job: () => void): void;
  /** Runs `job` once after `ms`. @returns a function that cancels it. */
  later(ms: number, job: () => void): () => void;
  processStats(): ProcessStats;
  /** Blocks the whole process, for DEBUG SLEEP. */
  block(ms: number): void;
  /** Connects to another server. The connection fails after `idleMsMax` without traffic. */
  connect(host: string, port: number, idleMsMax: number): Promise<Peer>;
  /** Reports that the server closed a connection because of a limit. */
  disconnected(address: string, reason: string): void;
  /** Reports a bug that occurred while a command was running. The report contains no user data. */
  report(error: unknown): void;
}
