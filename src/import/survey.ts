/**
 * Reads a source as the import would, but sends nothing. This finds corruption and values that the
 * target cannot store, and measures the size of the data.
 * @module
 */

import type { Word } from "../resp/requests.ts";
import { decodePayload, type LoadedValue } from "../state/commands/rdb/loading.ts";
import { entriesIn } from "../state/commands/rdb/stream-nodes.ts";
import { rowBytesMax } from "../state/commands/timeseries/series.ts";
import { blobTypes } from "../state/commands/value-types/table.ts";
import { blobChunkBytes } from "../state/keyspace/pages/blob-root.ts";
import { chunkBytes } from "../state/keyspace/pages/chunks.ts";
import type { Findings } from "./findings.ts";
import { corrupted, type RdbInput } from "./rdb/input.ts";
import { RdbLoader } from "./rdb/loader.ts";
import { appendCommand } from "./rdb/series.ts";
import { checkStop, mebibytes, type Report } from "./report.ts";
import { owns, type Shard } from "./shards.ts";
import type { Target } from "./target.ts";

/** The approximate overhead that `maxmemory` counts for a key and for an element. */
const keyBytes = 100;
const elementBytes = 2;
/** The usual contents of a collection's page. */
const pageBytes = 1400;
const seriesPageBytes = 4 * rowBytesMax;

const bytesOf = (words: readonly Word[]): number =>
  words.reduce((sum, { length }) => sum + length + elementBytes, 0);

function elementsOf(value: LoadedValue): Buffer[] {
  if ("value" in value) return [value.value];
  if (value.type === "hash") return [value.members.toBuffers(), value.values.toBuffers()].flat();
  if (value.type === "blob") return value.pieces.map(({ bytes }) => bytes);
  if (value.type === "series") return [...value.chunks];
  if (value.type !== "stream") return value.members.toBuffers();
  return value.nodes.flatMap(entriesIn).flatMap(({ id, fields }) => [id, ...fields]);
}

/** The size of the data that a loader command adds, and the pages that it fills. */
function addedBy(words: readonly Word[]): { bytes: number; pages: number } {
  const value = words[0] === "RESTORE" ? decodePayload(words[3] as Buffer) : undefined;
  if (value === null) throw corrupted("a value is invalid");
  const elements: readonly Word[] = value === undefined ? words.slice(2) : elementsOf(value);
  const isBlob = blobTypes.some(({ commands }) => commands.load === words[0]);
  if (value?.type === "series" || words[0] === appendCommand)
    return { bytes: bytesOf(elements), pages: bytesOf(elements) / seriesPageBytes };
  // A long element is split into chunks, which are much larger than pages, except in a blob.
  const pagesOf = ({ length }: Word): number =>
    Math.max(
      Math.min(1, (length + elementBytes) / pageBytes),
      length / (isBlob ? blobChunkBytes : chunkBytes),
    );
  return { bytes: bytesOf(elements), pages: elements.reduce((sum, one) => sum + pagesOf(one), 0) };
}

export class Survey {
  keys = 0;
  /** The number of commands in an append-only file. */
  commands = 0;
  highestDatabase = 0;
  /** One value for each group of the target. */
  readonly bytes: number[];
  /** The keys and pages of each group. */
  readonly records: number[];
  private readonly target: Target;
  private readonly findings: Findings;
  private readonly report: Report;

  constructor(target: Target, findings: Findings, report: Report) {
    this.target = target;
    this.findings = findings;
    this.report = report;
    this.bytes = target.groups.map(() => 0);
    this.records = target.groups.map(() => 0);
  }

  /** Runs passes over the source, during which findings do not abort the import. */
  async run<Result>(read: () => Promise<Result>): Promise<Result> {
    this.findings.collects = true;
    const result = await read();
    this.findings.collects = false;
    return result;
  }

  /** @returns the RDB version. @throws IMPORT_DATA_DAMAGED, IMPORT_DATA_UNSUPPORTED. */
  async readKeys(input: RdbInput, source: Pick<Shard, "slots">): Promise<number> {
    const { target, findings, report } = this;
    let bytes = 0;
    let pages = 0;
    const loader = new RdbLoader({
      input,
      findings,
      databaseCount: target.databaseCount,
      shiftsExpiries: false,
      takes: (key) => owns(source, key),
      select: async (database) => this.use(database),
      send: (...words) => {
        const added = addedBy(words);
        bytes += added.bytes;
        pages += added.pages;
        return null;
      },
      loaded: ({ key }) => {
        const group = target.groups.findIndex((each) => owns(each, key));
        this.bytes[group] += keyBytes + key.length + bytes;
        this.records[group] += Math.max(1, Math.round(pages));
        bytes = 0;
        pages = 0;
        if ((++this.keys & 8191) !== 0) return null;
        checkStop(report);
        const size = mebibytes(this.bytes.reduce((sum, each) => sum + each));
        report.progress(`checking the source: ${this.keys} keys, ${size}`);
        return null;
      },
    });
    return (await loader.run()).version;
  }

  use(database: number): void {
    if (database < this.target.databaseCount)
      this.highestDatabase = Math.max(this.highestDatabase, database);
  }
}
