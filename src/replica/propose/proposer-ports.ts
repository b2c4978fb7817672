/**
 * The parts of a group that the proposer needs: the entry sealer, the applier, the log and the
 * clock.
 * @module
 */
import type { Clock } from "../../base/ports.ts";
import type { RequestLimits } from "../../state/keyspace/memory-limits.ts";
import type { ReplicatedLog } from "../../storage/log/log.ts";
import type { CommandProbe } from "../counters/latency-probe.ts";
import type { CommitDelay } from "./commit-delay.ts";
import type { PendingBatch } from "./pending-batch.ts";

/** Turns a batch into an entry of the node's current session. */
export interface EntrySealer {
  /**
   * Continues after the last applied entry. The log must not contain any entry that was sealed
   * after it.
   * @returns the last applied sequence number of the session.
   */
  restart(): number;
  readonly session: bigint;
  /** Digest of the log before the next entry. */
  readonly previous: Uint8Array;
  /** Sets `keyId` of the batch, and returns its entry. */
  seal(batch: PendingBatch, log: ReplicatedLog): Buffer;
}

/** Receives the proposer's batches once their outcome is known. */
export interface Applier {
  /** Called before the first batch of a session is proposed, and possibly again later. */
  entered(session: bigint): void;
  /** Applies a durable batch, then calls `release`. */
  committed(batch: PendingBatch, index: number): void;
  /** Answers a batch that is not in the log and never will be, unless it `isInDoubt`. */
  failed(batch: PendingBatch, error: Error): void;
  /** True while a control entry's effects are not yet durable. `wake` is called once they are. */
  readonly settling: boolean;
}

/** Observes the entries that this node appends, for the backup. */
export interface EntryTap {
  /**
   * @param entry - Valid only during the call. @param timeMs - The state machine's time after the
   *   entry.
   */
  sent(batch: object, entry: Buffer, timeMs: number): void;
  /** @param index - The entry's index, or 0 if it is not known to be in the log. */
  ended(batch: object, index: number): void;
}

export interface ProposerDeps {
  readonly log: ReplicatedLog;
  /** Throws while the clock is implausible, so that nothing is proposed. */
  readonly clock: Clock;
  readonly sealer: EntrySealer;
  readonly applier: Applier;
  /** `timeMs` is the highest applied timestamp, in milliseconds. */
  readonly machine: { readonly timeMs: number };
  /**
   * `backpressure` is true while no more entries may be applied until a flush finishes. `wake` is
   * called when it ends.
   */
  readonly flusher: { readonly backpressure: boolean };
  /** Runs a function at the end of the current event loop tick. */
  readonly defer: (run: () => void) => void;
  /** Only a log in etcd has one. */
  readonly commitDelay?: CommitDelay | null;
  readonly probe: CommandProbe;
  /** The limits for each request in a new batch, and the memory of the machine or container. */
  readonly settings: RequestLimits & { readonly memoryBytes?: number };
}
