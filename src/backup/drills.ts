/**
 * Stores the time of each timeline's last successful restore drill. A drill must not write to the
 * destination or to the log, so it leaves a file in the state directory, where nodes on the same
 * machine read it. See docs/formats/files.md for the format.
 * @module
 */
import { hash } from "node:crypto";
import type { Disk } from "../base/ports.ts";

interface DrillPlace {
  readonly stateDir: string;
  readonly destination: string;
  readonly timeline: string;
}

const folderOf = ({ stateDir }: DrillPlace): string => `${stateDir}/drills`;

/** A drill on a copy of the backup has its own file, because it says nothing about the original. */
function fileOf(place: DrillPlace): string {
  const destination = hash("sha256", place.destination).slice(0, 16);
  return `${folderOf(place)}/${place.timeline}-${destination}`;
}

/** @param timeMs - Milliseconds since 1970. @throws disk errors. */
export function noteDrill(disk: Disk, place: DrillPlace, timeMs: number): void {
  disk.makeDirectory(folderOf(place));
  disk.replaceFile(fileOf(place), Buffer.from(`${timeMs}\n`));
}

/** @returns milliseconds since 1970, or 0 if no drill is known. */
export function lastDrillMs(disk: Disk, place: DrillPlace): number {
  try {
    const text = disk.readFile(fileOf(place)).toString("latin1");
    return /^\d{1,15}\n$/.test(text) ? Number(text) : 0;
  } catch {
    return 0;
  }
}
