// Goal: one command accepts a replaced data directory, which the node refuses at startup, without
// changing the data.

import { chmodSync, mkdirSync, mkdtempSync, rmSync, statSync, symlinkSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Command } from "commander";
import { afterEach, beforeEach, expect, test } from "vitest";
import { KnownData } from "../node/known-database.ts";
import { systemRandom } from "../platform/crypto/random.ts";
import { NodeDisk } from "../platform/disk/disk.ts";
import { systemClock } from "../platform/process/clock.ts";
import { systemVolumes } from "../platform/volumes/volumes.ts";
import { addForget } from "./forget.ts";

let home: string;
const disk = new NodeDisk();

beforeEach(() => {
  home = mkdtempSync(join(tmpdir(), "forget-"));
});
afterEach(() => rmSync(home, { recursive: true }));

async function forget(...argv: string[]): Promise<string> {
  const out: string[] = [];
  const print = (line: string): void => void out.push(line);
  const world = {
    disk,
    random: systemRandom,
    volumes: systemVolumes,
    clock: systemClock,
    environment: {},
    home,
  };
  const program = new Command();
  addForget(program, { ...world, out: print, err: print });
  await program.parseAsync(["forget", ...argv], { from: "user" });
  return out.join();
}

test("state directory: one that others can write is refused; a new one inside it works", () => {
  const shared = join(home, "shared");
  mkdirSync(shared);
  for (const mode of [0o777, 0o770, 0o1777]) {
    chmodSync(shared, mode);
    expect(() => KnownData.claim(disk, shared, join(home, "data"))).toThrow(/STATE_DIR_UNUSABLE/);
  }
  KnownData.claim(disk, join(shared, "own"), join(home, "data")).release();
  expect(statSync(join(shared, "own")).mode & 0o777).toBe(0o700);
});

test("known: a link in place of the directory does not hide a different database", () => {
  const stateDir = join(home, ".strongroom");
  const dataDir = join(home, "data");
  mkdirSync(dataDir);
  const known = KnownData.claim(disk, stateDir, dataDir);
  known.confirm({ cluster: Buffer.alloc(16, 7), nodeId: "n", clear: null });
  known.release();
  rmSync(dataDir, { recursive: true });
  mkdirSync(join(home, "other"));
  symlinkSync("other", dataDir);
  const again = KnownData.claim(disk, stateDir, dataDir);
  expect(again.allowNewIfGone()).toBe(null);
  expect(() => again.refuseIfEmptied()).toThrow(/DATA_DIR_EMPTIED/);
  const other = { cluster: Buffer.alloc(16, 8), nodeId: "n", clear: null };
  expect(() => again.confirm(other)).toThrow(/DATA_DIR_EXCHANGED/);
  again.release();
});

test("forget: prints the forgotten cluster, and only changes the state directory", async () => {
  const dataDir = join(home, "data");
  const known = KnownData.claim(disk, join(home, ".strongroom"), dataDir);
  known.confirm({ cluster: Buffer.alloc(16, 7), nodeId: "n", clear: null });
  await expect(forget("--data-dir", dataDir)).rejects.toMatchObject({ code: "DATA_DIR_IN_USE" });
  known.release();
  const elsewhere = ["--data-dir", dataDir, "--state-dir", join(home, "other")];
  expect(await forget(...elsewhere)).toMatch(/no database is remembered/);
  expect(await forget("--data-dir", dataDir)).toContain(`forgot cluster ${"07".repeat(16)}`);
  expect(await forget("--data-dir", dataDir)).toMatch(/no database is remembered/);
  expect(disk.status(dataDir)).toBe(null);
});
