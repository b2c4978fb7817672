// Goal: whoever can write a directory makes the node write no file outside it, by no link.

import { execFileSync } from "node:child_process";
import {
  mkdirSync,
  mkdtempSync,
  promises,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, expect, test } from "vitest";
import { intercept } from "../testing/system-calls.ts";
import { NodeDisk } from "./disk.ts";
import { UntrustedDisk } from "./untrusted.ts";

const disks = [new NodeDisk(null), new NodeDisk()];
let directory = "";

beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), "links-"));
  mkdirSync(join(directory, "data"));
});

afterEach(() => rmSync(directory, { recursive: true }));

test("integrity: no link leads a write, a new file or a lock out of the directory", () => {
  const outside = join(directory, "outside");
  const missing = join(directory, "missing");
  const link = join(directory, "data", "link");
  const dangling = join(directory, "data", "dangling");
  writeFileSync(outside, "kept");
  symlinkSync(outside, link);
  symlinkSync(missing, dangling);
  for (const disk of disks) {
    for (const direct of [true, false])
      expect(() => disk.open(link, { mode: "write", direct })).toThrow(/ELOOP/);
    expect(() => disk.lock(link)).toThrow(/ELOOP/);
    expect(() => disk.lock(link, "existing")).toThrow(/ELOOP/);
    expect(() => disk.lock(dangling)).toThrow(/ELOOP/);
    expect(disk.status(missing)).toBeNull();
    disk.replaceFile(link, Buffer.from("new"));
    expect(readFileSync(outside, "utf8")).toBe("kept");
    rmSync(link);
    symlinkSync(outside, link);
  }
});

test("a directory that is verified leads to no other file, even if it changes meanwhile", () => {
  const data = join(directory, "data");
  writeFileSync(join(directory, "outside"), "secret");
  writeFileSync(join(data, "own"), "own");
  using disk = new UntrustedDisk(data);
  symlinkSync(directory, join(data, "folder"));
  symlinkSync(join(directory, "outside"), join(data, "link"));
  execFileSync("mkfifo", [join(data, "pipe")]);
  for (const name of ["folder/outside", "link", "pipe"]) {
    expect(() => disk.readFile(join(data, name))).toThrow("VERIFY_UNSAFE_FILE");
    expect(() => disk.open(join(data, name), { mode: "read" })).toThrow("VERIFY_UNSAFE_FILE");
  }
  expect(() => disk.lock(join(data, "pipe"))).toThrow("VERIFY_UNSAFE_FILE");
  expect(() => disk.list(join(data, "folder"))).toThrow("VERIFY_UNSAFE_FILE");
  expect(() => disk.status(join(data, "folder/outside"))).toThrow("VERIFY_UNSAFE_FILE");
  expect(() => new UntrustedDisk(data)).toThrow("VERIFY_UNSAFE_FILE");
  expect(disk.readFile(join(data, "own")).toString()).toBe("own");
  expect(disk.status(join(data, "none/none"))).toBeNull();
});

test("integrity: no link leads a replacement or a deletion out of the directory", async () => {
  const [disk] = disks;
  const outside = join(directory, "outside");
  const path = join(directory, "data", "file");
  writeFileSync(outside, "kept");
  for (const how of ["replaceFile", "replaceFileAsync"] as const) {
    symlinkSync(outside, `${path}.tmp`);
    await expect(disk.unlinkInPieces(`${path}.tmp`)).rejects.toThrow("ELOOP");
    await disk[how](path, Buffer.from("new"));
    expect([readFileSync(outside, "utf8"), disk.status(path)?.mode]).toEqual(["kept", 0o600]);
  }
});

test("integrity: a link that appears during a replacement is not followed", async () => {
  const path = join(directory, "data", "file");
  using _ = intercept(promises, "rm", async () => symlinkSync("../outside", `${path}.tmp`));
  await expect(disks[0].replaceFileAsync(path, Buffer.of(1))).rejects.toThrow("EEXIST");
  expect(disks[0].list(directory)).toEqual(["data"]);
});
