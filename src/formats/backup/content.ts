/**
 * The contents of backup records: writer epochs, entries and bases. `record.ts` encrypts it. Every
 * count is checked against the remaining bytes before anything is allocated. Format:
 * docs/formats/backup.md.
 * @module
 */
import { assert } from "../../base/assert.ts";
import { ByteReader, type ByteWriter } from "../../base/bytes.ts";
import { StrongroomError } from "../../base/errors.ts";
import { keyBytes } from "../../platform/crypto/primitives.ts";
import { logDigestBytes } from "../codec/log-entry.ts";
import { type Registration, readRegistrations, writeRegistrations } from "../codec/registration.ts";
import {
  type Purpose,
  purposeNumber,
  purposeOf,
  readKeyId,
  readText,
} from "../codec/wrapped-keys.ts";
import { objectIdBytes, type TimelineName, timelineBytes } from "./names.ts";
import { type Part, partBytesMax } from "./part.ts";

/** The state of the group after the entry `index`, which was current at `timeMs`. */
export interface Point {
  readonly index: number;
  /** Milliseconds since 1970, according to the leader's clock. */
  readonly timeMs: number;
}

/** The states after `from` and before `to` cannot be restored. Both endpoints can be. */
export interface Gap {
  readonly from: Point;
  readonly to: Point;
}

/** The fields of every record. They describe the timeline up to and including the record. */
export interface Progress {
  /**
   * The timeline contains every entry that the leader had applied at this time. The value never
   * decreases.
   */
  readonly timeMs: number;
  /**
   * The last entry, and the digest of the log up to it. Only a record that starts a writer epoch
   * can skip entries.
   */
  readonly lastIndex: number;
  readonly logDigest: Uint8Array;
  /**
   * Number of the record that holds the newest base; 0 if there is none, in which case nothing can
   * be restored.
   */
  readonly base: number;
  /** The newest writer epoch under which entries or a base were written; 0 if there is none. */
  readonly usedWriterEpoch: number;
  /** The last state that can be restored, if entries are missing after the newest base. */
  readonly gapFrom: Point | null;
  /**
   * The log sessions of the record's entries and of the last entry, which are needed to decrypt
   * them.
   */
  readonly sessions: readonly Registration[];
}

export interface DataKey {
  readonly keyId: number;
  readonly purpose: Purpose;
  /**
   * 32 bytes, not wrapped. After `decodeContent` it is a view of the plaintext, which must be
   * zeroed after use.
   */
  readonly raw: Uint8Array;
}

/** The state of another timeline from which a timeline started. */
export interface Origin extends Point {
  /**
   * `restore`: the data was restored from it. `branch`: the data could not continue it; the index
   * is 0 if the destination did not have it.
   */
  readonly kind: "restore" | "branch";
  readonly timeline: string;
}

/** The node that started a writer epoch and wrote its records. */
export interface Author {
  readonly nodeId: string;
  readonly host: string;
  /** An absolute path on that host. */
  readonly dataDir: string;
  /** As in the keyring file: empty and 0 for a single node. */
  readonly historyId: string;
  readonly generation: number;
  /** Null for the first timeline of a database. */
  readonly origin: Origin | null;
}

/**
 * Introduces a new backup key. It contains every data key that the records under this writer epoch
 * need.
 */
interface WriterEpoch extends Progress {
  readonly kind: "writer-epoch";
  readonly keys: readonly DataKey[];
  readonly author: Author;
}

/** The `count` entries up to `lastIndex`. A record without entries only records the time. */
export interface Entries extends Progress {
  readonly kind: "entries";
  readonly count: number;
  /** True if the node is stopping and no longer accepts writes. */
  readonly isFinal: boolean;
  /**
   * The encoded entries (`entries.ts`) consist of `inline`, followed by the parts in `entries/`.
   */
  readonly inline: Buffer;
  readonly parts: readonly Part[];
}

