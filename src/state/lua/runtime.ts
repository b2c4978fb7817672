/**
 * Keeps the interpreter and recently used scripts and libraries in memory. The first script creates
 * the interpreter. What is cached affects only speed.
 * @module
 */
import { makeRoom, noteGarbage } from "../../base/garbage.ts";
import type { Reply } from "../../resp/reply.ts";
import type { LoadedLibrary, LoadedScript, LuaEngine, ScriptCall } from "./engine.ts";
import { imageBytes, type MemoryImage } from "./image.ts";

/** Memory for loaded scripts. Each needs about 80 KB more than its source. */
export const keptBytesMax = 32 << 20;

/** Number of sources whose digests are cached, and the maximum size of such a source. */
const recentMax = 64;
const recentBytesMax = 64 << 10;

/** Loaded code, keyed by the SHA-1 of its source, in least recently used order. */
class Kept<Code extends { readonly image: MemoryImage }> {
  private readonly entries = new Map<string, Code>();
  private readonly bytesMax: number;
  private bytes = 0;

  constructor(bytesMax: number) {
    this.bytesMax = bytesMax;
  }

  /** Size of the loaded code. */
  get size(): number {
    return this.bytes;
  }

  has(name: string): boolean {
    return this.entries.has(name);
  }

  /** @param load - Must fail if the code has more than `heapBytesMax`. */
  get(name: string, heapBytesMax: number, load: () => Code): Code {
    const known = this.entries.get(name);
    // The failure must be the same as on a replica that has not loaded the code.
    if (known !== undefined && known.image.heap.length > heapBytesMax) return load();
    const code = known ?? load();
    if (known === undefined) this.admit(imageBytes(code.image));
    // Move the code to the end of the LRU order.
    else this.entries.delete(name);
    this.entries.set(name, code);
    return code;
  }

  clear(): void {
    this.entries.clear();
    this.bytes = 0;
  }

  private admit(bytes: number): void {
    makeRoom(bytes);
    this.bytes += bytes;
    for (const [name, { image }] of this.entries) {
      if (this.bytes <= this.bytesMax) return;
      this.entries.delete(name);
      this.bytes -= imageBytes(image);
      noteGarbage(imageBytes(image));
    }
  }
}

/** Orders the flushes within one log entry. */
const flushStep = 2 ** -16;

export class ScriptRuntime {
  /** The `position` of the last call of `forgetScripts`. */
  flushedAt = 0;
  /** The state machine that runs the scripts. */
  machine: { readonly appliedIndex: number } = { appliedIndex: 0 };
  /** In hexadecimal. */
  readonly sha1: (data: Uint8Array) => string;
  private readonly open: () => LuaEngine;
  private opened: LuaEngine | null = null;
  private readonly scripts: Kept<LoadedScript>;
  private readonly libraries: Kept<LoadedLibrary>;
  /** The sources of recent EVAL calls, keyed by length. */
  private readonly recent = new Map<number, { source: Buffer; name: string }>();

  constructor(open: () => LuaEngine, sha1: (data: Uint8Array) => string, keptBytes = keptBytesMax) {
    this.scripts = new Kept(keptBytes);
    this.libraries = new Kept(keptBytes);
    this.open = open;
    this.sha1 = sha1;
  }

  private get engine(): LuaEngine {
    this.opened ??= this.open();
    return this.opened;
  }

  /**
   * Creates the interpreter, so that it is available when a log entry needs it.
   * @throws StrongroomError SCRIPT_ENGINE_DAMAGED
   */
  prepare(): void {
    void this.engine;
  }

  /** The memory used by the interpreter, by loaded scripts and by loaded libraries, in bytes. */
  get memory(): { interpreter: number; scripts: number; libraries: number } {
    const interpreter = this.opened?.heapBytes ?? 0;
    return { interpreter, scripts: this.scripts.size, libraries: this.libraries.size };
  }

  /** Like `sha1`, for a source that clients send repeatedly. Comparing is faster than hashing. */
  nameOf(source: Buffer): string {
    const place = source.length % recentMax;
    const known = this.recent.get(place);
    if (known?.source.equals(source)) return known.name;
    const name = this.sha1(source);
    if (source.length <= recentBytesMax)
      this.recent.set(place, { source: Buffer.from(source), name });
    return name;
  }

  /** True if the script is loaded in memory. */
  has(name: string): boolean {
    return this.scripts.has(name);
  }

  /** The present position in the log, which other nodes can compare with their `flushedAt`. */
  get position(): number {
    return Math.max(this.machine.appliedIndex, this.flushedAt);
  }

  /** Removes all scripts from memory, but not the libraries. */
  forgetScripts(): void {
    this.flushedAt = this.position + flushStep;
    this.scripts.clear();
    this.recent.clear();
  }

  /**
   * Returns a script that is ready to run.
   * @param name - SHA-1 of its source, in hexadecimal.
   * @throws ScriptError if the source cannot be compiled.
   */
  load(name: string, source: () => Buffer, fuel?: number, heapBytesMax = Infinity): LoadedScript {
    const load = () => this.engine.load(name, source(), fuel, heapBytesMax);
    return this.scripts.get(name, heapBytesMax, load);
  }

  /** Returns a function library that is ready to run. @throws ScriptError */
  loadLibrary(
    name: string,
    source: () => Buffer,
    fuel?: number,
    heapBytesMax = Infinity,
  ): LoadedLibrary {
    const load = () => this.engine.loadLibrary(source(), fuel, heapBytesMax);
    return this.libraries.get(name, heapBytesMax, load);
  }

  /** Runs a script and writes one reply. @returns the fuel that it has used. */
  run(script: LoadedScript, call: ScriptCall, reply: Reply): number {
    return this.engine.run(script, call, reply);
  }
}
