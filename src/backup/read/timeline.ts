/**
 * Reads and authenticates the objects of one timeline. The destination is not trusted, so no
 * content is returned until it has been authenticated. Every error identifies the object. See
 * docs/formats/backup.md for the format.
 * @module
 */

import { detachBuffer, equalBytes } from "../../base/bytes.ts";
import { isStrongroomError, StrongroomError } from "../../base/errors.ts";
import {
  type Base,
  type Content,
  type Entries,
  zeroDataKeys,
} from "../../formats/backup/content.ts";
import { decodeEntries, type ShippedEntry } from "../../formats/backup/entries.ts";
import { backupKeyBinding, decodeKeyObject, type KeyObject } from "../../formats/backup/key.ts";
import {
  objectName,
  parseObjectName,
  recordName,
  type TimelineName,
  timelinePrefix,
  writerEpochPrefix,
} from "../../formats/backup/names.ts";
import { openPart, type Part } from "../../formats/backup/part.ts";
import { decodeObject, objectError } from "../../formats/backup/place.ts";
import {
  openRecord,
  type RecordHeader,
  readRecordHeader,
  recordDigest,
} from "../../formats/backup/record.ts";
import { headNumberOf, recordNumbers } from "./listing.ts";
import {
  ask,
  type BackupSource,
  fetchObject,
  inOrder,
  lacksKek,
  listing,
  numbers,
  withRetries,
} from "./source.ts";

/** The number of objects that are loaded concurrently. */
export const recordsAhead = 16;
export const partsAhead = 4;

export interface OpenedRecord {
  readonly header: RecordHeader;
  readonly digest: Buffer;
  readonly content: Content;
}

/** A key object. It has a key, or an error, or neither if its KEK is not configured. */
interface WriterEpochKey {
  readonly name: string;
  /** Null if it cannot be decoded. */
  readonly object: KeyObject | null;
  readonly key: Buffer | null;
  readonly error: StrongroomError | null;
}

export const corrupted = (name: string, why: string): StrongroomError =>
  objectError("BACKUP_OBJECT_DAMAGED", name, `${name}: ${why}`);

/** Names the key object in an error that concerns only this one. */
function keyError(name: string, cause: StrongroomError): StrongroomError {
  if (cause.code === "KEK_WRONG") return corrupted(name, "its KEK cannot unwrap it");
  if (cause.code !== "KEK_DISABLED") return cause;
  const options = { cause, facts: { object: name } };
  return new StrongroomError(cause.code, `${name}: ${cause.detail}`, options);
}

export class TimelineReader {
  readonly source: BackupSource;
  readonly name: TimelineName;
  private readonly writerEpochs = new Map<number, Promise<WriterEpochKey[]>>();
  /** The decrypted writer epochs, whose data keys `close` zeroes. */
  private readonly secrets: Content[] = [];

  constructor(source: BackupSource, name: TimelineName) {
    this.source = source;
    this.name = name;
  }

  /** The number of the newest record, or 0 if there is none. */
  headNumber(): Promise<number> {
    return listing(this.source, (lister) => headNumberOf(lister, this.name));
  }

  /** See `recordNumbers`. */
  numbers(limit?: number, below?: number): Promise<number[]> {
    return listing(this.source, (lister) => recordNumbers(lister, this.name, limit, below));
  }

  /** True if an object with this record's name exists. */
  async has(number: number): Promise<boolean> {
    const name = recordName(this.name, number);
    return (await ask(this.source, (objects, options) => objects.get(name, options))) !== null;
  }

  /** All key objects of a writer epoch. The keys stay valid until `close`. */
  keysOf(writerEpoch: number): Promise<WriterEpochKey[]> {
    return this.writerEpochs.getOrInsertComputed(writerEpoch, () => this.loadKeys(writerEpoch));
  }

  private async loadKeys(writerEpoch: number): Promise<WriterEpochKey[]> {
    const prefix = writerEpochPrefix(this.name, "keys", writerEpoch);
    const listed = await ask(this.source, (objects, options) => objects.list(prefix, options));
    const names = listed.map(({ name }) => name).filter((name) => parseObjectName(name) !== null);
    let keys: WriterEpochKey[] = [];
    const load = async (): Promise<void> => {
      // A service that hangs would otherwise cost its whole timeout for every writer epoch.
      const skipped = this.source.keks.filter(({ isUnavailable }) => isUnavailable);
      keys = await Promise.all(names.map((name) => this.loadKey(name, skipped)));
      if (skipped.length > 0 && keys.every(({ key }) => key === null))
        keys = await Promise.all(names.map((name) => this.loadKey(name, [])));
      // One responding KEK is enough.
      const waiting = keys.find(({ error }) => error?.code === "KEK_UNAVAILABLE");
      if (waiting !== undefined && keys.every(({ key }) => key === null)) throw waiting.error;
    };
    await withRetries(this.source, load).catch((error: unknown) => {
      if (!isStrongroomError(error, "KEK_UNAVAILABLE")) throw error;
    });
    return keys;
  }

