/**
 * Estimates how many bytes of pages a rehearsed write will make dirty. They stay in memory until
 * the next flush. A short command can change a whole collection, so the node refuses it before it
 * is in the log.
 * @module
 */
import { StrongroomError } from "../../../base/errors.ts";
import { commandChangeMax } from "../types/copy.ts";

export class RehearsedChanges {
  /** Limit for one command, in addition to the size of its arguments. */
  bytesMax = commandChangeMax;
  /** The estimate for the current command. */
  bytes = 0;
  /** True if the command has deleted a key. It then fills a new collection in its place. */
  replaces = false;
  private limit = Number.POSITIVE_INFINITY;

  begin(argumentBytes: number): void {
    this.bytes = 0;
    this.replaces = false;
    this.limit = this.bytesMax + argumentBytes;
  }

  /** Until the next `begin`, nothing is refused. */
  end(): void {
    this.limit = Number.POSITIVE_INFINITY;
  }

  /** @throws COMMAND_CHANGES_TOO_MUCH */
  add(bytes: number): void {
    this.bytes += bytes;
    if (this.bytes > this.limit) throw new StrongroomError("COMMAND_CHANGES_TOO_MUCH");
  }
}
