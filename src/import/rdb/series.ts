/**
 * Reads a time series from RDB data, and turns it into commands of a bounded size: a RESTORE with
 * the settings, the rules and the first samples, and a TS._APPEND for each further piece.
 * @module
 */
import { itemOpcode, nextModuleType } from "../../state/commands/rdb/modules.ts";
import { isPayload, rdbType, sealPayload } from "../../state/commands/rdb/payload.ts";
import {
  encodeChunk,
  encodeHeader,
  readChunk,
  readHeader,
  seriesEnd,
} from "../../state/commands/rdb/series.ts";
import { RdbReader } from "../../state/commands/rdb/strings.ts";
import { slotOf } from "../../state/commands/slot.ts";
import type { Head } from "../../state/commands/timeseries/head.ts";
import { InvalidSeries } from "../../state/commands/timeseries/rule.ts";
import { countOf, sampleAt, sampleBytes } from "../../state/commands/timeseries/samples.ts";
import type { Time } from "../../state/commands/timeseries/time.ts";
import { seriesType } from "../../state/commands/timeseries/type.ts";
import type { Findings, KeyPlace } from "../findings.ts";
import { passModuleData } from "./foreign.ts";
import type { RdbInput } from "./input.ts";

export const appendCommand = "TS._APPEND";

const pieceBytesMax = 4096 * sampleBytes;
/** Redis's largest chunk has a mebibyte, and two bits for each sample. */
const chunkRoomBytes = 80 << 20;

export const levelTooLow =
  "a time series, for which the target needs feature level 6 (strongroom upgrade)";

export const isNextSeries = (reader: RdbReader): boolean => nextModuleType(reader) === seriesType;

export const isSeriesPayload = (payload: Buffer): boolean =>
  payload[0] === rdbType.module && isNextSeries(new RdbReader(payload, 1));

/** Decodes a series one chunk at a time. Its methods throw `InvalidSeries`. */
export class SeriesDecoder {
  readonly head: Head;
  private chunksLeft: number;
  private newestTime: Time = -1;

  constructor(reader: RdbReader) {
    const { head, chunks } = readHeader(reader);
    this.head = head;
    this.chunksLeft = chunks;
  }

  /** @returns the packed samples of the next chunk, or null at the end of the value. */
  next(reader: RdbReader): Buffer | null {
    if (this.chunksLeft === 0) {
      if (reader.length() !== itemOpcode.end) throw new InvalidSeries();
      return null;
    }
    const { room } = reader;
    reader.room = chunkRoomBytes;
    try {
      const samples = readChunk(reader, this.head, this.newestTime);
      this.chunksLeft--;
      if (samples.length > 0) this.newestTime = sampleAt(samples, -1).time;
      return samples;
    } finally {
      reader.room = room;
    }
  }

  /** The remaining chunks, if the reader has all of them. */
  *chunks(reader: RdbReader): Generator<Buffer> {
    for (let samples = this.next(reader); samples !== null; samples = this.next(reader))
      yield samples;
  }
}

/** Regroups chunks of any size into pieces of equal size. */
class Pieces {
  private waiting: Buffer[] = [];
  private waitingBytes = 0;

  /** @returns the pieces that are complete, and followed by further samples. */
  *add(samples: Buffer): Generator<Buffer> {
    this.waiting.push(samples);
    this.waitingBytes += samples.length;
    if (this.waitingBytes <= pieceBytesMax) return;
    let rest = this.last();
    for (; rest.length > pieceBytesMax; rest = rest.subarray(pieceBytesMax))
      yield rest.subarray(0, pieceBytesMax);
    this.waiting = [rest];
    this.waitingBytes = rest.length;
  }

  /** It is empty only if the series is. */
  last(): Buffer {
    return Buffer.concat(this.waiting);
  }
}

/** With several groups, a rule needs both of its keys in one slot. */
function dropPartedRules(head: Head, place: KeyPlace, findings: Findings): void {
  if (!findings.hasSeveralGroups) return;
  const isParted = (name: Buffer): boolean => slotOf(name) !== slotOf(place.key);
  if (head.rules.some(({ destination }) => isParted(destination)))
    findings.unsupported("a compaction rule whose destination is in another hash slot", place);
  for (const name of head.links.filter(isParted)) head.unlink(name);
}

/** Leaves the position at the beginning of an item if the series is invalid. */
function readItems<Result>(input: RdbInput, parse: (reader: RdbReader) => Result): Promise<Result> {
  return input.read((reader) => {
    const start = reader.at;
    try {
      return parse(reader);
    } catch (error) {
      reader.at = start;
      throw error;
    }
  });
}

/**
 * Reads the series at the input's position, and visits it in at least one piece.
 * @returns its head, or why the target cannot store it, which may be found after some visits.
 * @throws IMPORT_DATA_DAMAGED, IMPORT_DATA_UNSUPPORTED.
 */
export async function readSourceSeries(
  input: RdbInput,
  place: KeyPlace,
  findings: Findings,
  visit: (head: Head, samples: Buffer) => Promise<void> | null,
): Promise<Head | string> {
  const start = input.position;
  try {
    if (!findings.storesSeries) throw new InvalidSeries(levelTooLow);
    const decoder = await readItems(input, (reader) => new SeriesDecoder(reader));
    const { head } = decoder;
    dropPartedRules(head, place, findings);
    const pieces = new Pieces();
    const next = (): Promise<Buffer | null> => readItems(input, (reader) => decoder.next(reader));
    for (let samples = await next(); samples !== null; samples = await next())
      for (const piece of pieces.add(samples)) await visit(head, piece);
    await visit(head, pieces.last());
    return head;
  } catch (error) {
    if (!(error instanceof InvalidSeries)) throw error;
    // The id of the module precedes the items.
    if (input.position === start) await input.read((reader) => reader.long());
    await passModuleData(input);
    return error.message;
  }
}

/** The payload of a series that has only its first piece so far. */
export function firstPayloadOf(key: Buffer, head: Head, samples: Buffer): Buffer {
  const newest = samples.length === 0 ? null : sampleAt(samples, -1);
  const header = encodeHeader(key, head, { chunks: 1, count: countOf(samples), newest });
  return sealPayload(rdbType.module, [header, encodeChunk(samples, head), seriesEnd]);
}

/**
 * Splits the RESTORE of a series, which is how an append-only file without RDB data stores one.
 * @returns the commands, or why the target cannot store the series.
 */
export function splitRestore(
  words: readonly Buffer[],
  database: number,
  findings: Findings,
): Buffer[][] | string {
  const [, key, , payload] = words;
  try {
    if (!findings.storesSeries) return levelTooLow;
    if (!isPayload(payload)) throw new InvalidSeries();
    const reader = new RdbReader(payload, 1, Number.POSITIVE_INFINITY);
    const decoder = new SeriesDecoder(reader);
    dropPartedRules(decoder.head, { key, database }, findings);
    const pieces = new Pieces();
    const complete = decoder.chunks(reader).flatMap((samples) => pieces.add(samples));
    const [first, ...others] = [...complete, pieces.last()];
    return [
      words.with(3, firstPayloadOf(key, decoder.head, first)),
      ...others.map((samples) => [Buffer.from(appendCommand), key, samples]),
    ];
  } catch (error) {
    if (!(error instanceof InvalidSeries)) throw error;
    return error.message;
  }
}
