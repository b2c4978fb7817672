/**
 * Limits of the log in etcd.
 * @module
 */

export interface EtcdLogLimits {
  /**
   * How long a leader may serve reads after a renewal, in milliseconds. Another node takes over
   * after a little more than this time of silence.
   */
  readonly validMs: number;
  /**
   * If true, every read is confirmed by etcd. Needed if a hypervisor may pause the machine without
   * advancing its clocks.
   */
  readonly confirmReads: boolean;
  /** Larger entries are written in parts of this size. etcd refuses requests above 1.5 MiB. */
  readonly partBytesMax: number;
  /** Larger entries are refused with LOG_ENTRY_SIZE. */
  readonly entryBytesMax: number;
  /** Limit for entries that are not yet durable. Above it, appends fail with LOG_BUSY. */
  readonly pendingBytesMax: number;
  /** An entry is deleted only once it is in the stores of this many nodes. It may change. */
  readonly storesMin: number;
  /**
   * A log of this many entries counts as a shortage of space. etcd keeps every key in memory, and
   * visits all of them in each compaction, however small the entries are.
   */
  readonly keptEntriesMax: number;
  /** etcd's quota in bytes, for servers that do not report it (before etcd 3.6). */
  readonly quotaBytes: number;
}

const mebibyte = 1 << 20;

export const etcdLogDefaults: EtcdLogLimits = {
  validMs: 2000,
  confirmReads: false,
  partBytesMax: mebibyte,
  entryBytesMax: 64 * mebibyte,
  pendingBytesMax: 64 * mebibyte,
  storesMin: 2,
  keptEntriesMax: 500_000,
  quotaBytes: 2048 * mebibyte,
};
