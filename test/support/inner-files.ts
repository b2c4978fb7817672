/**
 * Reads real files for a search that also looks below the outer layer of a store.
 * @module
 */

import assert from "node:assert/strict";
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { type PlaintextScan, scanDirectory } from "../../src/cli/scan.ts";
import { LocalKek } from "../../src/crypto/kek/local.ts";
import { openOuterLayers } from "../../src/node/verify/outer-layers.ts";
import { loadPrimitives } from "../../src/platform/crypto/primitives.ts";
import { systemRandom } from "../../src/platform/crypto/random.ts";
import { NodeDisk } from "../../src/platform/disk/disk.ts";
import { bothLayers } from "../../src/storage/store/testing/outer-layer.ts";

/** A running node deletes files and directories at any time. */
function unlessGone<T>(read: () => T[]): T[] {
  try {
    return read();
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== "ENOENT") throw error;
    return [];
  }
}

function pathsBelow(folder: string): string[] {
  return unlessGone(() => readdirSync(folder, { withFileTypes: true })).flatMap((entry) => {
    const path = join(folder, entry.name);
    if (entry.isDirectory()) return pathsBelow(path);
    return entry.isFile() ? [path] : [];
  });
}

const readAll = (paths: readonly string[]): Map<string, Buffer> =>
  new Map(paths.flatMap((path) => unlessGone(() => [[path, readFileSync(path)] as const])));

/** The contents of all files below some folders, by path. */
export const filesBelow = (...folders: string[]) => readAll(folders.flatMap(pathsBelow));

/** Like `filesBelow`, with the result of `bothLayers`. */
export const searchableFiles = (kekFile: string, ...folders: string[]): Map<string, Buffer> =>
  bothLayers(filesBelow(...folders), [readFileSync(kekFile)]);

/** The segments and hint files of all stores below a folder that have the text in either layer. */
export function storeFilesWith(
  text: string,
  folder: string,
  kekFiles: readonly string[],
): string[] {
  const keks = [...readAll(kekFiles).values()];
  const paths = pathsBelow(folder);
  const keys = readAll(paths.filter((path) => /\/(MANIFEST|keys\.json)$/.test(path)));
  return paths
    .filter((path) => path.endsWith(".segment"))
    .flatMap((segment) => {
      const pair = readAll([segment, segment.replace(/segment$/, "hint")]);
      const layers = bothLayers(new Map([...keys, ...pair]), keks);
      return [...pair.keys()].filter((path) => layers.get(path)?.includes(text));
    });
}

/** Searches a data directory as `verify --scan` does, and requires that it reaches both layers. */
export async function scanData(
  { dataDir, kek }: { readonly dataDir: string; readonly kek: string },
  patterns: Parameters<typeof scanDirectory>[2],
): Promise<PlaintextScan> {
  const disk = new NodeDisk();
  const keks = [new LocalKek(readFileSync(kek), loadPrimitives(), systemRandom)];
  using layers = await openOuterLayers(disk, dataDir, keks);
  const segments = disk.list(`${dataDir}/store`).map((name) => `${dataDir}/store/${name}`);
  assert(
    segments.some((path) => layers.of(path) instanceof Object),
    "no outer layer was opened",
  );
  return scanDirectory(disk, dataDir, patterns, layers);
}
