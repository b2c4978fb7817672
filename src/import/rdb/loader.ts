/**
 * Turns RDB data into commands that create the same keys. A small value is sent unchanged with
 * RESTORE. A large value is split, as is a hash with expiring fields.
 * @module
 */
import { isStrongroomError } from "../../base/errors.ts";
import type { Word } from "../../resp/requests.ts";
import { expireAtMax } from "../../state/commands/expiry.ts";
import { decodePayload } from "../../state/commands/rdb/loading.ts";
import { rdbType, sealPayload, streamTypes } from "../../state/commands/rdb/payload.ts";
import { timedLayoutOf } from "../../state/commands/rdb/timed-hash.ts";
import { iteratorOf } from "../../state/commands/value-types/blobs.ts";
import { fieldExpireAtMax } from "../../state/keyspace/pages/field-value.ts";
import type { Send } from "../client.ts";
import { keyText } from "../findings.ts";
import { keptTime, shiftedTime } from "../times.ts";
import { isEmptyPiece, nextBlobType, readSourceBlob } from "./blobs.ts";
import { chunksOf } from "./chunks.ts";
import { skipValue } from "./extent.ts";
import { typeInWords } from "./foreign.ts";
import { RdbInput, stringOf } from "./input.ts";
import { readDocument } from "./json.ts";
import { type Entry, RdbScanner, type ScanOptions } from "./scanner.ts";
import { appendCommand, firstPayloadOf, isNextSeries, readSourceSeries } from "./series.ts";
import { splitStream } from "./split-stream.ts";

const wholeBytes = 256 * 1024;
/** A transaction has no room for the largest string, which is therefore sent in two parts. */
const stringPartBytes = 256 << 20;
/** Payloads that arrive together share one work budget, no matter how well they are compressed. */
const unconfirmedBytesMax = 1 << 20;
/**
 * A collection of this size may be empty. Redis skips it when loading a file, but RESTORE rejects
 * it.
 */
const emptyBytesMax = 13;

const adding = { list: "RPUSH", set: "SADD", hash: "HSET", zset: "ZADD" } as const;

export interface LoaderOptions extends ScanOptions {
  readonly send: Send;
  /**
   * Selects a database, and ends the current batch of commands. If the target cannot provide the
   * database, a later call rejects.
   */
  readonly select: (database: number) => Promise<unknown>;
  /** See times.ts. */
  readonly shiftsExpiries: boolean;
  /** Collections larger than this are split. */
  readonly wholeBytesMax?: number;
  /** Called after each key. The next key waits until the promise resolves. */
  readonly loaded: (entry: Entry) => Promise<void> | null;
}

export class RdbLoader {
  private readonly options: LoaderOptions;
  private selected = -1;
  private unconfirmedBytes = 0;
  /** Why the target cannot store the current value, whose remaining commands are then dropped. */
  private excess: string | null = null;

  constructor(options: LoaderOptions) {
    const send: Send = (...words) => {
      this.excess ??= options.findings.excessOf(words);
      return this.excess === null ? options.send(...words) : null;
    };
    this.options = { ...options, send };
  }

  /** @throws errors from the scanner and from `send`. */
  run(): Promise<RdbScanner> {
    return new RdbScanner(this.options, {
      key: (entry) => this.sendKey(entry),
      library: async (source) => {
        await this.options.send("FUNCTION", "LOAD", "REPLACE", source);
        await this.reportExcess();
      },
    }).run();
  }

  private async reportExcess(entry?: Entry): Promise<void> {
    const { excess } = this;
    if (excess === null) return;
    const { findings, send } = this.options;
    this.excess = null;
    if (entry !== undefined && findings.excessOf([entry.key]) === null)
      await send("UNLINK", entry.key);
    findings.unsupported(excess, entry);
  }

  private async sendKey(entry: Entry): Promise<void> {
    const { input, send, select, loaded } = this.options;
    const { key, database } = entry;
    if (database !== this.selected) await select(database);
    this.selected = database;
    const until = entry.expireAt === 0 ? null : this.timeOf(entry, entry.expireAt, expireAtMax);
    if (entry.type === rdbType.string) {
      const value = await input.read(stringOf);
      this.excess = this.options.findings.excessOf([value]);
      if (value.length > stringPartBytes) await this.sendLongString(key, value, until);
      else
        await (until === null ? send("SET", key, value) : send("SET", key, value, "PXAT", until));
    } else if (entry.type === rdbType.module) await this.sendModuleValue(entry, until);
    else await this.sendCollection(entry, until);
    if (this.excess !== null) await this.reportExcess(entry);
    const pause = loaded(entry);
    if (pause !== null) await pause;
  }

  private timeOf(entry: Entry, at: number, max: number): string {
    const { shiftsExpiries, findings } = this.options;
    const kept = shiftsExpiries ? keptTime(at, max) : Math.min(at, max);
    if (kept < at) findings.shortened(entry);
    return String(shiftsExpiries ? shiftedTime(kept) : kept);
  }

