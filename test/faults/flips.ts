/**
 * Flips bits in real files. A flip is recognized by the bytes around it, so the checks do not rely
 * on the product's verification.
 * @module
 */

import { closeSync, fstatSync, openSync, readdirSync, readSync, writeSync } from "node:fs";
import { join } from "node:path";
import { blockBytes } from "../../src/formats/files/framing.ts";
import type { Choices } from "../differential/random.ts";

/** Enough bytes to include ciphertext or a checksum. */
const markBytes = 96;
const attemptsMax = 1000;

export interface Flip {
  readonly path: string;
  readonly position: number;
  /** The bytes around the position after the flip, and their offset. */
  readonly mark: Buffer;
  readonly from: number;
}

/** A running node may delete a file at any time. */
function unlessGone<T>(work: () => T): T | null {
  try {
    return work();
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== "ENOENT") throw error;
    return null;
  }
}

function withFile<T>(path: string, work: (file: number) => T): T | null {
  const file = unlessGone(() => openSync(path, "r+"));
  if (file === null) return null;
  try {
    return work(file);
  } finally {
    closeSync(file);
  }
}

function bytesAt(file: number, from: number): Buffer {
  const bytes = Buffer.alloc(markBytes);
  return bytes.subarray(0, readSync(file, bytes, 0, markBytes, from));
}

export function filesBelow(folder: string): string[] {
  const entries = unlessGone(() => readdirSync(folder, { withFileTypes: true })) ?? [];
  return entries.flatMap((entry) => {
    const path = join(folder, entry.name);
    if (entry.isDirectory()) return filesBelow(path);
    return entry.isFile() ? [path] : [];
  });
}

/** @returns null if the file is gone, or has only padding. */
export function flipBit(path: string, choices: Choices): Flip | null {
  return withFile(path, (file) => {
    // Nothing reads the padding in a segment's last block, and the outer layer hides where it is.
    const size = fstatSync(file).size - (path.endsWith(".segment") ? blockBytes : 0);
    for (let attempt = 0; size > 0 && attempt < attemptsMax; attempt++) {
      const position = choices.below(size);
      const from = Math.max(0, position - markBytes / 2);
      const mark = bytesAt(file, from);
      if (!mark[position - from]) continue;
      mark[position - from] ^= 1 << choices.below(8);
      writeSync(file, mark, position - from, 1, position);
      return { path, position, mark, from };
    }
    return null;
  });
}

/** True if the file, or a copy of it, has the flipped bit. */
export function holds({ mark, from }: Flip, path: string): boolean {
  return withFile(path, (file) => bytesAt(file, from).indexOf(mark) === 0) === true;
}
