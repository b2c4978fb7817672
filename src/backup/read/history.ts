/**
 * Reads the log entries that follow a base backup in a timeline, in order, together with the data
 * keys that they need.
 * @module
 */
import { detachBuffer } from "../../base/bytes.ts";
import type { Keystore } from "../../crypto/keystore.ts";
import type { Author, BasePlace, DataKey, Progress } from "../../formats/backup/content.ts";
import type { ShippedEntry } from "../../formats/backup/entries.ts";
import { cutFromIn } from "../../formats/codec/control.ts";
import type { TimelineReader } from "./timeline.ts";

/** The keys and entries that one record adds. */
export interface EntryBatch
  extends Pick<Progress, "timeMs" | "sessions" | "lastIndex" | "logDigest"> {
  /** The record's number. */
  readonly number: number;
  /** The node that wrote the following records, if this one starts a writer epoch. */
  readonly author: Author | null;
  /** Valid until the reader is closed. */
  readonly keys: readonly DataKey[];
  /** The entries as logged, still encrypted under a log key. Valid until the next batch is read. */
  readonly entries: readonly ShippedEntry[];
  /**
   * The indexes of entries that a registration drops. The registration is always in the same
   * record.
   */
  readonly dropped: ReadonlySet<number>;
}

/** The entries after a base backup. See `entryBatches`. */
export function historyAfter(reader: TimelineReader, base: BasePlace, last: number) {
  return entryBatches(reader, base.index, base.writerEpoch, last);
}

/**
 * The entries after `index` in the records from `first` to `last`. Stops early at a gap.
 * @throws BACKUP_OBJECT_*, KEK_*, DESTINATION_*.
 */
export async function* entryBatches(
  reader: TimelineReader,
  index: number,
  first: number,
  last: number,
): AsyncGenerator<EntryBatch> {
  let applied = index;
  for await (const { header, content } of reader.records(first, last)) {
    const { timeMs, sessions, lastIndex, logDigest } = content;
    const count = content.kind === "entries" ? content.count : 0;
    if (lastIndex - count > applied) return;
    const hasNew = content.kind === "entries" && lastIndex > applied;
    const all = hasNew ? await reader.entries(header.number, content) : [];
    const entries = all.slice(all.length - (lastIndex - applied));
    const { keys, author } = content.kind === "writer-epoch" ? content : { keys: [], author: null };
    const dropped = droppedIn(entries);
    const { number } = header;
    yield { number, timeMs, sessions, lastIndex, logDigest, author, keys, entries, dropped };
    if (all.length > 0) detachBuffer(all[0].entry);
    applied = Math.max(applied, lastIndex);
  }
}

/** The record is authentic, so the MACs of its registrations do not need to be checked. */
function droppedIn(entries: readonly ShippedEntry[]): Set<number> {
  const dropped = new Set<number>();
  for (const { index, entry } of entries)
    for (let at = cutFromIn(entry, index, true) || index; at < index; at++) dropped.add(at);
  return dropped;
}

/** A set of data keys that includes all those used by a base backup's store. */
export async function keysOfBase(reader: TimelineReader, base: BasePlace): Promise<DataKey[]> {
  const keys: DataKey[] = [];
  for (let number = base.record; number >= base.writerEpoch; number--) {
    number = (await reader.record(number)).header.writerEpoch;
    const { content } = await reader.record(number);
    if (content.kind === "writer-epoch") keys.push(...content.keys);
  }
  return keys;
}

/**
 * Adds keys to a keystore. A later key replaces one with the same id, because the entry that added
 * the earlier key was lost in a recovery.
 */
export function addKeys(keystore: Keystore, keys: readonly DataKey[]): void {
  for (const { keyId, purpose, raw } of keys) {
    if (!keystore.matches(keyId, raw)) keystore.drop(keyId);
    keystore.add(keyId, purpose, raw);
  }
}