/** A store segment, whose bytes are the concatenation of its parts in `data/`. */
export interface BaseSegment {
  readonly number: number;
  /** The MAC of its header, 32 bytes. Together with the length, it identifies the content. */
  readonly headerMac: Uint8Array;
  readonly parts: readonly Part[];
}

/** A base is the state after the entry `index`. That state was current at `timeMs`. */
export interface BasePlace extends Point {
  /** Number of the base's record. */
  readonly record: number;
  /**
   * A writer epoch before the base. All entries after `index` are in later records, and some may be
   * in records before the base's. The writer epochs from this one to `record` contain the store's
   * keys.
   */
  readonly writerEpoch: number;
}

/** Rows as name and value. */
export type RowList = readonly (readonly [string, string])[];

export interface Base extends Progress {
  readonly kind: "base";
  /** The bases that are kept, oldest first. The last one is this base. */
  readonly bases: readonly BasePlace[];
  /** The gaps between them, oldest first. */
  readonly gaps: readonly Gap[];
  /** Digest of the log up to the index of this base. */
  readonly baseDigest: Uint8Array;
  /** The node that this store was copied from, and its software version. */
  readonly nodeId: string;
  readonly version: string;
  readonly featureLevel: number;
  /** As in the keyring file: 0 for a single node. */
  readonly generation: number;
  /** The group's slot rows at the index of this base. */
  readonly slotRows: RowList;
  /** Its users and other stored settings. Null below feature level 6, or if they are too large. */
  readonly settingRows: RowList | null;
  /** The timelines that the other groups of the cluster were writing. */
  readonly others: readonly TimelineName[];
  /** The erasures that a restore must repeat. Each one is opaque to this format. */
  readonly erasures: readonly Uint8Array[];
  /** The file `MANIFEST` of the store. */
  readonly manifest: Uint8Array;
  readonly segments: readonly BaseSegment[];
}

export type Content = WriterEpoch | Entries | Base;

const kinds = ["writer-epoch", "entries", "base"] as const;
const originKinds = [null, "restore", "branch"] as const;
const macBytes = 32;
/** The name of the row that precedes the settings in a base, and the prefix of their names. */
const settingsMark = "settings/";

function writeList<T>(writer: ByteWriter, items: readonly T[], write: (item: T) => void): void {
  writer.u32(items.length);
  for (const item of items) write(item);
}

/** Each item has at least one byte. */
function readList<T>(reader: ByteReader, read: () => T): T[] {
  const count = reader.u32();
  if (count > reader.left) throw new StrongroomError("FORMAT_TRUNCATED", `a list of ${count}`);
  const items: T[] = [];
  while (items.length < count) items.push(read());
  return items;
}

const writeBytes = (writer: ByteWriter, bytes: Uint8Array) => writer.u32(bytes.length).bytes(bytes);
const readBytes = (reader: ByteReader): Buffer => reader.bytes(reader.u32());
const writeString = (writer: ByteWriter, text: string) => writeBytes(writer, Buffer.from(text));
const readString = (reader: ByteReader): string => readText(reader, reader.u32());
const copyOf = (reader: ByteReader, length: number): Buffer => Buffer.from(reader.bytes(length));

function writeFixed(writer: ByteWriter, bytes: Uint8Array, length: number): void {
  assert(bytes.length === length, "field of a backup record");
  writer.bytes(bytes);
}

const writePoint = (writer: ByteWriter, point: Point) =>
  writer.safe64(point.index).safe64(point.timeMs);
const readPoint = (reader: ByteReader): Point => ({
  index: reader.safe64(),
  timeMs: reader.safe64(),
});

function writeParts(writer: ByteWriter, parts: readonly Part[]): void {
  writeList(writer, parts, ({ writerEpoch, id, bytes, key }) => {
    writeFixed(writer.u32(writerEpoch), Buffer.from(id, "hex"), objectIdBytes);
    writeFixed(writer.u32(bytes), key, keyBytes);
  });
}

