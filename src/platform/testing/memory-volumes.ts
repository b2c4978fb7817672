/**
 * Volumes without real threads. The rules for slots and stalls are those of the real port.
 * @module
 */
import type { FileContents } from "../../base/ports.ts";
import { systemScheduler } from "../process/scheduler.ts";
import { type Answer, answerTo, type Request } from "../volumes/calls.ts";
import { CallControl } from "../volumes/control.ts";
import { VolumeThreads } from "../volumes/threads.ts";
import { ThreadVolumes } from "../volumes/volumes.ts";

/** Runs the calls on real files in the test's own thread, where it can intercept them. */
export function inlineVolumes(): ThreadVolumes {
  const thread = { run: async (request: Request) => answerTo(request), end() {} };
  return new ThreadVolumes(new VolumeThreads(systemScheduler, () => thread));
}

/** Private files in memory, on volumes that can hang. It has no directories and no backup. */
export class MemoryVolumes extends ThreadVolumes {
  readonly files = new Map<string, Buffer>();
  /** The bytes that reads have yielded. */
  readonly yielded: Buffer[] = [];
  threadCount = 0;
  private readonly hanging = new Map<string, Promise<void>>();

  constructor() {
    super(new VolumeThreads(systemScheduler, () => this.startThread()));
  }

  /** Makes calls for paths with this prefix hang. @returns a function that ends the hang. */
  hang(prefix: string): () => void {
    const { promise, resolve } = Promise.withResolvers<void>();
    this.hanging.set(prefix, promise);
    return resolve;
  }

  private startThread() {
    this.threadCount++;
    return { run: (request: Request) => this.answer(request), end: () => this.threadCount-- };
  }

  private async answer({ name, args, words }: Request): Promise<Answer> {
    const path: string = Object(args[0]).url ?? args[0];
    await systemScheduler.yieldNow();
    for (const [prefix, ended] of this.hanging) if (path.startsWith(prefix)) await ended;
    if (name === "locate") return { result: { path, device: undefined } };
    if (name === "holdsFiles") return { result: this.files.has(path) };
    if (name === "replace") {
      new CallControl(words).requireWanted();
      this.files.set(path, Buffer.from(args[1] as Uint8Array));
      return { result: undefined };
    }
    const file = name === "read" ? this.files.get(path) : undefined;
    if (file === undefined) return { failure: { message: path, code: "ENOENT", syscall: name } };
    const trust = { regular: true, mode: 0o600, ownerTrusted: true, groupTrusted: false };
    const bytes = Buffer.from(file);
    this.yielded.push(bytes);
    return { result: { status: { ...trust, bytes: file.length }, bytes } satisfies FileContents };
  }
}
