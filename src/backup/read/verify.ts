/**
 * Verifies a timeline without restoring it. It checks the keys, the chain of records, and that
 * every part exists and has the right size. A full check also decrypts all parts and follows the
 * log digest. It continues after finding corruption, so that it can list every affected object and
 * every object that no record refers to.
 * @module
 */

import { detachBuffer, equalBytes } from "../../base/bytes.ts";
import { type ErrorCode, StrongroomError } from "../../base/errors.ts";
import type { Base, Entries } from "../../formats/backup/content.ts";
import {
  objectName,
  parseObjectName,
  recordName,
  type TimelineName,
  timelinePrefix,
  writerEpochPrefix,
} from "../../formats/backup/names.ts";
import { type Part, sealedPartBytes } from "../../formats/backup/part.ts";
import { objectError } from "../../formats/backup/place.ts";
import { logDigestOf } from "../../formats/codec/log-entry.ts";
import type { StoredObject } from "../../platform/objects/objects.ts";
import { type BrokenRecord, brokenTimes } from "./broken-times.ts";
import { type Overview, overviewOf } from "./overview.ts";
import {
  inOrder,
  isCorruption,
  lacksKek,
  numbers,
  orCorruption,
  pagesBelow,
  timelinesAt,
} from "./source.ts";
import {
  corrupted,
  type OpenedRecord,
  partsAhead,
  recordsAhead,
  type TimelineReader,
} from "./timeline.ts";

export interface Problem {
  readonly object: string;
  readonly code: ErrorCode;
  readonly detail: string;
}

export interface Verified extends TimelineName {
  /** Null if no record can be read. */
  readonly overview: Overview | null;
  /** True if that is because none of the given KEKs opens the timeline. */
  readonly isClosed: boolean;
  readonly records: number;
  readonly parts: number;
  /** The total plaintext size of the parts. */
  readonly bytes: number;
  readonly problems: readonly Problem[];
  /** Because of them, no state can be restored from each of these times until the next base. */
  readonly brokenMs: readonly number[];
  /**
   * Objects that no restore would read. A node leaves such objects behind during an upload, after a
   * crash, and until it prunes them. Someone else may also have added them.
   */
  readonly unused: readonly string[];
}

/** @returns the reason why a restore could not read a part that is listed like this, or null. */
export function partProblem(
  name: string,
  part: Part,
  listed: StoredObject | undefined,
): StrongroomError | null {
  if (listed === undefined) return objectError("BACKUP_OBJECT_MISSING", name);
  if (listed.archive !== undefined) return archivedError(listed);
  const bytes = sealedPartBytes(part.bytes);
  return listed.bytes === bytes
    ? null
    : corrupted(name, `it has ${listed.bytes} bytes, not ${bytes}`);
}

export function archivedError({ name, archive }: StoredObject): StrongroomError {
  const detail = `${name} is in ${archive}`;
  return new StrongroomError("BACKUP_OBJECT_ARCHIVED", detail, { facts: { object: name } });
}

function* concatenated<T>(...parts: Iterable<T>[]): Generator<T> {
  for (const part of parts) yield* part;
}

class Verification {
  records = 0;
  bytes = 0;
  readonly problems = new Map<string, Problem>();
  readonly broken: BrokenRecord[] = [];
  /** The names of the parts that were checked. */
  readonly parts = new Set<string>();
  private readonly reader: TimelineReader;
  private readonly isFull: boolean;
  /** The objects of the timeline, except for the records from `first` on. */
  private readonly listed = new Map<string, StoredObject>();
  /** The writer epochs of the records that were checked, and the number of the first record. */
  private readonly writerEpochs = new Set<number>();
  private first = 1;
  /** The KEKs that wrap each writer epoch's key. */
  private readonly wrappers = new Map<number, string[]>();

  constructor(reader: TimelineReader, isFull: boolean) {
    this.reader = reader;
    this.isFull = isFull;
  }

