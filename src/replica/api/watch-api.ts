/**
 * The state of the keys that clients watch for a transaction, and how it moves between nodes.
 * @module
 */

/** The state of a watched key. Only the engine creates and compares tokens. */
export interface WatchToken {
  readonly db: number;
  readonly key: Buffer;
  /** What is known so far. An expiry is noticed only by `exec`. */
  readonly state?: WatchState;
  /** Stops watching. Must be called eventually, but not before `exec` completes. */
  release(): void;
}

export type WatchState = "unchanged" | "changed" | "unknown";

/** What a node knows about a watched key after the log entry `index`. */
export interface WatchMark {
  readonly db: number;
  readonly key: Buffer;
  /** True if the key existed at the WATCH. No entry records its expiry, so EXEC must compare. */
  readonly existed: boolean;
  readonly state: WatchState;
  readonly index: number;
}

/** Moves watches between the nodes of a group, in any role. No method reads from the disk. */
export interface MovableWatches {
  mark(token: WatchToken): WatchMark;
  /**
   * Watches the key in the entries after both the mark and the applied index. If the mark is older,
   * the caller must find out what happened in between, and report it with `end`.
   */
  follow(mark: WatchMark): WatchToken;
  end(token: WatchToken, state: "changed" | "unknown"): void;
}

/**
 * `value` detects the same changes as WATCH. `record` detects any difference in what is stored,
 * including a stream's consumer groups. It may report a change falsely, and needs no `release`.
 */
export type WatchScope = "value" | "record";
