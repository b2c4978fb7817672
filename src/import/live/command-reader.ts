/**
 * Reads the commands in a replication stream or an append-only file, which arrive in chunks. A file
 * may contain comments between the commands (`aof-timestamp-enabled`).
 * @module
 */
import { stringBytesMax } from "../../state/commands/limits.ts";
import { corrupted } from "../rdb/input.ts";

const lineBytesMax = 1024;
const [arrayMark, stringMark, commentMark] = Buffer.from("*$#");

/** @param words - Empty for a comment. @param bytes - The command's size in the input. */
type TakeCommand = (words: Buffer[], bytes: number) => void;

const invalid = () => corrupted("a command is malformed");

export class CommandReader {
  private parts: Buffer[] = [];
  private partBytes = 0;
  /** The number of bytes that `parts` must contain before parsing can continue. */
  private needed = 1;
  /** The incomplete command. */
  private words: Buffer[] = [];
  private wordsLeft = 0;
  private bytes = 0;

  /** @throws IMPORT_DATA_DAMAGED */
  add(bytes: Buffer, take: TakeCommand): void {
    this.parts.push(bytes);
    this.partBytes += bytes.length;
    if (this.partBytes < this.needed) return;
    const data = Buffer.concat(this.parts);
    let at = 0;
    for (let next = this.item(data, at); next > 0; next = this.item(data, at)) {
      this.bytes += next - at;
      at = next;
      if (this.wordsLeft > 0) continue;
      take(this.words, this.bytes);
      this.words = [];
      this.bytes = 0;
    }
    this.parts = [data.subarray(at)];
    this.partBytes = data.length - at;
  }

  /** Reads a line or a word. @returns the position after it, or 0 if it is incomplete. */
  private item(data: Buffer, at: number): number {
    this.needed = data.length - at + 1;
    if (at === data.length) return 0;
    const isFirst = this.wordsLeft === 0;
    const isComment = isFirst && data[at] === commentMark;
    if (!isComment && data[at] !== (isFirst ? arrayMark : stringMark)) throw invalid();
    const start = data.indexOf(0x0a, at) + 1;
    if (start === 0 && data.length - at > lineBytesMax) throw invalid();
    if (start === 0 || isComment) return start;
    const text = data.toString("latin1", at + 1, Math.min(start, at + lineBytesMax));
    const count = /^\d+\r\n$/.test(text) ? Number(text) : -1;
    if (count < Number(isFirst) || count > stringBytesMax) throw invalid();
    if (isFirst) {
      this.wordsLeft = count;
      return start;
    }
    const end = start + count + 2;
    this.needed = end - at;
    if (end > data.length) return 0;
    this.words.push(data.subarray(start, end - 2));
    this.wordsLeft--;
    return end;
  }
}
