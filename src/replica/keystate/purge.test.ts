// Goal: after a key is retired or a KEK removed, no file contains one of their wrapped copies in
// any form. All other data is intact.
// @module-tag virtual-time
// @module-tag slow

import { expect, test, vi } from "vitest";
import { openKek } from "../../crypto/kek/open.ts";
import { fresh, openTestNode, type TestNode } from "../../node/testing/harness.ts";
import { MemoryDisk } from "../../platform/testing/memory-disk.ts";
import { until } from "../../platform/testing/wait.ts";
import { bothLayers } from "../../storage/store/testing/outer-layer.ts";
import type { Replica } from "../replica.ts";

const request = (n: number): string => n.toString(16).padStart(32, "0");

interface Keyring {
  readonly keys: Record<
    string,
    { readonly wraps: readonly { readonly kek: string; readonly data: string }[] }
  >;
}

/** Parts of the key's wraps as bytes and as base64 text, at every alignment. */
function formsOf(disk: MemoryDisk, keyId: number, by?: string): Buffer[] {
  const { keys } = JSON.parse(disk.readFile("/data/encryption/keys.json").toString()) as Keyring;
  const wrappedKeys = (keys[keyId]?.wraps ?? [])
    .filter(({ kek }) => by === undefined || kek === by)
    .map(({ data }) => Buffer.from(data, "base64"));
  return wrappedKeys.flatMap((bytes) => {
    // Rows contain the wrapped keys within longer base64 text, where each alignment gives other
    // characters.
    const texts = [0, 1, 2].map((skip) =>
      bytes
        .subarray(skip + 3)
        .toString("base64")
        .slice(0, 24),
    );
    return [bytes.subarray(8, 32), ...texts.map((text) => Buffer.from(text))];
  });
}

function holders(disk: MemoryDisk, forms: readonly Buffer[]): string[] {
  return [...bothLayers(disk.contents())]
    .filter(([, bytes]) => forms.some((form) => bytes.includes(form)))
    .map(([path]) => path);
}

test("retire: no file holds a wrapped copy of the key, also after a restart", async () => {
  const disk = new MemoryDisk();
  let node = await openTestNode(disk);
  for (let n = 0; n < 60; n++) await node.run("set", `k${n}`, `${n}`.padEnd(1500, "v"));
  await node.node.checkpoint();
  const { keys } = node.node;
  const before = new Map([1, 2].map((id) => [id, formsOf(disk, id)]));
  for (const forms of before.values())
    expect(holders(disk, forms).some((path) => path.endsWith(".segment"))).toBe(true);
  await keys.rotate(request(1), "storage", 0);
  await keys.rotate(request(2), "log", 0);
  await keys.startRewrite(fresh(), 1, 0);
  await until(() => keys.rewrite(1)?.state === "done");
  for (const [id, forms] of before) {
    await keys.retire(request(10 + id), id);
    expect([id, holders(disk, forms)]).toEqual([id, []]);
    expect((await keys.proof(id)).clean).toBe(true);
  }
  await node.node.close();
  node = await openTestNode(disk);
  for (const forms of before.values()) expect(holders(disk, forms)).toEqual([]);
  for (let n = 0; n < 60; n++)
    expect(await node.run("get", `k${n}`)).toContain(`${n}`.padEnd(9, "v"));
  const nothing = { keyId: 1, state: "done", bytesTotal: 0 };
  expect(await node.node.keys.startRewrite(fresh(), 1, 0)).toMatchObject(nothing);
  expect(node.node.keys.rewrite(1)).toMatchObject(nothing);
  expect(node.node.keys.keyring().rewrites).toEqual([]);
  await node.node.close();
});

const second = "env:STRONGROOM_TEST_KEK_2";
/** Sets the variables before each read, because the provider deletes them. */
const deps = {
  openKek: (spec: string) => {
    process.env.STRONGROOM_TEST_KEK = "07".repeat(32);
    process.env.STRONGROOM_TEST_KEK_2 = "08".repeat(32);
    return openKek(spec);
  },
};
const firstId = (node: TestNode): string => node.node.keys.keyring().keks[0]?.id as string;

