import { expect, test } from "vitest";
import { MemoryDisk } from "../platform/testing/memory-disk.ts";
import { readAuditPage } from "./pages.ts";

test("audit pages: each complete line comes once, newest first, also from old files", async () => {
  const disk = new MemoryDisk();
  disk.makeDirectory("/state");
  const lines = Array.from({ length: 2000 }, (_, n) => `{"n":${n},"ü":"${"x".repeat(n % 90)}"}`);
  const text = (part: string[]): string => part.map((line) => `${line}\n`).join("");
  await disk.appendAsync("/state/audit.1", Buffer.from(text(lines.slice(0, 900))));
  await disk.appendAsync("/state/audit", Buffer.from(`${text(lines.slice(900))}{"incomplete`));
  const pages = [readAuditPage(disk, "/state/audit", "")];
  for (let older = pages[0].older; older !== ""; older = pages[pages.length - 1].older)
    pages.push(readAuditPage(disk, "/state/audit", older));
  expect(pages.length).toBeGreaterThan(3);
  expect(pages.flatMap((page) => page.lines)).toEqual(lines.toReversed());
  expect(readAuditPage(disk, "/state/audit", "../x:1")).toEqual(pages[0]);
  expect(readAuditPage(disk, "/state/none", "")).toEqual({ lines: [], older: "" });
});