  /**
   * Records the first error for each object. @throws errors that do not concern a single object.
   */
  report(error: unknown): void {
    if (!isCorruption(error) && !lacksKek(error)) throw error;
    const { code, detail, facts } = error;
    const { object = "" } = facts;
    if (!this.problems.has(object)) this.problems.set(object, { object, code, detail });
  }

  async run({ base, head }: Overview, last: number): Promise<void> {
    const { reader } = this;
    const { source, name } = reader;
    this.first = base?.bases[0].writerEpoch ?? 1;
    await this.listObjects();
    // Only an authentic record can establish how many records must exist.
    const authenticated = head.header.number;
    const later =
      authenticated < last ? (await reader.numbers()).filter((one) => one > authenticated) : [];
    const all = concatenated(numbers(this.first, authenticated), later.reverse());
    const count = authenticated - this.first + 1 + later.length;
    const kept = base?.bases[0].record ?? 0;
    const load = (number: number) =>
      reader.record(number).catch((error) => void this.report(error));
    let before: OpenedRecord | undefined;
    let intactMs = 0;
    for await (const record of inOrder(all, recordsAhead, load)) {
      const failed = (error: unknown) => {
        this.report(error);
        return "record" as const;
      };
      const lacks = record ? await this.check(record, before, kept).catch(failed) : "record";
      const number = this.first + this.records;
      const lastIndex = record?.content.lastIndex ?? 0;
      if (lacks !== null) this.broken.push({ number, lacks, intactMs, lastIndex });
      intactMs = record?.content.timeMs ?? intactMs;
      before = record;
      source.progress(`checking timeline ${name.timeline}`, ++this.records / count);
    }
    await this.checkWrappers();
    await this.checkOtherGroups(base);
  }

  private async listObjects(): Promise<void> {
    const { source, name: timeline } = this.reader;
    for await (const page of pagesBelow(source, timelinePrefix(timeline)))
      for (const one of page) {
        const parsed = parseObjectName(one.name);
        if (parsed?.kind !== "log" || parsed.number < this.first) this.listed.set(one.name, one);
      }
  }

  get unused(): string[] {
    return [...this.listed.keys()].filter((name) => {
      const parsed = parseObjectName(name);
      if (this.problems.has(name)) return false;
      return parsed?.kind === "keys"
        ? !this.writerEpochs.has(parsed.writerEpoch)
        : !this.parts.has(name);
    });
  }

  /** Without the other groups' timelines, a restore would be missing their slots. */
  private async checkOtherGroups(base: Base | null): Promise<void> {
    const { source, name } = this.reader;
    if (base === null || base.others.length === 0) return;
    const found = (await timelinesAt(source)).map((one) => timelinePrefix(one));
    for (const other of base.others) {
      if (found.includes(timelinePrefix(other))) continue;
      const why = `the backup of group ${other.group}, which belongs to timeline ${name.timeline}`;
      const objects = `${timelinePrefix(other)}*`;
      this.report(objectError("BACKUP_OBJECT_MISSING", objects, `${objects}, ${why}`));
    }
  }

  /**
   * @param kept - The record of the oldest base backup whose parts must exist.
   * @returns the kind of its parts if one of them is corrupted, or else null.
   */
  private async check(record: OpenedRecord, before: OpenedRecord | undefined, kept: number) {
    const { header, content } = record;
    this.writerEpochs.add(header.writerEpoch);
    if (content.kind === "writer-epoch") await this.checkKeys(header.writerEpoch);
    else if (content.kind === "entries") await this.checkEntries(header.number, content);
    else if (header.number >= kept)
      for (const { parts } of content.segments) await this.checkParts("data", parts, this.isFull);
    if (before !== undefined) this.reader.checkLink(before, record);
    if (content.kind === "writer-epoch" || this.problems.size === 0) return null;
    const kind = content.kind === "entries" ? "entries" : "data";
    const parts =
      content.kind === "entries" ? content.parts : content.segments.flatMap((one) => one.parts);
    const names = parts.map((part) => objectName(this.reader.name, kind, part));
    const own = kind === "entries" ? [recordName(this.reader.name, header.number)] : [];
    return [...own, ...names].some((name) => this.problems.has(name)) ? kind : null;
  }

