/**
 * The alarms about lost data that no operator has acknowledged yet. The file is in the state
 * directory, so it survives a restart, and the replacement of the data directory. See "State
 * directory" in docs/formats/files.md.
 *
 * Hazard: the node goes on to destroy the evidence, for example by overwriting the discarded end of
 * its log. The file is therefore durable before `add` returns.
 * @module
 */
import { type AlarmEvent, isAlarmEvent } from "../../base/alarm.ts";
import { StrongroomError } from "../../base/errors.ts";
import type { Disk } from "../../base/ports.ts";
import { isSystemError } from "../../platform/disk/path-errors.ts";

const version = 1;

/** The time of each alarm's first occurrence. It may include alarms of a later version. */
type Times = ReadonlyMap<string, number>;

interface AlarmPlace {
  readonly disk: Disk;
  readonly path: string;
  /** Reports that the file cannot be read or written. */
  readonly failed: (cause: Error | string) => void;
}

function decode(text: string): Times | null {
  try {
    const read = JSON.parse(text);
    const times = new Map(Object.entries<number>(read.alarms));
    const isTime = (ms: number) => Number.isSafeInteger(ms) && !Number.isNaN(+new Date(ms));
    return read.version === version && [...times.values()].every(isTime) ? times : null;
  } catch (error) {
    if (error instanceof SyntaxError || error instanceof TypeError) return null;
    throw error;
  }
}

export class AlarmFile {
  private times: Times = new Map();
  /** Null if the alarms are kept only in memory. */
  private place: AlarmPlace | null = null;
  /** True if the file may differ from `times`. */
  private isDirty = false;

  /** When each alarm first occurred, in milliseconds since 1970. */
  get unacknowledged(): ReadonlyMap<AlarmEvent, number> {
    return new Map(
      [...this.times].flatMap(([name, ms]) => (isAlarmEvent(name) ? [[name, ms]] : [])),
    );
  }

  load(place: AlarmPlace): void {
    const { disk, path, failed } = place;
    this.place = place;
    try {
      if (disk.status(path) === null) return;
      const times = decode(disk.readFile(path).toString());
      this.times = times ?? new Map();
      this.isDirty = times === null;
      if (times === null) failed(`${path} is corrupted`);
    } catch (error) {
      if (!isSystemError(error)) throw error;
      failed(error);
    }
  }

  /** If the file cannot be written, the alarm stays in memory, and `close` tries again. */
  add(event: AlarmEvent, atMs: number): void {
    if (this.times.has(event)) return;
    this.times = new Map([...this.times, [event, atMs]]);
    this.isDirty = true;
    this.save();
  }

  /** @throws STATE_DIR_UNUSABLE, in which case the alarm remains. */
  remove(event: AlarmEvent): void {
    const rest = new Map(this.times);
    if (!rest.delete(event)) return;
    const cause = this.write(rest);
    if (cause !== null)
      throw new StrongroomError("STATE_DIR_UNUSABLE", `alarms.json: ${cause.code}`, { cause });
    this.times = rest;
  }

  /** Later alarms stay in memory. */
  close(): void {
    this.save();
    this.place = null;
  }

  private save(): void {
    const error = this.isDirty ? this.write(this.times) : null;
    if (error !== null) this.place?.failed(error);
  }

  /** @returns the disk's error, or null. */
  private write(times: Times): NodeJS.ErrnoException | null {
    const text = `${JSON.stringify({ version, alarms: Object.fromEntries(times) })}\n`;
    try {
      this.place?.disk.replaceFile(this.place.path, Buffer.from(text));
      this.isDirty = false;
      return null;
    } catch (error) {
      if (!isSystemError(error)) throw error;
      return error;
    }
  }
}
