/**
 * The messages of `cluster doctor`: between nodes, and between a node and its operator. All of them
 * are JSON-serializable.
 * @module
 */
import type { FailingJob } from "../../base/job.ts";
import type { StorageReport } from "../../storage/log/cluster-log.ts";
import type { KeyringInfo } from "./key-api.ts";
import type { MachineReport } from "./machine-api.ts";

export interface ExaminedNode {
  readonly nodeId: string;
  /** The last entry that the node has applied. */
  readonly index: number;
  /** Ids of the nodes whose position is not part of this node's history. */
  readonly lacks: readonly string[];
  /** The result of checking all KEKs; null if the check timed out. */
  readonly keyring: KeyringInfo | null;
  /** Null if the node did not report it in time. */
  readonly directory: DirectoryView | null;
  readonly etcdRefusals: readonly string[];
}

/** The directory as one node sees it. */
export interface DirectoryView {
  readonly endpoints: readonly string[];
  /** See `StorageReport.clusterId`. */
  readonly id: string;
  /** The explained `GroupDirectory.problem`; empty if there is none. */
  readonly problem: string;
}

export interface Examination {
  readonly storage: StorageReport;
  /** Null unless the directory is separate from the group's own storage. */
  readonly directory: Omit<StorageReport, "copies"> | null;
  readonly nodes: readonly ExaminedNode[];
  /** Absent with an external etcd. */
  readonly machines?: MachineReport;
}

/** One of `count` equal ranges of the keys, in the order of their physical keys. */
export interface KeyRange {
  /** From 0 to `count` - 1. */
  readonly number: number;
  readonly count: number;
}

/** A node's reply to a request for the digest of its data. */
export interface DigestReport {
  readonly appliedIndex: number;
  /** Number of keys that the node has hashed in the range, and its total number of keys. */
  readonly scanned: number;
  readonly keys: number;
  /** True if the node can compute the digest right after any later entry. */
  readonly isReady: boolean;
  /**
   * Null until the node has applied the entry. Stays null if it was already past it or was not
   * ready.
   */
  readonly result: { readonly keys: number; readonly digest: string } | null;
}

interface ComparedReplica {
  readonly nodeId: string;
  readonly scanned: number;
  readonly keys: number;
  /**
   * Nodes with identical data get the same number, starting at 1. It is 0 if the node has no
   * result.
   */
  readonly variant: number;
  /** The reason why the node has no result; empty if the cause lies elsewhere. */
  readonly failure: string;
}

export interface Comparison {
  readonly isDone: boolean;
  /** The entry at which the nodes were compared, or 0 if none was chosen. */
  readonly index: number;
  readonly replicas: readonly ComparedReplica[];
}

/** What the home and the directory refuse to a node, according to its `accessChecks`. */
export function etcdRefusalsIn(jobs: readonly FailingJob[] = []): string[] {
  return jobs.filter(({ name }) => name.endsWith("etcd-access")).map(({ problem }) => problem);
}
