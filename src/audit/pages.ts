/**
 * Reads the audit log backwards, one page per call. A page is identified by its file number and its
 * end offset, so a rotation between two calls shifts the pages.
 * @module
 */
import type { Disk } from "../base/ports.ts";

const pageBytesMax = 32 * 1024;

export interface AuditPage {
  /** Newest first. */
  readonly lines: string[];
  /** The cursor for the next page, or "" after the last one. */
  readonly older: string;
}

/** @param page - The previous page's `older`. Any other value selects the newest page. */
export function readAuditPage(disk: Disk, path: string, page: string): AuditPage {
  const [, number = 0, before = Infinity] = /^(\d):(\d{1,15})?$/.exec(page) ?? [];
  const pathOf = (n: number): string => (n === 0 ? path : `${path}.${n}`);
  const size = disk.status(pathOf(+number))?.bytes ?? 0;
  const end = Math.min(size, +before);
  const start = Math.max(0, end - pageBytesMax);
  const bytes = Buffer.alloc(end - start);
  if (end > 0) {
    const file = disk.open(pathOf(+number), { mode: "read" });
    try {
      file.read(bytes, start);
    } finally {
      file.close();
    }
  }
  // The first line may begin on the next page, and the last one may be incomplete.
  const first = start === 0 ? 0 : bytes.subarray(0, -1).indexOf("\n") + 1;
  const lines = bytes.toString("utf8", first).split("\n").slice(0, -1).reverse();
  if (start > 0) return { lines, older: `${number}:${start + first}` };
  const hasOlder = +number < 9 && disk.status(pathOf(+number + 1)) !== null;
  return { lines, older: hasOlder ? `${+number + 1}:` : "" };
}
