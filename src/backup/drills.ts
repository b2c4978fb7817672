/**
 * The time of the last successful restore drill of each timeline. A drill must not write to the
 * destination or to the log, so it leaves a file in the state directory, where the nodes of the
 * same machine read it. Format: docs/formats/files.md.
 * @module
 */
import { hash } from "node:crypto";
import type { Disk } from "../base/ports.ts";

export interface DrillPlace {
  readonly stateDir: string;
  readonly destination: string;
  readonly timeline: string;
}

const folderOf = ({ stateDir }: DrillPlace): string => `${stateDir}/drills`;

/** A drill of a copy of the backup has its own file, because it says nothing about the original. */
function fileOf(place: DrillPlace): string {
  const destination = hash("sha256", place.destination).slice(0, 16);
  return `${folderOf(place)}/${place.timeline}-${destination}`;
}

/** @param timeMs - Milliseconds since 1970. @throws the errors of the disk. */
export function noteDrill(disk: Disk, place: DrillPlace, timeMs: number): void {
  disk.makeDirectory(folderOf(place));
  disk.replaceFile(fileOf(place), Buffer.from(`${timeMs}\n`));
}

/** @returns milliseconds since 1970; 0 if no drill is known. */
export function lastDrillMs(disk: Disk, place: DrillPlace): number {
  try {
    const text = disk.readFile(fileOf(place)).toString("latin1");
    return /^\d{1,15}\n$/.test(text) ? Number(text) : 0;
  } catch {
    return 0;
  }
}
