/**
 * Reads RESP2 replies from this server's own connections. Hazard: a short command can return
 * millions of elements or a 512 MiB value, so the reader keeps a bounded prefix and skips the rest
 * as it arrives.
 * @module
 */
import { createHash } from "node:crypto";

/** See `Reply` in data.proto. */
export interface Reply {
  kind: string;
  text: Uint8Array;
  items: Reply[];
  length: number;
  digest?: Uint8Array;
}

export interface ReplyLimits {
  readonly stringBytesMax: number;
  readonly totalBytesMax: number;
  /** Counts the items of arrays. */
  readonly itemsMax: number;
  /** Further complete replies are only counted. Default: no limit. */
  readonly repliesMax?: number;
  /** Gives each string that is cut the digest of all its bytes. */
  readonly hasDigests?: boolean;
}

/**
 * Every string keeps at least this many bytes, because truncated cursors and scores are useless.
 */
const stringBytesMin = 64;
export const lineBytesMax = 1024;
/** Protobuf decoders limit the nesting depth of messages. */
const depthMax = 16;
const nothing = Buffer.alloc(0);
const kinds: Readonly<Record<string, string>> = {
  "+": "status",
  "-": "error",
  ":": "integer",
  $: "string",
  "*": "array",
};

/** @param text - One character per byte. */
export function errorReply(text: string): Reply {
  return { kind: "error", text: Buffer.from(text, "latin1"), items: [], length: text.length };
}

/** The text of a reply, one character per byte. */
export function textOf({ text }: Reply): string {
  return Buffer.from(text).toString("latin1");
}

/** Returns the text of an error reply, or null for any other reply. */
export function errorOf(reply: Reply): string | null {
  return reply.kind === "error" ? textOf(reply) : null;
}

export class BoundedReplies {
  /** The complete replies. */
  readonly done: Reply[] = [];
  private readonly limits: ReplyLimits;
  private skipped = 0;
  private bytesLeft: number;
  private itemsLeft: number;
  private line = "";
  private top: Reply | null = null;
  /** The incomplete arrays. `array` is null for one that is being skipped. */
  private readonly open: { readonly array: Reply | null; missing: number }[] = [];
  /** The retained part of the incomplete string. */
  private kept: Uint8Array = nothing;
  private keptBytes = 0;
  /** The bytes still missing from that string, including its CRLF. */
  private missingBytes = 0;
  /** Set if that string gets a digest. */
  private cut: { readonly reply: Reply; readonly hash: ReturnType<typeof createHash> } | null =
    null;

  constructor(limits: ReplyLimits) {
    this.limits = limits;
    this.bytesLeft = limits.totalBytesMax;
    this.itemsLeft = limits.itemsMax;
  }

  /** Removes the complete replies, and grants the limits anew. */
  take(): { replies: Reply[]; skipped: number } {
    const { skipped, limits } = this;
    this.skipped = 0;
    this.bytesLeft = limits.totalBytesMax;
    this.itemsLeft = limits.itemsMax;
    return { replies: this.done.splice(0), skipped };
  }

  /** @param bytes - Valid only during the call. */
  feed(bytes: Buffer): void {
    for (let at = 0; at < bytes.length;)
      at = this.missingBytes > 0 ? this.readString(bytes, at) : this.readLine(bytes, at);
  }

  private readString(bytes: Buffer, at: number): number {
    const end = Math.min(bytes.length, at + this.missingBytes);
    if (this.keptBytes < this.kept.length)
      this.keptBytes += bytes.copy(this.kept, this.keptBytes, at, end);
    const { cut } = this;
    cut?.hash.update(bytes.subarray(at, at + Math.max(0, this.missingBytes - 2)));
    this.missingBytes -= end - at;
    if (this.missingBytes > 0) return end;
    if (cut !== null) cut.reply.digest = cut.hash.digest();
    this.ended();
    return end;
  }

  private readLine(bytes: Buffer, start: number): number {
    let { line } = this;
    let at = start;
    for (; at < bytes.length && bytes[at] !== 10; at++)
      if (bytes[at] !== 13 && line.length < lineBytesMax) line += String.fromCharCode(bytes[at]);
    this.line = at === bytes.length ? line : "";
    if (at < bytes.length) this.begin(kinds[line[0]], line.slice(1));
    return at + 1;
  }

  private begin(kind: string, text: string): void {
    const isLine = kind !== "string" && kind !== "array";
    const length = isLine ? text.length : Number(text);
    const reply = length < 0 ? this.add("nil", 0) : this.add(kind, length);
    if (kind === "array" && length > 0) this.open.push({ array: reply, missing: length });
    else if (kind === "string" && length >= 0) {
      this.kept = this.room(reply, Math.min(length, this.limits.stringBytesMax));
      const isHashed = this.limits.hasDigests && reply !== null && this.kept.length < length;
      this.cut = isHashed ? { reply, hash: createHash("sha256") } : null;
      this.keptBytes = 0;
      this.missingBytes = length + 2;
    } else {
      if (isLine && reply !== null) this.room(reply, length).write(text, "latin1");
      this.ended();
    }
  }

  /** @returns null if the reply is skipped. */
  private add(kind: string, length: number): Reply | null {
    const parent = this.open.at(-1)?.array;
    const isKept = parent !== null && this.itemsLeft > 0 && this.open.length <= depthMax;
    if (parent !== undefined && !isKept) return null;
    const reply = { kind, text: nothing, items: [], length };
    if (parent) {
      parent.items.push(reply);
      this.itemsLeft--;
    } else this.top = reply;
    return reply;
  }

  private room(reply: Reply | null, wanted: number): Buffer {
    if (reply === null) return nothing;
    const text = Buffer.alloc(wanted <= this.bytesLeft ? wanted : Math.min(wanted, stringBytesMin));
    this.bytesLeft -= text.length;
    reply.text = text;
    return text;
  }

  /** Completes an item, and every array in which it is the last item. */
  private ended(): void {
    const { open } = this;
    while (open.length > 0 && --open[open.length - 1].missing === 0) open.pop();
    if (open.length > 0) return;
    if (this.done.length < (this.limits.repliesMax ?? Infinity)) this.done.push(this.top as Reply);
    else this.skipped++;
  }
}
