/**
 * Test helper: checks that a timeline has everything that its head promises, without a restore.
 * @module
 */
import { expect } from "vitest";
import type { Kek } from "../../../control/deks.ts";
import { deriveSubkey } from "../../../crypto/subkey.ts";
import {
  type Base,
  type Content,
  type Entries,
  placeOfBase,
} from "../../../formats/backup/content.ts";
import { decodeEntries, type ShippedEntry } from "../../../formats/backup/entries.ts";
import { decodeKeyObject } from "../../../formats/backup/key.ts";
import {
  objectName,
  parseObjectName,
  recordName,
  type TimelineName,
  writerEpochPrefix,
} from "../../../formats/backup/names.ts";
import { openPart, type Part } from "../../../formats/backup/part.ts";
import {
  openRecord,
  type RecordHeader,
  readRecordHeader,
  recordDigest,
} from "../../../formats/backup/record.ts";
import { logDigestOf, readEntryHeader } from "../../../formats/codec/log-entry.ts";
import { node16Of, sessionIdOf } from "../../../formats/codec/registration.ts";
import { entryTextAt, LogOpener } from "../../../formats/sealed/log.ts";
import { logPrefix } from "../../../formats/sealed/place.ts";
import { loadPrimitives } from "../../../platform/crypto/primitives.ts";
import { unwrapWith } from "../writer-epochs.ts";

const primitives = loadPrimitives();

type Objects = ReadonlyMap<string, Buffer>;

export interface Examined {
  readonly head: Content;
  /** Null before the first base. */
  readonly base: Base | null;
  /** The decrypted payloads of the entries after the oldest base, as one text. */
  readonly text: string;
}

export function timelinesIn(objects: Objects): TimelineName[] {
  const logs = [...objects.keys()].map(parseObjectName).filter((name) => name?.kind === "log");
  return [...new Map(logs.map((name) => [name.timeline, name])).values()];
}

class Examination {
  private readonly objects: Objects;
  private readonly place: TimelineName;
  private readonly kek: Kek;

  constructor(objects: Objects, place: TimelineName, kek: Kek) {
    this.objects = objects;
    this.place = place;
    this.kek = kek;
  }

  private get(name: string): Buffer {
    return Buffer.from(this.objects.get(name) ?? expect.fail(`${name} is missing`));
  }

  async record(number: number) {
    const bytes = this.get(recordName(this.place, number));
    const header = readRecordHeader(bytes, this.place, number);
    for (const name of this.objects.keys()) {
      if (!name.startsWith(writerEpochPrefix(this.place, "keys", header.writerEpoch))) continue;
      const key = await unwrapWith(this.kek, decodeKeyObject(this.get(name), name));
      const content = key === null ? null : openRecord(primitives, key, header, bytes);
      if (content !== null) return { header, content, digest: recordDigest(primitives, bytes) };
    }
    return expect.fail(`no key opens record ${number}`);
  }

  parts(kind: "data" | "entries", parts: readonly Part[]): Buffer[] {
    return parts.map((part) => {
      const name = objectName(this.place, kind, part);
      return openPart(primitives, part, this.get(name), name);
    });
  }

  /** Checks the chain of records and of entries. @returns the payloads of the entries. */
  async chain(from: number, to: number, newest: Base): Promise<string> {
    let before: Awaited<ReturnType<Examination["record"]>> | null = null;
    let keys = new Map<number, Uint8Array>();
    let text = "";
    for (let number = from; number <= to; number++) {
      const record = await this.record(number);
      const { header, content } = record;
      if (content.kind === "writer-epoch")
        keys = new Map(content.keys.map((k) => [k.keyId, k.raw]));
      if (content.kind === "base") {
        for (const { parts } of content.segments) this.parts("data", parts);
        expect(content.lastIndex).toBeGreaterThanOrEqual(placeOfBase(content).index);
      }
      if (before !== null) {
        expect(header.previous).toEqual(before.digest);
        expect(content.timeMs).toBeGreaterThanOrEqual(before.content.timeMs);
        let { lastIndex, logDigest } = before.content;
        for (const shipped of content.kind === "entries" ? this.entries(content) : []) {
          expect([shipped.index, readEntryHeader(shipped.entry).previous]).toEqual([
            ++lastIndex,
            logDigest,
          ]);
          logDigest = logDigestOf(shipped.entry, primitives.sha256);
          text += decrypted(shipped, header, content, keys);
        }
        if (content.lastIndex === lastIndex) expect(content.logDigest).toEqual(logDigest);
        else expect(content.kind === "writer-epoch" && isExplained(content, newest)).toBe(true);
      }
      before = record;
    }
    return text;
  }

  private entries(content: Entries): ShippedEntry[] {
    const text = Buffer.concat([content.inline, ...this.parts("entries", content.parts)]);
    return decodeEntries(content, text);
  }
}

/** True if the entries that a writer epoch skips are before the oldest base, or in a known gap. */
function isExplained({ lastIndex, gapFrom }: Content, { bases, gaps }: Base): boolean {
  if (lastIndex <= bases[0].index || lastIndex > bases[bases.length - 1].index)
    return lastIndex <= bases[0].index || gapFrom !== null;
  return gaps.some(({ from, to }) => from.index < lastIndex && lastIndex <= to.index);
}

/** Uses only the record's sessions and its writer epoch's keys. Also checks the entry's time. */
function decrypted(
  { entry, timeMs }: ShippedEntry,
  { database }: RecordHeader,
  { sessions }: Content,
  keys: ReadonlyMap<number, Uint8Array>,
): string {
  const { keyId, session } = readEntryHeader(entry);
  if (keyId === 0) return "";
  const { salt, epoch, fullNodeId } =
    sessions.find((one) => sessionIdOf(one.salt, primitives.sha256) === session) ??
    expect.fail("a record lacks a session");
  const place = { use: "log", keyId, salt, epoch, group: 0, node16: node16Of(fullNodeId) } as const;
  const key = keys.get(keyId) ?? expect.fail(`a writer epoch lacks key ${keyId}`);
  const prefix = logPrefix({ cluster: database, group: 0 });
  const opener = new LogOpener(primitives, deriveSubkey(primitives, key, place), prefix, keyId);
  const length = opener.open(entry, 0, entry.length);
  opener.dispose();
  const aheadMs = entry.readUIntBE(entryTextAt + 1, 6) - timeMs;
  expect(aheadMs >= 0 && aheadMs <= 60_000).toBe(true);
  return entry.toString("latin1", entryTextAt, entryTextAt + length);
}

/** Fails the test unless all listed bases, and the entries after them, are whole. */
export async function examine(objects: Objects, place: TimelineName, kek: Kek): Promise<Examined> {
  const names = [...objects.keys()].map(parseObjectName);
  const numbers = names.map((name) =>
    name?.kind === "log" && name.timeline === place.timeline ? name.number : 0,
  );
  const last = Math.max(...numbers);
  const examination = new Examination(objects, place, kek);
  const { content: head } = await examination.record(last);
  if (head.base === 0) return { head, base: null, text: "" };
  const base = (await examination.record(head.base)).content as Base;
  return { head, base, text: await examination.chain(base.bases[0].writerEpoch, last, base) };
}
