/**
 * A transaction with watched keys, from EXEC until its reply. The conditions in its log entry can
 * fail although no watched key has changed, for example if a pending write deletes another key of
 * the same bucket. The transaction has then had no effect on any replica, and is proposed again at
 * a position that fewer writes can precede. See docs/design/commands.md#watch.
 * @module
 */
import { absentOrdinal, type Watch } from "../formats/codec/batch.ts";
import { CommandError } from "../state/keyspace/errors.ts";
import type { Placement, TransactionGuard } from "./propose/pending-batch.ts";
import { type Token, type WatchedKeys, watchInterrupted } from "./read/watched-keys.ts";

/** The placement of each attempt. Only the expiry of a key can make `first` fail. */
const placements: readonly Placement[] = ["anywhere", "early", "first", "first"];

/** No key was ever modified at this position. */
const impossible = { index: 0, ordinal: absentOrdinal - 1 };

export class WatchedTransaction implements TransactionGuard {
  private readonly keys: WatchedKeys;
  private readonly repeat: () => void;
  readonly watches: readonly Token[];
  private attempt = 0;

  /** @param repeat - Submits the transaction again, after the current log entry. */
  constructor(keys: WatchedKeys, watches: readonly Token[], repeat: () => void) {
    this.keys = keys;
    this.watches = watches;
    this.repeat = repeat;
  }

  get placement(): Placement {
    return placements[this.attempt];
  }

  /** Call if a pending write can change a key in a way that the conditions would miss. */
  awaitPendingWrites(): void {
    this.attempt = Math.max(this.attempt, placements.indexOf("first"));
  }

  /** True if no key has changed so far. @throws CommandError if the answer is unknown. */
  holds(): boolean {
    if (!this.keys.hold(this.watches)) return false;
    if (this.attempt === placements.length) throw watchInterrupted();
    return true;
  }

  conditions(): readonly Watch[] {
    try {
      if (this.holds()) return this.watches;
    } catch (error) {
      // The next attempt reports it to the client.
      if (!(error instanceof CommandError)) throw error;
    }
    return this.watches.map(({ database, key }) => ({ database, key, ...impossible }));
  }

  retry(): boolean {
    if (this.watches.some(({ state, scope }) => state === "changed" || scope === "record"))
      return false;
    this.attempt++;
    this.repeat();
    return true;
  }
}
