/**
 * Reads many small ranges one after the other, for disks without a batch read. A failed read does
 * not affect the others.
 * @module
 */
import { type DiskFile, readRow } from "../../base/ports.ts";
import { checkTable } from "../crypto/bounds.ts";

/** The result that marks a failed read. No row requests this many bytes. */
const failed = 0xffff_ffff;

/** Implements `Disk.readMany` with individual reads. */
export function readEach(
  files: readonly DiskFile[],
  target: Uint8Array,
  rows: Uint32Array,
  count: number,
): void {
  checkTable(rows, count, readRow);
  for (let n = 0; n < count; n++) {
    const row = n * readRow;
    const at = rows[row + 1];
    const wanted = target.subarray(at, at + rows[row + 2]);
    try {
      rows[row + 4] = files[n].readCached(wanted, rows[row + 3]) ? wanted.length : failed;
    } catch {
      rows[row + 4] = failed;
    }
  }
}
