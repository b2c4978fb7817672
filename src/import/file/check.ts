/**
 * Checks an RDB file before anything is imported: a damaged or incomplete copy changes no key.
 * @module
 */
import type { FileHandle } from "node:fs/promises";
import { Crc64 } from "../../state/commands/rdb/crc64.ts";
import { damaged } from "../rdb/input.ts";
import { checkStop, mebibytes, type Report } from "../report.ts";

const partBytes = 1 << 20;
const footerBytes = 8;
const bytesMin = 9 + 1 + footerBytes;

/** Reads the file from `position` on. */
export function partsOf(file: FileHandle, position: number): () => Promise<Buffer | null> {
  let at = position;
  return async () => {
    const { bytesRead, buffer } = await file.read(Buffer.allocUnsafe(partBytes), 0, partBytes, at);
    at += bytesRead;
    return bytesRead === 0 ? null : buffer.subarray(0, bytesRead);
  };
}

/**
 * Returns a text that identifies the content.
 * @throws IMPORT_DATA_DAMAGED if the checksum does not match. Old files have none.
 */
export async function checkFile(file: FileHandle, report: Report): Promise<string> {
  const { size, mtimeMs } = await file.stat();
  const head = Buffer.alloc(9);
  await file.read(head, 0, head.length, 0);
  if (!head.toString("latin1").startsWith("REDIS")) throw damaged("it is not an RDB file");
  const stored = Buffer.alloc(footerBytes);
  if (size >= bytesMin) await file.read(stored, 0, footerBytes, size - footerBytes);
  const isSummed = Number(head.toString("latin1", 5)) >= 5 && stored.readBigUInt64LE(0) !== 0n;
  if (size < bytesMin || !isSummed) return `file ${size} ${mtimeMs}`;
  const crc = new Crc64();
  const next = partsOf(file, 0);
  for (let left = size - footerBytes; left > 0; ) {
    const part = await next();
    if (part === null) throw damaged("the file has become shorter");
    crc.add(part, 0, Math.min(part.length, left));
    left -= part.length;
    checkStop(report);
    report.progress(`checked ${mebibytes(size - Math.max(left, 0))} of ${mebibytes(size)}`);
  }
  if (crc.value !== stored.readBigUInt64LE(0)) throw damaged("the checksum does not match");
  return `file ${size} ${stored.toString("hex")}`;
}
