/**
 * The implementation of the Volumes port, and its instance for the whole process.
 * @module
 */

import { resolve } from "node:path";
import { isStrongroomError } from "../../base/errors.ts";
import type { FileContents, Place, ReadOptions, Volumes } from "../../base/ports.ts";
import { systemScheduler } from "../process/scheduler.ts";
import { VolumeThreads } from "./threads.ts";
import { startWorkerThread } from "./worker-thread.ts";

const about = (path: string) => ({ subject: resolve(path) });

/** A message turns a Buffer into a plain Uint8Array. */
export const asBuffer = ({ buffer, byteOffset, length }: Uint8Array): Buffer =>
  Buffer.from(buffer, byteOffset, length);

/** True for VOLUME_STALLED, and for an error that it has caused. */
export function isStall(error: unknown): boolean {
  return isStrongroomError(error) && (error.code === "VOLUME_STALLED" || isStall(error.cause));
}

export class ThreadVolumes implements Volumes {
  readonly threads: VolumeThreads;

  constructor(threads: VolumeThreads) {
    this.threads = threads;
  }

  get stalled(): string[] {
    return this.threads.stalled;
  }

  async read(path: string, options: ReadOptions = {}): Promise<FileContents> {
    const { subject = resolve(path) } = options;
    const { status, bytes } = await this.threads.run({ subject }, "read", path, options);
    return { status, bytes: asBuffer(bytes) };
  }

  list(directory: string): Promise<string[]> {
    return this.threads.run(about(directory), "list", directory);
  }

  glob(pattern: string): Promise<string[]> {
    return this.threads.run(about(pattern), "glob", pattern);
  }

  locate(path: string): Promise<Place> {
    return this.threads.run(about(path), "locate", resolve(path));
  }

  holdsFiles(path: string, prefix: string): Promise<boolean> {
    return this.threads.run(about(path), "holdsFiles", path, prefix);
  }

  replace(path: string, data: Uint8Array): Promise<void> {
    return this.threads.run(about(path), "replace", path, data);
  }
}

export const systemVolumes = new ThreadVolumes(
  new VolumeThreads(systemScheduler, startWorkerThread),
);

/**
 * Like `locate`, but returns the path as given if it is unreadable or its volume hangs. Whatever
 * uses the path reports that problem.
 */
export function placeOf(volumes: Volumes, path: string): Promise<Place> {
  return volumes.locate(path).catch(() => ({ path: resolve(path), device: undefined }));
}
