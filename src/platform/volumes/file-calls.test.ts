// Goal: a wrong path cannot make a node read without end, because a read cannot be cancelled.
// Method: sparse files around the limit, and a device that never ends.

import { mkdtempSync, rmSync, truncateSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { readFile } from "./file-calls.ts";

test("volumes: a file without a limit of its own is read only up to 64 MiB", () => {
  const directory = mkdtempSync(join(tmpdir(), "strongroom-read-"));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  const path = join(directory, "certificate");
  const tooLarge = expect.objectContaining({ code: "EFBIG" });
  writeFileSync(path, "");
  truncateSync(path, 64 << 20);
  expect(readFile(path).bytes.length).toBe(64 << 20);
  truncateSync(path, (64 << 20) + 1);
  expect(() => readFile(path).status).toThrow(tooLarge);
  expect(() => readFile("/dev/zero").status).toThrow(tooLarge);
});
