/**
 * Reads the head of a timeline, and the writer epochs with their backup keys. A writer never
 * encrypts under a key that it has read here, because the destination could supply an old key or
 * one of its own. Unlike `TimelineReader`, this module does not cache keys, stops at the first KEK
 * that works, and retries only where it reads many timelines.
 * @module
 */
import { isStrongroomError, StrongroomError } from "../../base/errors.ts";
import { retry } from "../../base/retry.ts";
import { availableFirst, type Kek } from "../../control/deks.ts";
import { type Author, type Content, zeroDataKeys } from "../../formats/backup/content.ts";
import { backupKeyBinding, decodeKeyObject, type KeyObject } from "../../formats/backup/key.ts";
import {
  parseObjectName,
  recordName,
  type TimelineName,
  timelinePrefix,
  writerEpochPrefix,
} from "../../formats/backup/names.ts";
import {
  openRecord,
  type RecordHeader,
  readRecordHeader,
  recordDigest,
} from "../../formats/backup/record.ts";
import type { Primitives } from "../../platform/crypto/primitives.ts";
import { keepAliveTime } from "../../platform/process/scheduler.ts";
import { forAll } from "../for-all.ts";
import { headNumberOf, type Lister, timelinesWithKeys } from "../read/listing.ts";
import { isCorruption, lacksKek } from "../read/source.ts";

/** The delay is shorter than `answerMsMax`, and the deadline short enough for a node's start. */
const kekRetries = {
  backoff: 1000,
  deadlineMs: 15_000,
  retryIf: (error: Error) => isStrongroomError(error, "KEK_UNAVAILABLE"),
};

export interface Reader extends Lister {
  readonly primitives: Primitives;
  readonly keks: readonly Kek[];
}

export type StoredKey = KeyObject & { readonly name: string };

export interface ReadRecord {
  readonly header: RecordHeader;
  readonly digest: Buffer;
  /** If the record starts a writer epoch, its data keys have been zeroed. */
  readonly content: Content;
}

/** The key objects of a timeline, or of one writer epoch. Corrupted objects are omitted. */
export async function keysOf(reader: Reader, place: TimelineName, writerEpoch?: number) {
  const { objects, signal } = reader;
  const prefix =
    writerEpoch === undefined
      ? timelinePrefix(place, "keys")
      : writerEpochPrefix(place, "keys", writerEpoch);
  const byWriterEpoch = new Map<number, StoredKey[]>();
  await forAll(await objects.list(prefix, { signal }), async ({ name }) => {
    const bytes = parseObjectName(name) === null ? null : await objects.get(name, { signal });
    if (bytes === null) return;
    try {
      const key = { ...decodeKeyObject(bytes, name), name };
      byWriterEpoch.getOrInsert(key.writerEpoch, []).push(key);
    } catch (error) {
      if (!isStrongroomError(error, "BACKUP_OBJECT_DAMAGED")) throw error;
    }
  });
  return byWriterEpoch;
}

/** @returns null if this KEK did not wrap the key. @throws any other KEK error. */
export async function unwrapWith(kek: Kek, key: KeyObject): Promise<Buffer | null> {
  if (kek.id !== key.wrap.kekId) return null;
  try {
    return await kek.unwrap(key.wrap.bytes, backupKeyBinding(key.database, key.writerEpoch));
  } catch (error) {
    if (!isStrongroomError(error, "KEK_WRONG")) throw error;
    return null;
  }
}

interface Sealed {
  readonly header: RecordHeader;
  readonly bytes: Buffer;
}

async function fetchRecord(reader: Reader, place: TimelineName, number: number) {
  const { objects, signal } = reader;
  const bytes = await objects.get(recordName(place, number), { signal });
  return bytes === null ? null : { header: readRecordHeader(bytes, place, number), bytes };
}

/** Calls `use` with the backup key that opens the record, and zeroes the key afterwards. */
async function withKey<T>(
  { keks, primitives }: Reader,
  { header, bytes }: Sealed,
  keys: readonly StoredKey[],
  use: (content: Content, key: Buffer) => T | Promise<T>,
): Promise<T> {
  let failure: unknown = null;
  for (const kek of availableFirst(keks))
    for (const stored of keys) {
      const key = await unwrapWith(kek, stored).catch((error) => {
        // A KEK that is merely down may still open the record, whatever the others say.
        if (failure === null || lacksKek(failure)) failure = error;
        return null;
      });
      try {
        const content = key === null ? null : openRecord(primitives, key, header, bytes);
        if (content === null) continue;
        zeroDataKeys(content);
        return await use(content, key as Buffer);
      } finally {
        key?.fill(0);
      }
    }
  if (failure !== null) throw failure;
  const name = recordName(header, header.number);
  if (keys.length === 0) throw new StrongroomError("BACKUP_OBJECT_MISSING", `the key of ${name}`);
  const kekIds = keys.map(({ wrap }) => wrap.kekId);
  if (keks.some(({ id }) => kekIds.includes(id)))
    throw new StrongroomError("BACKUP_OBJECT_DAMAGED", name);
  throw new StrongroomError("KEK_WRONG", `${name} can only be opened with ${kekIds.join(", ")}`);
}

