/**
 * Test helper: what an operator does to the folders of a disk.
 * @module
 */
import type { MemoryDisk } from "../../platform/testing/memory-disk.ts";
import { removeTree } from "../restore/new-directory.ts";

export function filesBelow(disk: MemoryDisk, directory: string): string[] {
  return [...disk.contents().keys()].filter((path) => path.startsWith(`${directory}/`));
}

export function copy(disk: MemoryDisk, from: string, to: string, toDisk = disk): void {
  for (const path of filesBelow(disk, from)) {
    const target = path.replace(from, to);
    toDisk.makeDirectory(target.slice(0, target.lastIndexOf("/")));
    toDisk.replaceFile(target, disk.readFile(path));
  }
}

export function move(disk: MemoryDisk, from: string, to: string): void {
  copy(disk, from, to);
  removeTree(disk, from);
}
