// Goal: someone who can write to an import's source cannot make it read a different file.
import { execFileSync } from "node:child_process";
import * as fs from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { gzipSync } from "node:zlib";
import { afterEach, beforeEach, expect, test } from "vitest";
import { partsOf, withFiles } from "./files.ts";

let root = "";
const at = (name: string): string => join(root, name);
const sizes = (name: string) => withFiles(at(name), async (files) => files.map(({ size }) => size));

beforeEach(() => {
  root = fs.mkdtempSync(join(tmpdir(), "source-"));
  fs.mkdirSync(at("source"));
  fs.writeFileSync(at("source/a.manifest"), "file a.aof seq 1 type i\n");
  fs.writeFileSync(at("other"), "secret");
});
afterEach(() => fs.rmSync(root, { recursive: true }));

test("a symbolic link is refused as a file, a manifest or a folder", async () => {
  fs.symlinkSync(at("other"), at("source/a.aof"));
  fs.symlinkSync(at("source"), at("appendonlydir"));
  fs.mkdirSync(at("second"));
  fs.symlinkSync(at("other"), at("second/b.manifest"));
  for (const name of ["source", "source/a.aof", "second", "."])
    await expect(sizes(name)).rejects.toThrow(/IMPORT_SOURCE_FAILED.*a symbolic link/);
});

test("a named pipe in the place of the manifest does not block the import", async () => {
  execFileSync("mkfifo", [at("b.manifest")]);
  await expect(sizes(".")).rejects.toThrow(/IMPORT_SOURCE_FAILED.*a special file/);
});

test("a hard link is refused only if another user may have made it", async () => {
  fs.linkSync(at("other"), at("source/a.aof"));
  expect(await sizes("source")).toEqual([6]);
  fs.chmodSync(at("source"), 0o777);
  await expect(sizes("source")).rejects.toThrow(/IMPORT_SOURCE_FAILED.*hard link/);
});

test("a gzip file is read from any position, and refused if it is truncated", async () => {
  const content = Buffer.from(Array.from({ length: 100_000 }, (_, n) => n).join(" "));
  fs.writeFileSync(at("dump.gz"), gzipSync(content));
  await withFiles(at("dump.gz"), async ([file]) => {
    const next = partsOf(file, 300_000);
    const parts: Buffer[] = [];
    for (let part = await next(); part !== null; part = await next()) parts.push(part);
    expect(file.size).toBe(content.length);
    expect(Buffer.concat(parts).equals(content.subarray(300_000))).toBe(true);
  });
  fs.truncateSync(at("dump.gz"), 5000);
  await expect(sizes("dump.gz")).rejects.toThrow(/IMPORT_DATA_DAMAGED.*gzip/);
});
