// Goal: the library refuses every option that `serve` would refuse, before it creates a file. Its
// databases share the memory.
import { existsSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, test } from "vitest";
import { cacheShareFor } from "./base/memory-budget.ts";
import { type OpenOptions, open } from "./index.ts";
import { NodeDisk } from "./platform/disk/disk.ts";
import { memoryBytes } from "./platform/process/memory.ts";

const dataDir = join(tmpdir(), `never-created-${process.pid}`);

test.each([
  [{ cacheBytes: "1gb" }, "cacheBytes must be a number of bytes"],
  [{ cacheBytes: Number.NaN }, "cacheBytes must be"],
  [{ cacheBytes: 1 }, "cacheBytes must be"],
  [{ flushIntervalMs: 0.5 }, "flushIntervalMs must be an integer"],
  [{ compress: "no" }, "compress must be true or false"],
  [{ encryption: false }, "encryption must be"],
  [{ rotateAfter: "30d" }, "rotateAfter must be an array"],
  [{ kek: "hunter2" }, "kek must be one of"],
  [{ cachebytes: 1 << 30 }, "open has no option cachebytes"],
  [{ dataDir: undefined }, "the option dataDir"],
  [{ temporary: true }, "has its own dataDir"],
  [{ temporary: true, dataDir: undefined, stateDir: undefined, backup: "b" }, "needs kek"],
  [{ maxmemoryPolicy: "lru" }, "maxmemoryPolicy must be"],
  [{ notifyKeyspaceEvents: "?" }, "notifyKeyspaceEvents:"],
])("library options: %j is refused", async (wrong, text) => {
  const options = { dataDir, stateDir: join(dataDir, "state"), ...wrong };
  const error = await open(options as unknown as OpenOptions).catch((thrown) => thrown);
  expect(error).toMatchObject({ code: "CONFIG_INVALID", message: expect.stringContaining(text) });
  expect(error.message).not.toContain("hunter2");
  expect(existsSync(dataDir)).toBe(false);
});

test("library: open databases share the default cache, and keep a chosen size", async () => {
  const share = (databases: number) => cacheShareFor(memoryBytes(new NodeDisk()), databases);
  const chosen = 8 << 20;
  const options = { temporary: true, worker: false };
  await using first = await open(options);
  await using fixed = await open({ ...options, cacheBytes: chosen });
  const sizes = (...all: (typeof first)[]) =>
    Promise.all(
      all.map(async (db) => {
        const reply = (await db.execute("CONFIG", "GET", "cache-bytes")) as Map<string, string>;
        return Number(reply.get("cache-bytes"));
      }),
    );
  expect(await sizes(first, fixed)).toEqual([share(1), chosen]);
  await using second = await open(options);
  expect(await sizes(first, second, fixed)).toEqual([share(2), share(2), chosen]);
  await second.close();
  expect(await sizes(first)).toEqual([share(1)]);
  await first.execute("CONFIG", "SET", "cache-bytes", chosen);
  await using third = await open(options);
  expect(await sizes(first, third)).toEqual([chosen, share(1)]);
});