function readParts(reader: ByteReader): Part[] {
  return readList(reader, () => {
    const writerEpoch = reader.u32();
    const id = reader.bytes(objectIdBytes).toString("hex");
    const bytes = reader.u32();
    if (bytes === 0 || bytes > partBytesMax)
      throw new StrongroomError("FORMAT_RANGE", `a part of ${bytes} bytes`);
    return { writerEpoch, id, bytes, key: copyOf(reader, keyBytes) };
  });
}

function writeProgress(writer: ByteWriter, progress: Progress): void {
  writer.safe64(progress.timeMs).safe64(progress.lastIndex);
  writeFixed(writer, progress.logDigest, logDigestBytes);
  writer.u32(progress.base).u32(progress.usedWriterEpoch);
  writer.u8(progress.gapFrom === null ? 0 : 1);
  if (progress.gapFrom !== null) writePoint(writer, progress.gapFrom);
  writeRegistrations(writer, progress.sessions);
}

function readProgress(reader: ByteReader): Progress {
  const timeMs = reader.safe64();
  const lastIndex = reader.safe64();
  const logDigest = copyOf(reader, logDigestBytes);
  const base = reader.u32();
  const usedWriterEpoch = reader.u32();
  const hasGap = reader.u8();
  if (hasGap > 1) throw new StrongroomError("FORMAT_VERSION", "flags of a backup record");
  const gapFrom = hasGap === 1 ? readPoint(reader) : null;
  const sessions = readRegistrations(reader);
  return { timeMs, lastIndex, logDigest, base, usedWriterEpoch, gapFrom, sessions };
}

function writeAuthor(writer: ByteWriter, author: Author): void {
  const { nodeId, host, dataDir, historyId, generation, origin } = author;
  for (const text of [nodeId, host, dataDir, historyId]) writeString(writer, text);
  writer.u32(generation).u8(originKinds.indexOf(origin?.kind ?? null));
  if (origin === null) return;
  writeFixed(writePoint(writer, origin), Buffer.from(origin.timeline, "hex"), timelineBytes);
}

function readOrigin(reader: ByteReader): Origin | null {
  const kind = originKinds[reader.u8()];
  if (kind === undefined) throw new StrongroomError("FORMAT_VERSION", "origin of a timeline");
  if (kind === null) return null;
  return { kind, ...readPoint(reader), timeline: reader.bytes(timelineBytes).toString("hex") };
}

function readAuthor(reader: ByteReader): Author {
  return {
    nodeId: readString(reader),
    host: readString(reader),
    dataDir: readString(reader),
    historyId: readString(reader),
    generation: reader.u32(),
    origin: readOrigin(reader),
  };
}

function writeRows(writer: ByteWriter, { slotRows, settingRows }: Base): void {
  const settings: RowList = settingRows === null ? [] : [["", ""], ...settingRows];
  const rows = [...slotRows, ...settings.map(([name, text]) => [settingsMark + name, text])];
  writeList(writer, rows, ([name, text]) => writeString(writeString(writer, name), text));
}

function readRows(reader: ByteReader): Pick<Base, "slotRows" | "settingRows"> {
  const rows = readList(reader, () => [readString(reader), readString(reader)] as const);
  const at = rows.findIndex(([name]) => name === settingsMark);
  if (at < 0) return { slotRows: rows, settingRows: null };
  return {
    slotRows: rows.slice(0, at),
    settingRows: rows.slice(at + 1).map(([name, text]) => [name.slice(settingsMark.length), text]),
  };
}

function writeBase(writer: ByteWriter, base: Base): void {
  writeList(writer, base.bases, (place) => {
    writePoint(writer, place).u32(place.record).u32(place.writerEpoch);
  });
  writeList(writer, base.gaps, ({ from, to }) => writePoint(writePoint(writer, from), to));
  writeFixed(writer, base.baseDigest, logDigestBytes);
  writeString(writer, base.nodeId);
  writeString(writer, base.version);
  writer.u32(base.featureLevel).u32(base.generation);
  writeRows(writer, base);
  writeList(writer, base.others, ({ group, timeline }) => {
    writeFixed(writer.u16(group), Buffer.from(timeline, "hex"), timelineBytes);
  });
  writeList(writer, base.erasures, (erasure) => writeBytes(writer, erasure));
  writeBytes(writer, base.manifest);
  writeList(writer, base.segments, ({ number, headerMac, parts }) => {
    writeFixed(writer.u32(number), headerMac, macBytes);
    writeParts(writer, parts);
  });
}

