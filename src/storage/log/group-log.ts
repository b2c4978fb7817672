/**
 * The log of a group as the node uses it: a replicated log with the operations that remove old data
 * from its files. The embedded log has files of its own. A node sees only the entries of a shared
 * log, so `SharedGroupLog` counts them as they pass.
 * @module
 */
import type { LogIndex } from "../../base/brand.ts";
import { entryHeaderBytes, entryHeaderIn, opcode } from "../../formats/codec/log-entry.ts";
import type { ClusterLog } from "./cluster-log.ts";
import type { AppendDone, EntryCopy, LogEntry, ReplicatedLog } from "./log.ts";
import type { SegmentLog } from "./segments/open.ts";
import type { LogKeyUsage } from "./segments/usage.ts";

/** File-related features, which are documented in `SegmentLog`. */
type FileFeatures =
  | "removableBytes"
  | "preparedBytes"
  | "keepFreeFiles"
  | "holdsRetiredFiles"
  | "confirmLast"
  | "fileCount"
  | "usage"
  | "clear"
  | "retireFiles"
  | "forbidReuse";

export interface GroupLog extends ReplicatedLog, Pick<SegmentLog, FileFeatures> {}

/** Consecutive entries that use the same key. */
interface Stretch {
  readonly keyId: number;
  readonly first: number;
  entries: number;
  bytes: number;
}

/** A shared log. It uses no space on this node's disk, and has no files that could be reused. */
export class SharedGroupLog implements GroupLog {
  readonly shared: ClusterLog;
  readonly removableBytes = 0;
  readonly preparedBytes = 0;
  readonly holdsRetiredFiles = false;
  readonly fileCount = 0;
  private stretches: Stretch[] = [];
  private counted = 0;
  /** Entries up to this one must not be kept for longer than necessary. */
  private unwanted = 0;

  constructor(shared: ClusterLog) {
    this.shared = shared;
  }

  get first(): LogIndex {
    return this.shared.first;
  }
  get last(): LogIndex {
    return this.shared.last;
  }
  get bytes(): number {
    return this.shared.bytes;
  }
  get mayRead(): boolean {
    return this.shared.mayRead;
  }

  start(): Promise<void> {
    return this.shared.start();
  }

  append(entry: Uint8Array, done: AppendDone): void {
    const keyId = dataKeyOf(entry);
    const { length } = entry;
    this.shared.append(entry, (error, index) => {
      if (error === null) this.count(index, keyId, length);
      done(error, index);
    });
  }

  async *follow(from: LogIndex, to?: LogIndex): AsyncGenerator<LogEntry> {
    for await (const read of this.shared.follow(from, to)) {
      this.count(read.index, dataKeyOf(read.entry), read.entry.length);
      yield read;
    }
  }

  async *copiesOf(index: LogIndex, waitMs: number): AsyncGenerator<EntryCopy> {
    yield* this.shared.copiesOf?.(index, waitMs) ?? [];
  }

  private count(index: number, keyId: number | null, bytes: number): void {
    if (index <= this.counted) return;
    this.counted = index;
    if (keyId === null) return;
    const newest = this.stretches.at(-1);
    if (newest?.keyId === keyId) {
      newest.entries++;
      newest.bytes += bytes;
    } else this.stretches.push({ keyId, first: index, entries: 1, bytes });
  }

  barrier(): Promise<void> {
    return this.shared.barrier();
  }

  truncate(before: LogIndex): Promise<void> {
    const { shared, unwanted } = this;
    return shared.first <= unwanted ? shared.purge(before) : shared.truncate(before);
  }

  keep(from: number): void {
    this.shared.keep(from);
  }

  close(): Promise<void> {
    return this.shared.close();
  }

  /**
   * The entries that this process has seen and that the log still has. Entries from before its
   * startup count only after `follow` has read them.
   */
  usage(): LogKeyUsage[] {
    const { first } = this;
    this.stretches = this.stretches.filter((one) => one.first + one.entries > first);
    const found = new Map<number, { entries: number; bytes: number }>();
    for (const stretch of this.stretches) {
      const share = Math.min(1, (stretch.first + stretch.entries - first) / stretch.entries);
      const { entries, bytes } = found.get(stretch.keyId) ?? { entries: 0, bytes: 0 };
      found.set(stretch.keyId, {
        entries: entries + Math.ceil(stretch.entries * share),
        bytes: bytes + Math.ceil(stretch.bytes * share),
      });
    }
    return [...found].map(([keyId, count]) => ({ keyId, ...count, files: [] }));
  }

  /** The current entries are deleted as soon as they are in the stores of all live nodes. */
  clear(before: LogIndex): Promise<void> {
    this.unwanted = this.last;
    return this.truncate(before);
  }

  keepFreeFiles(): void {}
  confirmLast(): void {}
  forbidReuse(): void {}
  async retireFiles(): Promise<void> {}
}

/** The key id of a data entry, or 0 if it is unencrypted; null for a control entry. */
function dataKeyOf(entry: Uint8Array): number | null {
  const keyId = entryHeaderIn(Buffer.from(entry.buffer, entry.byteOffset, entry.length))?.keyId;
  const isControl = keyId === 0 && entry[entryHeaderBytes] !== opcode.batch;
  return keyId === undefined || isControl ? null : keyId;
}
