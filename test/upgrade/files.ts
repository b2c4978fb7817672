/**
 * The files of a disk or a backup, in a form that fits into a recording. They have no modes or
 * times, and empty directories are omitted.
 * @module
 */
import { MemoryDisk } from "../../src/platform/testing/memory-disk.ts";

export type Files = readonly (readonly [path: string, base64: string])[];

export const encodeFiles = (contents: ReadonlyMap<string, Buffer>): Files =>
  [...contents].map(([path, bytes]) => [path, bytes.toString("base64")]);

export const decodeFiles = (files: Files): Map<string, Buffer> =>
  new Map(files.map(([path, text]) => [path, Buffer.from(text, "base64")]));

/** The files that would remain if the node's process were killed now. */
export const filesAfterKill = (disk: MemoryDisk): Files =>
  encodeFiles(disk.fork({ kind: "kept" }).contents());

export function diskWith(files: Files): MemoryDisk {
  const disk = new MemoryDisk();
  for (const [path, bytes] of decodeFiles(files)) {
    disk.makeDirectory(path.slice(0, path.lastIndexOf("/")));
    disk.replaceFile(path, bytes);
  }
  return disk;
}
