// Goal: a key file is whole or not there, so that a first start on a full disk can be repeated.

import { expect, test } from "vitest";
import { systemRandom } from "../platform/crypto/random.ts";
import { checkDurability, diskOf } from "../platform/testing/durability.ts";
import { MemoryDisk } from "../platform/testing/memory-disk.ts";
import { makeKeyFile } from "./key-file.ts";

test("key file: a full disk leaves no part of a key", () => {
  for (const step of ["write", "sync"] as const) {
    const disk = new MemoryDisk();
    disk.makeDirectory("/keys");
    disk.fail(step, "ENOSPC");
    expect(() => makeKeyFile(disk, systemRandom, "/keys/kek")).toThrow(/KEYGEN_FAILED.*ENOSPC/);
    expect(disk.list("/keys")).toEqual([]);
    makeKeyFile(disk, systemRandom, "/keys/kek");
    expect(() => makeKeyFile(disk, systemRandom, "/keys/kek")).toThrow(/the file already exists/);
    expect(disk.readFile("/keys/kek").length).toBe(32);
  }
});

test("key file: a key is durable before anything can be encrypted with it", () =>
  checkDurability({
    disk: diskOf({ "/keys/": "" }),
    run: (disk) => makeKeyFile(disk, systemRandom, "/keys/kek"),
    check: (found, { isDone }) => isDone && expect(found.readFile("/keys/kek")).toHaveLength(32),
  }));

test("key file: two machines get different keys", () => {
  const disks = [diskOf({ "/keys/": "" }), diskOf({ "/keys/": "" })];
  for (const disk of disks) makeKeyFile(disk, systemRandom, "/keys/kek");
  expect(disks[0].readFile("/keys/kek")).not.toEqual(disks[1].readFile("/keys/kek"));
});