/**
 * True if a record of the node's own timeline cannot be opened, and retrying would not help. A
 * disabled KEK is no reason to give that timeline up, because it can be enabled again.
 */
export const isUnreadable = (error: unknown): error is StrongroomError =>
  isCorruption(error) || isStrongroomError(error, "KEK_WRONG");

/** Like `orUnreadable`, for a record of another timeline. */
export function orClosed<T>(reading: Promise<T>): Promise<T | null> {
  return reading.catch((error) => {
    if (!isCorruption(error) && !lacksKek(error)) throw error;
    return null;
  });
}

/** The result of `reading`, or null if it fails with an error of `isUnreadable`. */
export function orUnreadable<T>(reading: Promise<T>): Promise<T | null> {
  return reading.catch((error) => {
    if (!isUnreadable(error)) throw error;
    return null;
  });
}

/** @throws the errors of `isUnreadable`; DESTINATION_*, KEK_*. */
export async function readRecord(
  reader: Reader,
  place: TimelineName,
  number: number,
): Promise<ReadRecord> {
  const sealed = await fetchRecord(reader, place, number);
  if (sealed === null)
    throw new StrongroomError("BACKUP_OBJECT_MISSING", recordName(place, number));
  const { header, bytes } = sealed;
  const keys = (await keysOf(reader, place, header.writerEpoch)).get(header.writerEpoch) ?? [];
  const content = await withKey(reader, sealed, keys, (opened) => opened);
  return { header, digest: recordDigest(reader.primitives, bytes), content };
}

/** @returns null if the timeline has no records. @throws the same errors as `readRecord`. */
export async function readHead(reader: Reader, place: TimelineName): Promise<ReadRecord | null> {
  const number = await headNumberOf(reader, place);
  return number === 0 ? null : readRecord(reader, place, number);
}

/** The node that wrote a record. @throws the same errors as `readRecord`. */
export async function readAuthor(reader: Reader, record: ReadRecord): Promise<Author> {
  const { header } = record;
  const isWriterEpoch = header.writerEpoch === header.number;
  const { content } = isWriterEpoch ? record : await readRecord(reader, header, header.writerEpoch);
  if (content.kind === "writer-epoch") return content.author;
  throw new StrongroomError("BACKUP_OBJECT_DAMAGED", recordName(header, header.writerEpoch));
}

/**
 * Waits out a key service's rate limit. A caller that started again with the first timeline would
 * never reach the last one.
 */
export function despiteRateLimit<T>(attempt: (progressed: () => void) => Promise<T>): Promise<T> {
  return retry(keepAliveTime, kekRetries, attempt);
}

/**
 * The heads of a group's timelines, with their authors. It omits those that these KEKs cannot
 * authenticate, because a copy may use other KEKs, and anyone may have written the rest.
 * @param except - The id of a timeline to omit.
 * @throws DESTINATION_*, KEK_*.
 */
export async function readableHeads(reader: Reader, group: number, except = "") {
  const heads: (ReadRecord & { readonly author: Author })[] = [];
  const names = (await timelinesWithKeys(reader, group)).filter(
    ({ timeline }) => timeline !== except,
  );
  /** The unfinished timelines, with their heads if only the author is still unknown. */
  const left = new Map<TimelineName, ReadRecord | null>(names.map((name) => [name, null]));
  await despiteRateLimit((progressed) =>
    forAll(left, async ([name, known]) => {
      const head = known ?? (await orClosed(readHead(reader, name)));
      left.set(name, head);
      if (known === null) progressed();
      const author = head && (await orClosed(readAuthor(reader, head)));
      if (head !== null && author !== null) heads.push({ ...head, author });
      left.delete(name);
      progressed();
    }),
  );
  return heads;
}

/**
 * Opens the writer epoch that these key objects belong to.
 * @param use - Receives the ids of its data keys, and its backup key for the duration of the call.
 * @returns null if there is no such writer epoch, because its writer failed or has not finished
 *   yet.
 * @throws the same errors as `readRecord`.
 */
export async function withWriterEpoch<T>(
  reader: Reader,
  keys: readonly StoredKey[],
  use: (keyIds: readonly number[], key: Buffer) => T | Promise<T>,
): Promise<T | null> {
  const [place] = keys;
  const sealed = await fetchRecord(reader, place, place.writerEpoch);
  if (sealed === null || sealed.header.writerEpoch !== place.writerEpoch) return null;
  return withKey(reader, sealed, keys, (content, key) =>
    use(content.kind === "writer-epoch" ? content.keys.map(({ keyId }) => keyId) : [], key),
  );
}
