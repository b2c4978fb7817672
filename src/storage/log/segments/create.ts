/**
 * Creates an embedded log that starts after the entries of an existing store.
 * @module
 */
import { dirname, join } from "node:path";
import type { Disk } from "../../../base/ports.ts";
import { encodeFileHeader } from "../../../formats/files/header.ts";
import { encodeManifest } from "../../../formats/files/manifest.ts";
import {
  encodeLogHeader,
  encodeLogState,
  type LogIdentity,
  logFileKind,
  logFileName,
  logManifestKind,
  manifestName,
} from "./format.ts";

/**
 * Writes an empty log. It exists once its manifest does.
 * @param firstIndex - Index of its first entry.
 */
export function createSegmentLog(
  disk: Disk,
  directory: string,
  identity: LogIdentity,
  firstIndex: number,
): void {
  disk.makeDirectory(directory);
  disk.syncDirectory(dirname(directory));
  const header = encodeFileHeader(logFileKind, encodeLogHeader(identity, 1));
  disk.replaceFile(join(directory, logFileName(1)), header);
  const files = { firstFile: 1, lastFile: 1, recycleFrom: 1 };
  const state = { ...files, firstIndex, durable: firstIndex - 1, clean: true };
  const manifest = encodeManifest(logManifestKind, [encodeLogState(identity, state)], null);
  disk.replaceFile(join(directory, manifestName), manifest);
}