  private async checkKeys(writerEpoch: number): Promise<void> {
    const keys = await this.reader.keysOf(writerEpoch);
    for (const { error } of keys) if (error !== null) this.report(error);
    const ids = keys.map(({ object }) => object?.wrap.kekId);
    if (!ids.includes(undefined)) this.wrappers.set(writerEpoch, ids as string[]);
  }

  /**
   * A KEK that opens some writer epochs must open all of them, because it may be the only one left.
   */
  private async checkWrappers(): Promise<void> {
    const { source, name } = this.reader;
    const used = new Set([...this.wrappers.values()].flat());
    for (const { id } of source.keks.filter((kek) => used.has(kek.id)))
      for (const [writerEpoch, ids] of this.wrappers) {
        if (ids.includes(id)) continue;
        const names = (await this.reader.keysOf(writerEpoch)).map((key) => key.name).join(", ");
        const prefix = writerEpochPrefix(name, "keys", writerEpoch);
        const detail = `${prefix}*: no key wrapped by ${id} among ${names}`;
        this.report(objectError("BACKUP_OBJECT_MISSING", `${prefix}*`, detail));
      }
  }

  private async checkEntries(number: number, content: Entries): Promise<void> {
    const { reader } = this;
    await this.checkParts("entries", content.parts, false);
    if (!this.isFull) return;
    const entries = await orCorruption(reader.entries(number, content));
    if (entries instanceof StrongroomError) {
      this.report(entries);
      return this.openAll("entries", content.parts);
    }
    const last = entries.at(-1)?.entry;
    if (last && !equalBytes(logDigestOf(last, reader.source.primitives.sha256), content.logDigest))
      throw corrupted(recordName(reader.name, number), "its entries have a different digest");
  }

  private async checkParts(kind: "data" | "entries", parts: readonly Part[], open: boolean) {
    const fresh: Part[] = [];
    for (const part of parts) {
      const name = objectName(this.reader.name, kind, part);
      if (this.parts.has(name)) continue;
      this.parts.add(name);
      this.bytes += part.bytes;
      const problem = partProblem(name, part, this.listed.get(name));
      if (problem === null) fresh.push(part);
      else this.report(problem);
    }
    if (open) await this.openAll(kind, fresh);
  }

  private async openAll(kind: "data" | "entries", parts: readonly Part[]): Promise<void> {
    const open = (part: Part) => orCorruption(this.reader.part(kind, part));
    for await (const text of inOrder(parts, partsAhead, open))
      if (text instanceof StrongroomError) this.report(text);
      else detachBuffer(text);
  }
}

/** @throws DESTINATION_*, RESTORE_INTERRUPTED; KEK_* unless it is simply the wrong KEK. */
export async function verifyTimeline(reader: TimelineReader, isFull: boolean): Promise<Verified> {
  for (;;) {
    const check = new Verification(reader, isFull);
    let isClosed = false;
    const failed = (error: unknown): null => {
      check.report(error);
      isClosed = lacksKek(error);
      return null;
    };
    const read = () => overviewOf(reader).catch(failed);
    const last = await reader.headNumber();
    const overview = await read();
    if (overview !== null) await check.run(overview, last);
    // A running node may have pruned objects in the meantime.
    const oldestOf = (one: Overview | null) => one?.base?.bases[0].record ?? 0;
    if (check.problems.size > 0 && oldestOf(await read()) > oldestOf(overview)) continue;
    const { records, bytes, parts, unused } = check;
    const { group, timeline } = reader.name;
    const problems = [...check.problems.values()];
    return {
      group,
      timeline,
      overview,
      isClosed,
      records,
      bytes,
      parts: parts.size,
      problems,
      brokenMs: brokenTimes(overview?.base?.bases ?? [], check.broken),
      unused,
    };
  }
}