function readBase(reader: ByteReader, progress: Progress): Base {
  const bases = readList(reader, () => {
    return { ...readPoint(reader), record: reader.u32(), writerEpoch: reader.u32() };
  });
  if (bases.length === 0) throw new StrongroomError("FORMAT_RANGE", "a base must list itself");
  return {
    ...progress,
    kind: "base",
    bases,
    gaps: readList(reader, () => ({ from: readPoint(reader), to: readPoint(reader) })),
    baseDigest: copyOf(reader, logDigestBytes),
    nodeId: readString(reader),
    version: readString(reader),
    featureLevel: reader.u32(),
    generation: reader.u32(),
    ...readRows(reader),
    others: readList(reader, () => {
      return { group: reader.u16(), timeline: reader.bytes(timelineBytes).toString("hex") };
    }),
    erasures: readList(reader, () => Buffer.from(readBytes(reader))),
    manifest: Buffer.from(readBytes(reader)),
    segments: readList(reader, () => {
      const number = reader.u32();
      return { number, headerMac: copyOf(reader, macBytes), parts: readParts(reader) };
    }),
  };
}

/** The position of the base itself. */
export function placeOfBase({ bases }: Base): BasePlace {
  return bases[bases.length - 1];
}

/**
 * Appends the content. A writer epoch's record contains secrets, so the caller encrypts it in
 * place.
 */
export function writeContent(writer: ByteWriter, content: Content): void {
  writeProgress(writer.u8(kinds.indexOf(content.kind) + 1), content);
  if (content.kind === "base") writeBase(writer, content);
  else if (content.kind === "entries") {
    writeBytes(writer.u32(content.count).u8(Number(content.isFinal)), content.inline);
    writeParts(writer, content.parts);
  } else {
    writeAuthor(writer, content.author);
    writeList(writer, content.keys, ({ keyId, purpose, raw }) => {
      writeFixed(writer.u32(keyId).u8(purposeNumber(purpose)), raw, keyBytes);
    });
  }
}

function readContent(reader: ByteReader): Content {
  const kind = kinds[reader.u8() - 1];
  if (kind === undefined) throw new StrongroomError("FORMAT_VERSION", "kind of a backup record");
  const progress = readProgress(reader);
  if (kind === "base") return readBase(reader, progress);
  if (kind === "entries") {
    const count = reader.u32();
    if (count > progress.lastIndex) throw new StrongroomError("FORMAT_RANGE", `${count} entries`);
    const flags = reader.u8();
    if (flags > 1) throw new StrongroomError("FORMAT_VERSION", "flags of a backup's entries");
    const inline = readBytes(reader);
    return { ...progress, kind, count, isFinal: flags === 1, inline, parts: readParts(reader) };
  }
  const author = readAuthor(reader);
  const keys = readList(reader, () => {
    const keyId = readKeyId(reader);
    return { keyId, purpose: purposeOf(reader.u8()), raw: reader.bytes(keyBytes) };
  });
  return { ...progress, kind, author, keys };
}

/** Data keys and inline entries are views of `text`. @throws FORMAT_*. */
export function decodeContent(text: Buffer): Content {
  const reader = new ByteReader(text);
  const content = readContent(reader);
  reader.finish();
  return content;
}

/** Zeroes the data keys of a writer epoch. Other records have none. */
export function zeroDataKeys(content: Content): void {
  if (content.kind === "writer-epoch") for (const { raw } of content.keys) raw.fill(0);
}