  private async loadKey(name: string, skipped: BackupSource["keks"]): Promise<WriterEpochKey> {
    let object: KeyObject | null = null;
    try {
      object = decodeKeyObject(await fetchObject(this.source, name), name);
      const { wrap, database, writerEpoch } = object;
      const kek = this.source.keks.find(({ id }) => id === wrap.kekId);
      if (kek !== undefined && skipped.includes(kek))
        throw new StrongroomError("KEK_UNAVAILABLE", `${kek.id} has failed before`);
      const key = (await kek?.unwrap(wrap.bytes, backupKeyBinding(database, writerEpoch))) ?? null;
      return { name, object, key, error: null };
    } catch (cause) {
      if (!isStrongroomError(cause) || !/^(KEK|BACKUP_OBJECT)_/.test(cause.code)) throw cause;
      return { name, object, key: null, error: keyError(name, cause) };
    }
  }

  /** @throws BACKUP_OBJECT_*, KEK_*, DESTINATION_*. */
  async record(number: number): Promise<OpenedRecord> {
    const { primitives } = this.source;
    const name = recordName(this.name, number);
    const bytes = await fetchObject(this.source, name);
    const header = readRecordHeader(bytes, this.name, number);
    const keys = await this.keysOf(header.writerEpoch);
    for (const { key } of keys) {
      const content = key === null ? null : openRecord(primitives, key, header, bytes);
      if (content === null) continue;
      if (content.kind === "writer-epoch") this.secrets.push(content);
      return { header, content, digest: recordDigest(primitives, bytes) };
    }
    throw this.whyClosed(name, header.writerEpoch, keys);
  }

  private whyClosed(
    name: string,
    writerEpoch: number,
    keys: readonly WriterEpochKey[],
  ): StrongroomError {
    if (keys.some(({ key }) => key !== null)) return corrupted(name, "it is not authentic");
    const errors = keys.flatMap(({ error }) => error ?? []);
    // A KEK that is merely down may still open the record, whatever the others say.
    const failed = errors.find((error) => !lacksKek(error));
    if (failed !== undefined) return failed;
    if (errors.length > 0) return errors[0];
    const prefix = writerEpochPrefix(this.name, "keys", writerEpoch);
    if (keys.length === 0)
      return objectError("BACKUP_OBJECT_MISSING", `${prefix}*`, `${prefix}*, the key of ${name}`);
    // The id comes from the destination, so it is not trusted.
    const wrappedKeys = keys.map(
      (one) => `${printable(one.object?.wrap.kekId ?? "")} in ${one.name}`,
    );
    return objectError(
      "KEK_WRONG",
      keys[0].name,
      `the backup key is wrapped by ${wrappedKeys.join(", ")}`,
    );
  }

  /** @throws the same errors as `record`, and also if the record is not a base backup. */
  async base(number: number): Promise<OpenedRecord & { readonly content: Base }> {
    const { content, ...rest } = await this.record(number);
    if (content.kind !== "base")
      throw corrupted(recordName(this.name, number), "it is not a base backup");
    return { ...rest, content };
  }

  /**
   * The records from `first` to `last`. @throws the same errors as `record`, and also if the chain
   * is broken.
   */
  async *records(first: number, last: number): AsyncGenerator<OpenedRecord> {
    let before: OpenedRecord | null = null;
    for await (const record of inOrder(numbers(first, last), recordsAhead, (n) => this.record(n))) {
      if (before !== null) this.checkLink(before, record);
      yield record;
      before = record;
    }
  }

  /** Both records are authentic, but two nodes may have written the same number. */
  checkLink(before: OpenedRecord, { header }: OpenedRecord): void {
    if (equalBytes(before.digest, header.previous)) return;
    const [one, next] = [before.header, header].map(({ number }) => recordName(this.name, number));
    throw corrupted(one, `${next} follows a different record`);
  }

  /** The plaintext of a part. @throws BACKUP_OBJECT_*, DESTINATION_*. */
  async part(kind: "data" | "entries", part: Part): Promise<Buffer> {
    const name = objectName(this.name, kind, part);
    return openPart(this.source.primitives, part, await fetchObject(this.source, name), name);
  }

  /** The log entries of the record with this number. @throws the same errors as `part`. */
  async entries(number: number, content: Entries): Promise<ShippedEntry[]> {
    const { inline, parts } = content;
    let text = inline;
    if (parts.length > 0) {
      text = Buffer.allocUnsafeSlow(parts.reduce((sum, { bytes }) => sum + bytes, inline.length));
      let at = inline.copy(text);
      for await (const chunk of inOrder(parts, partsAhead, (part) => this.part("entries", part))) {
        at += chunk.copy(text, at);
        detachBuffer(chunk);
      }
    }
    return decodeObject(recordName(this.name, number), () => decodeEntries(content, text));
  }

  /** Zeroes all keys. */
  async close(): Promise<void> {
    for (const content of this.secrets.splice(0)) zeroDataKeys(content);
    for (const keys of this.writerEpochs.values())
      for (const { key } of await keys.catch(() => [])) key?.fill(0);
    this.writerEpochs.clear();
  }
}

/** Sanitizes a string from the destination, so that it cannot control the terminal. */
export const printable = (text: string): string => text.replace(/[^\x20-\x7e]/g, "?");

/** Opens each timeline once, and closes all of them together. */
export class Timelines implements AsyncDisposable {
  readonly source: BackupSource;
  private readonly readers = new Map<string, TimelineReader>();

  constructor(source: BackupSource) {
    this.source = source;
  }

  of(name: TimelineName): TimelineReader {
    const prefix = timelinePrefix(name);
    return this.readers.getOrInsertComputed(prefix, () => new TimelineReader(this.source, name));
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const reader of this.readers.values()) await reader.close();
  }
}
