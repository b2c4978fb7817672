/**
 * Collects the bytes of a string that a library builds. Lua receives it in one piece at the end.
 * @module
 */
import { detachBuffer } from "../../base/bytes.ts";
import { makeRoom } from "../../base/garbage.ts";
import { ScriptStopped } from "./imports.ts";
import type { LuaInstance } from "./instance.ts";

const smallestBytes = 4096;
const bytesKeptMax = 1 << 20;
/** A longer string would not fit into a script's memory, which has to hold two copies of it. */
export const collectedBytesMax = 64 << 20;

type Owner = Pick<LuaInstance, "collectedBytesMax" | "bufferBytes">;

export class ByteCollector {
  buffer: Buffer = Buffer.allocUnsafeSlow(smallestBytes);
  at = 0;
  /**
   * The limit is checked when this grows. Hazard: the size of `buffer` depends on earlier scripts,
   * which differ between replicas, so it must not decide that.
   */
  private reserved = smallestBytes;
  private readonly owner: Owner;

  constructor(owner: Owner) {
    this.owner = owner;
  }

  begin(): void {
    this.at = 0;
    this.reserved = smallestBytes;
    if (this.buffer.length <= bytesKeptMax) return;
    this.owner.bufferBytes -= this.buffer.length - smallestBytes;
    this.buffer = Buffer.allocUnsafeSlow(smallestBytes);
  }

  /** Reserves space for `bytes` more bytes. */
  need(bytes: number): void {
    if (this.at + bytes <= this.reserved) return;
    if (this.at + bytes > this.owner.collectedBytesMax) throw new ScriptStopped("memory");
    this.reserved = (this.at + bytes) * 2;
    const old = this.buffer;
    if (this.reserved <= old.length) return;
    makeRoom(this.reserved);
    this.owner.bufferBytes += this.reserved - old.length;
    this.buffer = Buffer.allocUnsafeSlow(this.reserved);
    old.copy(this.buffer, 0, 0, this.at);
    detachBuffer(old);
  }

  /** Appends latin1 text. */
  text(text: string): void {
    this.need(text.length);
    for (let n = 0; n < text.length; n++) this.buffer[this.at++] = text.charCodeAt(n);
  }

  byte(value: number): void {
    this.need(1);
    this.buffer[this.at++] = value;
  }

  bytes(source: Buffer, start: number, end: number): void {
    this.need(end - start);
    this.at += source.copy(this.buffer, this.at, start, end);
  }

  /** Pushes the collected bytes. */
  push(lua: LuaInstance, L: number): void {
    lua.charge(this.at >> 3);
    lua.pushBytes(L, this.buffer, 0, this.at);
  }
}
