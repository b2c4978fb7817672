/**
 * Encodes the commands of the replication stream.
 * @module
 */
import { RespWriter } from "../resp/writer.ts";
import { type Feature, tooLarge } from "./errors.ts";

type Word = Buffer | string | number;

/** A command with a variable number of elements ends at one of these sizes. */
const batchWordsMax = 1024;
const batchBytesMax = 1 << 20;

export class CommandWriter {
  /** The features that the commands since the last `take` require. */
  readonly features = new Set<Feature>();
  /** The limit on the bytes between two calls to `take`. */
  bytesMax = Number.POSITIVE_INFINITY;
  private readonly writer = new RespWriter();
  private readonly namePrefix: string;
  private names = 0;
  /** The command to which `elements` adds, or an empty array if there is none. */
  private batch: Word[] = [];
  private batchBytes = 0;

  /** @param namePrefix - A random string, so that no client can guess a `uniqueName`. */
  constructor(namePrefix: string) {
    this.namePrefix = namePrefix;
  }

  /** Returns a name for a temporary key or list element. */
  uniqueName(): string {
    return `${this.namePrefix}-${++this.names}`;
  }

  /** @throws REDIS_REPLICA_TOO_SLOW if `bytes` more bytes would exceed `bytesMax`. */
  requireRoom(bytes: number): void {
    if (this.writer.pending + bytes > this.bytesMax) throw tooLarge();
  }

  command(...words: Word[]): void {
    this.commandOf(words);
  }

  commandOf(words: readonly Word[]): void {
    this.endBatch();
    this.write(words);
  }

  /**
   * Adds elements to the previous command if it has the same name and key, and otherwise starts a
   * new one. The buffers must not change before the next call to another method.
   */
  elements(name: string, key: Buffer, ...words: Word[]): void {
    const isFull = this.batch.length >= batchWordsMax || this.batchBytes >= batchBytesMax;
    if (isFull || this.batch[0] !== name || this.batch[1] !== key) {
      this.endBatch();
      this.batch.push(name, key);
    }
    for (const word of words) {
      this.batch.push(word);
      if (typeof word !== "number") this.batchBytes += word.length;
    }
  }

  /** Writes SET without allocating. The key and the value are ranges of `buffer`. */
  set(buffer: Buffer, key: number, keyEnd: number, value: number, end: number, expireAt: number) {
    const { writer } = this;
    this.endBatch();
    this.requireRoom(end - value);
    writer.raw(expireAt === 0 ? "*3\r\n$3\r\nSET\r\n" : "*5\r\n$3\r\nSET\r\n");
    writer.bulkFrom(buffer, key, keyEnd);
    writer.bulkFrom(buffer, value, end);
    if (expireAt === 0) return;
    writer.bulkText("PXAT");
    writer.bulkText(String(expireAt));
  }

  /** The number of bytes since the last `take`. */
  get length(): number {
    this.endBatch();
    return this.writer.pending;
  }

  /** Removes the commands after an earlier `length`. */
  truncate(length: number): void {
    this.endBatch();
    this.writer.retract(length);
  }

  /** Returns and removes all commands. */
  take(): Buffer {
    this.endBatch();
    this.features.clear();
    return this.writer.take();
  }

  private endBatch(): void {
    const { batch } = this;
    if (batch.length === 0) return;
    this.batch = [];
    this.batchBytes = 0;
    this.write(batch);
  }

  private write(words: readonly Word[]): void {
    const { writer } = this;
    writer.array(words.length);
    for (const word of words) {
      if (typeof word === "object") writer.bulk(word);
      else writer.bulkText(String(word));
    }
    this.requireRoom(0);
  }
}
