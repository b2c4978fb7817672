// Goal: clients read and write as usual while a rotation writes its keyring file. The store and
// other key operations wait until the keyring file is durable.
// @module-tag virtual-time

import { expect, test } from "vitest";
import { fresh, openTestNode } from "../node/testing/harness.ts";
import { MemoryDisk } from "../platform/testing/memory-disk.ts";
import { until } from "../platform/testing/wait.ts";

/** Holds back writes of the keyring file while `slow` is set, until `letGo` is called. */
class SlowDisk extends MemoryDisk {
  slow = false;
  readonly held: (() => void)[] = [];

  override async replaceFileAsync(path: string, data: Uint8Array): Promise<void> {
    if (this.slow && path.includes("/encryption/keys.json"))
      await new Promise<void>((resolve) => this.held.push(resolve));
    await super.replaceFileAsync(path, data);
  }

  letGo(): void {
    for (const resolve of this.held.splice(0)) resolve();
  }
}

for (const purpose of ["storage", "log"] as const)
  test(`keys: clients do not wait for the keyring file of a ${purpose} rotation`, async () => {
    const disk = new SlowDisk();
    const node = await openTestNode(disk);
    await node.run("set", "a", "0");
    disk.slow = true;
    let done = false;
    const rotated = node.node.keys.rotate(fresh(), purpose, 0).then(() => {
      done = true;
    });
    let documents = 0;
    for (; documents < 3; documents++) {
      await until(() => disk.held.length > 0);
      const value = String(documents);
      expect(await node.run("set", "a", value)).toBe("+OK\r\n");
      expect(await node.run("get", "a")).toBe(`$1\r\n${value}\r\n`);
      expect([disk.held.length, done]).toEqual([1, false]);
      disk.letGo();
    }
    await rotated;
    disk.slow = false;
    await node.node.close();
    const again = await openTestNode(disk);
    expect(await again.run("get", "a")).toBe("$1\r\n2\r\n");
    await again.node.close();
  });

test("keys: a stop while the keyring file is written loses no acknowledged write", async () => {
  const disk = new SlowDisk();
  const node = await openTestNode(disk);
  disk.slow = true;
  const lost = node.node.keys.rotate(fresh(), "log", 0).catch(() => {});
  for (let documents = 0; documents < 2; documents++) {
    await until(() => disk.held.length > 0);
    disk.letGo();
  }
  // The new key is active, but the keyring file does not name it yet.
  await until(() => disk.held.length > 0);
  expect(node.node.keys.keyring().active.log).toBe(4);
  expect(await node.run("set", "a", "1")).toBe("+OK\r\n");
  const found = disk.fork({ kind: "dropped" });
  disk.letGo();
  disk.slow = false;
  await lost;
  await node.node.close();
  const again = await openTestNode(found);
  expect(again.node.keys.keyring().active.log).toBe(4);
  expect(await again.run("get", "a")).toBe("$1\r\n1\r\n");
  await again.node.close();
});
