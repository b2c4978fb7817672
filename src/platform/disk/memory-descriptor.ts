/**
 * Passes a secret to a program that accepts only paths. Hazard: the secret must never reach a disk,
 * so the file is in shared memory, and loses its name before it gets its contents.
 * @module
 */
import {
  closeSync,
  fstatSync,
  openSync,
  statfsSync,
  unlinkSync,
  writeFileSync,
  writeSync,
} from "node:fs";
import { StrongroomError } from "../../base/errors.ts";
import type { Random } from "../../base/ports.ts";
import { isSystemError } from "./path-errors.ts";

/** TMPFS_MAGIC and RAMFS_MAGIC of statfs(2). */
const inMemory = [0x01021994, 0x858458f6];

/**
 * @returns a descriptor, which a child process can open as `/proc/self/fd/N`.
 * @throws MACHINE_UNSUPPORTED.
 */
export function memoryDescriptor(text: string, random: Random, folder = "/dev/shm"): number {
  let descriptor: number | undefined;
  try {
    if (!inMemory.includes(statfsSync(folder).type))
      throw new StrongroomError("MACHINE_UNSUPPORTED", `${folder} is not a tmpfs`);
    const path = `${folder}/strongroom-${random.public(8).toString("hex")}`;
    descriptor = openSync(path, "wx", 0o600);
    unlinkSync(path);
    writeFileSync(descriptor, text);
    return descriptor;
  } catch (cause) {
    if (descriptor !== undefined) closeSync(descriptor);
    if (!isSystemError(cause)) throw cause;
    throw new StrongroomError("MACHINE_UNSUPPORTED", `${folder}: ${cause.code}`, { cause });
  }
}

/** Pads the ASCII text with empty lines, because a reader could see a truncated file. */
export function overwriteText(descriptor: number, text: string): void {
  writeSync(descriptor, text.padEnd(fstatSync(descriptor).size, "\n"), 0);
}