/** Every wrapped key by this KEK in the keyring file, in every form. */
const wrappedKeysBy = (disk: MemoryDisk, kekId: string): Buffer[] =>
  [1, 2, 3].flatMap((id) => formsOf(disk, id, kekId));

async function twoKeks(): Promise<{ disk: MemoryDisk; node: TestNode }> {
  const disk = new MemoryDisk();
  const node = await openTestNode(disk, {}, deps);
  for (let n = 0; n < 20; n++) await node.run("set", `k${n}`, `${n}`.padEnd(1500, "v"));
  await node.node.checkpoint();
  await node.node.keys.configureKeks(["env:STRONGROOM_TEST_KEK", second]);
  await node.node.keys.addKek(fresh(), second);
  await node.run("set", "k", "v");
  await node.node.checkpoint();
  return { disk, node };
}

async function served(node: TestNode): Promise<void> {
  for (let n = 0; n < 20; n++)
    expect(await node.run("get", `k${n}`)).toContain(`${n}`.padEnd(9, "v"));
  for await (const { findings } of node.node.verify(0)) expect(findings).toEqual([]);
  await node.node.close();
}

test("rewrap: no file holds a wrapped key that was removed, replaced or renewed", async () => {
  const { disk, node } = await twoKeks();
  const { keys } = node.node;
  const first = firstId(node);
  const old = wrappedKeysBy(disk, first);
  expect(old.length).toBeGreaterThan(3);
  expect(holders(disk, old).some((path) => path.endsWith(".segment"))).toBe(true);
  await keys.removeKek(fresh(), first);
  expect(holders(disk, old)).toEqual([]);
  const other = firstId(node);
  const anew = wrappedKeysBy(disk, other);
  expect(await keys.replaceKek(fresh(), other, second)).toMatchObject({ kekId: other });
  expect(holders(disk, anew)).toEqual([]);
  const before = wrappedKeysBy(disk, other);
  expect(before).toHaveLength(anew.length);
  await keys.replaceKek(fresh(), other, "env:STRONGROOM_TEST_KEK");
  expect(holders(disk, before)).toEqual([]);
  expect(keys.keyring().keks.map(({ id }) => id)).toEqual([first]);
  await node.node.close();
  await served(await openTestNode(disk, {}, deps));
});

test("rewrap: the same request completes an interrupted purge", { tags: "slow" }, async () => {
  const { disk, node } = await twoKeks();
  const first = firstId(node);
  await node.node.close();
  const old = wrappedKeysBy(disk, first);
  const both = { keks: [second, "env:STRONGROOM_TEST_KEK"] };
  const begun = disk.fork({ kind: "kept" });
  const incarnation = async (on: MemoryDisk, id: string): Promise<void> => {
    const opened = await openTestNode(on, both, deps);
    try {
      await opened.node.keys.removeKek(id, first);
    } finally {
      await opened.node.close().catch(() => {});
    }
  };
  const before = begun.operations;
  await incarnation(begun, fresh());
  const operations = begun.operations - before;
  for (let stop = 5; stop < operations; stop += 7) {
    const stopped = disk.fork({ kind: "kept" });
    const id = fresh();
    stopped.stopAfter(stop);
    await incarnation(stopped, id).catch(() => {});
    const rest = stopped.fork({ kind: "kept" });
    const next = await openTestNode(rest, both, deps);
    await next.node.keys.removeKek(id, first);
    expect([stop, holders(rest, old)]).toEqual([stop, []]);
    await served(next);
  }
});

test.each(["remove", "replace"])("rewrap: a repeated %s completes a failed purge", async (how) => {
  const { disk, node } = await twoKeks();
  const first = firstId(node);
  const old = wrappedKeysBy(disk, first);
  const { keys } = node.node;
  const command = () =>
    how === "remove" ? keys.removeKek(fresh(), first) : keys.replaceKek(fresh(), first, second);
  const { log } = (node.node as unknown as { replica: Replica }).replica;
  const clear = vi.spyOn(log, "clear").mockRejectedValue(new Error("the log is in use"));
  await expect(command()).rejects.toThrow("the log is in use");
  expect(holders(disk, old)).not.toEqual([]);
  clear.mockRestore();
  await command();
  expect(holders(disk, old)).toEqual([]);
  await served(node);
});
