/**
 * Scans RDB data from Redis up to 8.8 and Valkey up to 9.1 (see rdb.h in each), and emits every key
 * that the target can store. It reports and skips the others. For later versions, see newer.ts.
 * @module
 */
import { isStrongroomError } from "../../base/errors.ts";
import { nextModuleType } from "../../state/commands/rdb/modules.ts";
import { rdbType, streamTypes } from "../../state/commands/rdb/payload.ts";
import { type Findings, type KeyPlace, keyText, quoted } from "../findings.ts";
import { isRecordKey } from "../record.ts";
import { chunksOf, isCollection } from "./chunks.ts";
import { countOf } from "./extent.ts";
import { passModuleData, readModule, searchModules, skipForeign, typeInWords } from "./foreign.ts";
import { corrupted, type PartReader, type RdbInput, stringOf } from "./input.ts";
import { isOfValkey, newerType, unknownOpcode, unreadable } from "./newer.ts";
import { readStream } from "./stream.ts";

/** Starting with this version, the data ends with a checksum. */
const versionSummed = 5;
export const headerBytes = 9;

/** Value types count up from 0, and markers count down from 255. */
const markerMin = 128;

/** The markers between keys. */
export const marker = {
  /**
   * In Redis, data that modules attach to the next key. In Valkey, slots that are being imported.
   */
  special: 243,
  slotSizes: 244,
  function: 245,
  oldFunction: 246,
  moduleData: 247,
  idle: 248,
  frequency: 249,
  note: 250,
  sizes: 251,
  expiryMs: 252,
  expirySeconds: 253,
  database: 254,
  end: 255,
} as const;
/**
 * The maximum number of markers before one key. Redis writes an expiry, and an idle time or
 * frequency.
 */
const markersMax = 8;

/** Auxiliary fields that describe the server or the file, and hold no user data. */
const serverNotes = new RegExp(
  "^((redis|valkey|df)-(ver|bits)|ctime|(used|table)-mem|(aof|repl)-.*|slot-info|" +
    "shard-(count|id)|mvcc-tstamp|keydb-subexpire-when)$",
);
const noteNameBytesMax = 64;

interface Head {
  /** Either a marker or a value type. */
  readonly code: number;
  readonly expireAt: number;
  /** Empty for a marker. */
  readonly key: Buffer;
}

export interface Entry {
  readonly key: Buffer;
  readonly database: number;
  readonly type: number;
  /** The version of the RDB data. */
  readonly version: number;
  /** Milliseconds since 1970, or 0 if the key does not expire. */
  readonly expireAt: number;
}

/** Reads up to the next value, or to a marker that does not belong to a key. */
function headOf(reader: PartReader): Head {
  let time = -1;
  for (let n = 0; n <= markersMax; n++) {
    const code = reader.byte();
    if (code === marker.expiryMs) time = Number((reader.take(8) as Buffer).readBigInt64LE(0));
    else if (code === marker.expirySeconds) time = (reader.take(4) as Buffer).readInt32LE(0) * 1000;
    else if (code === marker.idle) countOf(reader);
    else if (code === marker.frequency) reader.byte();
    else {
      const key = code >= markerMin ? Buffer.alloc(0) : stringOf(reader);
      return { code, expireAt: time === -1 ? 0 : Math.max(1, time), key };
    }
  }
  throw corrupted("a key has too many attributes");
}

export const isRdb = (head: Buffer): boolean =>
  /^(REDIS\d{4}|VALKEY\d{3})/.test(head.toString("latin1", 0, headerBytes));

export interface ScanOptions {
  readonly input: RdbInput;
  readonly findings: Findings;
  /** Keys in databases beyond this limit are unsupported. */
  readonly databaseCount: number;
  /** False for a key that another route imports. */
  readonly takes: (key: Buffer) => boolean;
  /** The state at `input.position`, where an interrupted import resumes. */
  readonly from?: { readonly database: number; readonly version: number } | undefined;
}

interface Visitor {
  /** Must read the value from the input. */
  key(entry: Entry): Promise<void>;
  library(source: Buffer): Promise<void> | null;
}

export class RdbScanner {
  version: number;
  /** The database that is selected in the replication stream after the data. */
  streamDatabase = 0;
  private readonly options: ScanOptions;
  private readonly visitor: Visitor;
  private database: number;
  private lastKey: KeyPlace | null = null;

  constructor(options: ScanOptions, visitor: Visitor) {
    this.options = options;
    this.visitor = visitor;
    this.database = options.from?.database ?? 0;
    this.version = options.from?.version ?? 0;
  }

  /** @throws IMPORT_DATA_*, IMPORT_FORMAT_UNKNOWN, and errors from the visitor. */
  async run(): Promise<this> {
    const { input } = this.options;
    const isWhole = input.position === 0;
    if (isWhole) await this.readHeader();
    // As in Redis, an expiry applies to the next key, whichever records come in between.
    let expireAt = 0;
    for (let head = await input.read(headOf); head.code !== marker.end;) {
      expireAt = head.expireAt || expireAt;
      if (head.code >= markerMin) await this.readMarker(head.code);
      else {
        await this.readKey({ ...head, expireAt });
        expireAt = 0;
      }
      head = await input.read(headOf);
    }
    if (this.version < versionSummed) return this;
    const sum = input.checksum();
    const stored = (await input.read((reader) => reader.take(8) as Buffer)).readBigUInt64LE(0);
    // Zero means that the source does not write checksums (rdbchecksum no).
    if (isWhole && stored !== 0n && stored !== sum) throw corrupted("the checksum does not match");
    return this;
  }

