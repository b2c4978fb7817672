/**
 * What the scrubber remembers across restarts: its position, its findings, and the time of the last
 * repair. The file is in the state directory, so a failing data disk cannot erase it. Its loss
 * only repeats work, so a node whose file is unusable starts without it. See "State
 * directory" in docs/formats/files.md.
 * @module
 */
import type { Disk } from "../../base/ports.ts";
import { TurnQueue } from "../../base/turn-queue.ts";
import { isSystemError } from "../../platform/disk/path-errors.ts";

/** Times are milliseconds since 1970, or 0 for never. */
interface ScrubRecord {
  /** When the current or the last pass began, and when the last one was complete. */
  readonly beganMs: number;
  readonly completedMs: number;
  /** The numbers of the segments that are left in the current pass, or 0 between passes. */
  readonly next: number;
  readonly last: number;
  /** The segments in which corruption was found. */
  readonly corrupted: readonly number[];
  /** The number of corrupted records whose loss an operator has accepted. */
  readonly acceptedRecords: number;
  /** When a corrupted store was last replaced by a copy. */
  readonly repairedMs: number;
  /** True from the deletion of a corrupted store until there is a new one. */
  readonly isRebuilding: boolean;
}

export const neverScrubbed: ScrubRecord = {
  beganMs: 0,
  completedMs: 0,
  next: 0,
  last: 0,
  corrupted: [],
  acceptedRecords: 0,
  repairedMs: 0,
  isRebuilding: false,
};

const version = 1;

interface ScrubPlace {
  readonly disk: Disk;
  readonly path: string;
  /** Reports that the file cannot be read or written. */
  readonly failed: (cause: Error | string) => void;
}

function decode(text: string): ScrubRecord | null {
  try {
    const { beganMs, completedMs, next, last, corrupted, repairedMs, ...rest } = JSON.parse(text);
    const { acceptedRecords = 0 } = rest;
    const numbers = [beganMs, completedMs, next, last, repairedMs, acceptedRecords, ...corrupted];
    const isValid = numbers.every((one) => Number.isSafeInteger(one) && one >= 0);
    if (rest.version !== version || !isValid || !Array.isArray(corrupted)) return null;
    const isRebuilding = rest.isRebuilding === true;
    return {
      beganMs,
      completedMs,
      next,
      last,
      corrupted,
      acceptedRecords,
      repairedMs,
      isRebuilding,
    };
  } catch (error) {
    if (error instanceof SyntaxError || error instanceof TypeError) return null;
    throw error;
  }
}

export class ScrubFile {
  private current = neverScrubbed;
  private isDirty = false;
  /** Null if the record is kept only in memory. */
  private place: ScrubPlace | null = null;
  private readonly turns = new TurnQueue();
  private isFailing = false;

  get record(): ScrubRecord {
    return this.current;
  }

  load(place: ScrubPlace): void {
    const { disk, path, failed } = place;
    this.place = place;
    try {
      if (disk.status(path) === null) return;
      const record = decode(disk.readFile(path).toString());
      if (record === null) failed(`${path} is corrupted`);
      this.current = record ?? neverScrubbed;
    } catch (error) {
      if (!isSystemError(error)) throw error;
      failed(error);
    }
  }

  /** Changes `record`. The next `save` or `close` writes it. */
  update(changes: Partial<ScrubRecord>): void {
    const isHealed = changes.corrupted?.length === 0;
    this.current = { ...this.current, ...changes, ...(isHealed && { acceptedRecords: 0 }) };
    this.isDirty = true;
  }

  /** Changes `record` immediately. Resolves once the file is written, or has failed. */
  save(changes: Partial<ScrubRecord> = {}): Promise<void> {
    this.update(changes);
    return this.turns.run(async () => {
      this.isDirty = false;
      const { place } = this;
      const text = `${JSON.stringify({ version, ...this.record })}\n`;
      try {
        await place?.disk.replaceFileAsync(place.path, Buffer.from(text));
        this.isFailing = false;
      } catch (error) {
        if (!isSystemError(error)) throw error;
        if (!this.isFailing) place?.failed(error);
        this.isFailing = true;
      }
    });
  }

  /** Writes the last changes. Later ones stay in memory. */
  async close(): Promise<void> {
    if (this.isDirty) await this.save();
    await this.turns.run(async () => {
      this.place = null;
    });
  }
}
