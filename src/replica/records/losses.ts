/**
 * Makes listings and queries fail if a corrupted record may be missing from their results, until an
 * operator accepts the loss. Hazard: the name in such a record is unreadable too, so a copy or a
 * cleanup would miss the key unnoticed. Failing at once would hide the readable keys instead.
 * See docs/design/storage.md#corruption.
 * @module
 */
import { StrongroomError } from "../../base/errors.ts";
import { CommandError } from "../../state/keyspace/errors.ts";
import type { RecordLoader } from "./record-loader.ts";

/**
 * Is added to the cursors of a listing once it has skipped a record, so that the node needs no
 * state for it. Lua still prints such a cursor exactly.
 */
const shortMark = 1n << 40n;
const positionBits = 32n;

/** Visits the keys at a position, and returns the next one, which is 0 at the end. */
export type ListingStep = (position: bigint, skipped: (physical: Buffer) => void) => bigint;

/** The part of the scrubber's file that remembers the acceptance across restarts. */
interface LossFile {
  readonly record: { readonly corrupted: readonly number[]; readonly acceptedRecords: number };
  save(changes: { acceptedRecords: number }): Promise<void>;
}

export class Losses {
  private readonly loader: Pick<RecordLoader, "corruptedRecords">;
  private readonly file: LossFile;

  constructor(loader: Losses["loader"], file: LossFile) {
    this.loader = loader;
    this.file = file;
  }

  /** Accepts the corruption that is known now. That lasts until the store is intact again. */
  accept(): Promise<void> {
    const { loader, file } = this;
    // A corrupted page of a collection is not among the loader's records.
    const known = Math.max(loader.corruptedRecords, Math.min(1, file.record.corrupted.length));
    return file.save({ acceptedRecords: Math.max(known, file.record.acceptedRecords) });
  }

  private get areAccepted(): boolean {
    const { acceptedRecords } = this.file.record;
    return acceptedRecords > 0 && this.loader.corruptedRecords <= acceptedRecords;
  }

  /** Call if a result lacks a corrupted record. @throws CommandError unless that is accepted. */
  requireAccepted(): void {
    if (this.areAccepted) return;
    throw new CommandError(`ERR ${new StrongroomError("STORE_RESULT_INCOMPLETE").explain()}`);
  }

  /**
   * Takes one step of a listing. If any step has skipped a record, one more follows the last.
   * @param matters - False for a record that the listing would not have returned anyway.
   * @throws CommandError in that additional step.
   */
  step(cursor: bigint, step: ListingStep, matters: (physical: Buffer) => boolean): bigint {
    if (cursor === shortMark) {
      this.requireAccepted();
      return 0n;
    }
    let isShort = cursor >> positionBits === shortMark >> positionBits;
    const next = step(isShort ? cursor - shortMark : cursor, (physical) => {
      isShort ||= matters(physical) && !this.areAccepted;
    });
    return isShort ? next + shortMark : next;
  }
}
