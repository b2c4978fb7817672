/**
 * The counters and the slow log entries that the server keeps for INFO and SLOWLOG.
 * @module
 */

/** Statistics for one command for INFO commandstats. */
export interface CommandStats {
  calls: number;
  /** The number of reads so far, which determines which reads are timed. */
  runs: number;
  usec: number;
  rejected: number;
  failed: number;
}

/** One entry of SLOWLOG GET. */
export interface SlowEntry {
  readonly id: number;
  readonly unixSeconds: number;
  readonly usec: number;
  readonly args: readonly string[];
  readonly address: string;
  readonly name: string;
}

/** Counters for INFO stats; CONFIG RESETSTAT clears them. */
export interface ServerStats {
  connections: number;
  commands: number;
  inputBytes: number;
  outputBytes: number;
  rejected: number;
  evictedClients: number;
  /** The number of clients that were disconnected because of their input, or their output. */
  inputLimitClients: number;
  outputLimitClients: number;
  errors: number;
  reads: number;
  writes: number;
  /** The time spent on active expiry. */
  expiryMs: number;
  /** The number of commands added to the slow log, their total time, and the longest time. */
  slowCommands: number;
  slowMs: number;
  slowMsMax: number;
}