  private async readHeader(): Promise<void> {
    const head = await this.options.input.read((reader) => reader.take(headerBytes) as Buffer);
    if (!isRdb(head)) throw corrupted("it does not have an RDB header");
    this.version = Number(head.toString("latin1").replace(/^\D+/, ""));
  }

  private async readMarker(code: number): Promise<void> {
    const { input, findings } = this.options;
    switch (code) {
      case marker.note: {
        const [name, value] = await input.read((reader) => [stringOf(reader), stringOf(reader)]);
        this.readNote(name, value);
        break;
      }
      case marker.sizes:
        await input.read((reader) => countOf(reader) + countOf(reader));
        break;
      case marker.slotSizes:
        await input.read((reader) => countOf(reader) + countOf(reader) + countOf(reader));
        break;
      case marker.database:
        this.database = await input.read(countOf);
        break;
      case marker.function: {
        const library = await input.read(stringOf);
        if (/^#!lua\s/i.test(library.toString("latin1", 0, 6))) await this.visitor.library(library);
        else findings.unsupported("a function library that is not written in Lua");
        break;
      }
      case marker.moduleData: {
        // A module writes this section even if the module is unused.
        const name = await readModule(input);
        if (searchModules.includes(name)) findings.skipsIndexes();
        else findings.mention(`left out: the state of the module ${name}`);
        break;
      }
      case marker.special:
        await this.readSpecial();
        break;
      case marker.oldFunction:
        throw unreadable("functions from a release candidate of Redis 7.0");
      default:
        throw unreadable(unknownOpcode(code, this.version));
    }
  }

  private readNote(name: Buffer, value: Buffer): void {
    const { findings } = this.options;
    const text = name.toString("latin1", 0, noteNameBytesMax);
    if (text === "repl-stream-db") this.streamDatabase = Number(String(value));
    else if (text === "lua") findings.mention("left out: cached scripts, which clients load again");
    else if (text === "keydb-subexpire-key") {
      // KeyDB writes these after their key, which a resumed import has not seen.
      const where = this.lastKey === null ? "" : `${keyText(this.lastKey)}: `;
      findings.alters(`left out: ${where}the expiries of members (EXPIREMEMBER of KeyDB)`);
    } else if (!serverNotes.test(text))
      findings.mention(`left out: the auxiliary field ${quoted(Buffer.from(text, "latin1"))}`);
  }

  private async readSpecial(): Promise<void> {
    const { input, findings } = this.options;
    if (isOfValkey(this.version)) {
      await input.read(stringOf);
      for (let left = 2 * (await input.read(countOf)); left > 0; left--) await input.read(countOf);
      return;
    }
    for (let left = await input.read(countOf); left > 0; left--) {
      await input.read((reader) => reader.take(4));
      await passModuleData(input);
    }
    findings.alters("left out: data that modules have attached to keys");
  }

  private async readKey({ code: type, expireAt, key }: Head): Promise<void> {
    const { database, version } = this;
    const entry = { key, database, type, version, expireAt };
    this.lastKey = entry;
    try {
      await this.readValue(entry);
    } catch (error) {
      // An error must not contain the key's name, so the name goes to the command's output.
      if (isStrongroomError(error, "IMPORT_DATA_DAMAGED", "IMPORT_FORMAT_UNKNOWN"))
        this.options.findings.mention(`unreadable: ${keyText(entry)}: ${typeInWords(entry)}`);
      throw error;
    }
  }

  private async readValue(entry: Entry): Promise<void> {
    const { input, findings, takes, databaseCount } = this.options;
    const { key, type, database } = entry;
    const newer = newerType(entry);
    if (newer !== null) throw unreadable(newer);
    const isStored =
      type === rdbType.module
        ? (await input.read(nextModuleType)) !== undefined
        : type === rdbType.string || streamTypes.includes(type) || isCollection(entry);
    const isTaken = takes(key);
    const hasPlace = database < databaseCount && !isRecordKey(database, key);
    if (isTaken && isStored && hasPlace) return this.visitor.key(entry);
    const kind = isStored ? await this.skipStored(entry) : await skipForeign(input, type);
    if (kind === null) throw unreadable(`a value of type ${type}`);
    if (isTaken) findings.unsupported(kind, entry);
  }

  /** Skips a value. @returns the reason why it cannot be imported. */
  private async skipStored(entry: Entry): Promise<string> {
    const { input, databaseCount } = this.options;
    if (entry.type === rdbType.string) await input.read(stringOf);
    else if (entry.type === rdbType.module) await readModule(input);
    else if (streamTypes.includes(entry.type)) await readStream(input, entry.type, () => null);
    else for await (const _ of chunksOf(input, entry));
    if (entry.database >= databaseCount) return missingDatabase(databaseCount);
    return "a key with the name under which the import stores its progress";
  }
}

/** @param count - The maximum number of databases in the target. */
export const missingDatabase = (count: number): string =>
  count === 1
    ? "a database other than 0, which a target with several groups does not have"
    : `a database above ${count - 1}`;