  private async sendLongString(key: Buffer, value: Buffer, until: string | null): Promise<void> {
    const { send } = this.options;
    await send("SET", key, value.subarray(0, stringPartBytes));
    await send("APPEND", key, value.subarray(stringPartBytes));
    if (until !== null) await send("PEXPIREAT", key, until);
  }

  private async sendCollection(entry: Entry, until: string | null): Promise<void> {
    const { input, wholeBytesMax = wholeBytes } = this.options;
    const { type, version } = entry;
    const whole =
      timedLayoutOf(type, version) === null
        ? await input.readWhole(emptyBytesMax + 1, wholeBytesMax, (from) => skipValue(from, type))
        : null;
    if (whole === null) return this.sendInParts(entry, input, until);
    const payload = sealPayload(type, [whole.bytes]);
    if (decodePayload(payload) === null) return this.sendIrregular(entry, whole.bytes, until);
    await this.restore(entry, payload, whole.size, until);
  }

  private async sendModuleValue(entry: Entry, until: string | null): Promise<void> {
    const { input, findings, send } = this.options;
    const { key } = entry;
    if (await input.read(isNextSeries)) return this.sendSeries(entry, until);
    const type = await nextBlobType(input);
    if (type === undefined) return this.sendDocument(entry, until);
    const blob = await readSourceBlob(input, type);
    if (typeof blob === "string") return findings.unsupported(blob, entry);
    await send("UNLINK", key);
    await send(type.commands.load, key, "1", blob.head);
    for (const piece of blob.pieces)
      if (!isEmptyPiece(piece)) await send(type.commands.load, key, iteratorOf(piece), piece.bytes);
    if (until !== null) await send("PEXPIREAT", key, until);
  }

  private async sendSeries(entry: Entry, until: string | null): Promise<void> {
    const { input, findings, send } = this.options;
    const { key } = entry;
    let isBegun = false;
    const found = await readSourceSeries(input, entry, findings, (head, samples) => {
      if (isBegun) return send(appendCommand, key, samples);
      isBegun = true;
      // An expiry in the past would delete the key before its other pieces arrive.
      return this.restore(entry, firstPayloadOf(key, head, samples), samples.length, null);
    });
    if (typeof found !== "string") {
      if (until !== null) await send("PEXPIREAT", key, until);
      return;
    }
    if (isBegun) await send("UNLINK", key);
    findings.unsupported(found, entry);
  }

  private async sendDocument(entry: Entry, until: string | null): Promise<void> {
    const { input, findings } = this.options;
    const { payload, text } = await readDocument(input);
    if (text !== null) await this.restore(entry, payload, text.length, until);
    else findings.unsupported("a JSON document that is invalid, too large or too deep", entry);
  }

  /** @param bytes - The uncompressed size of the value. */
  private async restore(entry: Entry, payload: Buffer, bytes: number, until: string | null) {
    await this.options.send("RESTORE", entry.key, until ?? "0", payload, "REPLACE", "ABSTTL");
    this.unconfirmedBytes += bytes;
    if (this.unconfirmedBytes < unconfirmedBytesMax) return;
    this.unconfirmedBytes = 0;
    await this.options.select(entry.database);
  }

  /**
   * Handles a value that RESTORE would refuse, although some servers load it from a file. Its end
   * is known, so the import can continue even if it is unreadable.
   */
  private async sendIrregular(entry: Entry, bytes: Buffer, until: string | null): Promise<void> {
    const { findings, send } = this.options;
    const parts = [bytes];
    try {
      await this.sendInParts(entry, new RdbInput(async () => parts.pop() ?? null), until);
    } catch (error) {
      if (!isStrongroomError(error, "IMPORT_DATA_DAMAGED")) throw error;
      await send("UNLINK", entry.key);
      findings.unsupported(`${typeInWords(entry)} whose data is invalid`, entry);
      return;
    }
    const line = `repaired: ${keyText(entry)}: ${typeInWords(entry)} with inconsistent data`;
    // A stream keeps all its entries, but other types may have lost a repeated member or field.
    if (streamTypes.includes(entry.type)) findings.mention(line);
    else findings.alters(line);
  }

  private async sendInParts(entry: Entry, input: RdbInput, until: string | null): Promise<void> {
    const { send } = this.options;
    const { key, type } = entry;
    await send("UNLINK", key);
    if (streamTypes.includes(type)) await splitStream(input, type, key, send);
    else
      for await (const { kind, words, expiries } of chunksOf(input, entry)) {
        await send(adding[kind], key, ...words);
        if (expiries !== undefined) await this.sendExpiries(entry, words, expiries);
      }
    if (until !== null) await send("PEXPIREAT", key, until);
  }

  private async sendExpiries(entry: Entry, words: Word[], expiries: number[]): Promise<void> {
    const fields = words.filter((_, n) => n % 2 === 0);
    for (const [at, some] of Map.groupBy(fields, (_, n) => expiries[n])) {
      if (at === 0) continue;
      const time = this.timeOf(entry, at, fieldExpireAtMax);
      await this.options.send("HPEXPIREAT", entry.key, time, "FIELDS", `${some.length}`, ...some);
    }
  }
}
