// Goal: a backup job from the time of Redis fails while Redis's files exist, and the search for
// them never holds a node up.
// Method: real processes with Redis's `dir`, on an ordinary volume and on one that hangs.
import { rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { until } from "../../src/platform/testing/wait.ts";
import { hangingVolume } from "../support/hanging-volume.ts";
import { Server, temporaryFolder } from "../support/server.ts";

test("Redis's files: an old dump is a risk and fails SAVE, until it is deleted", async () => {
  const folder = temporaryFolder();
  const dump = join(folder, "dump.rdb");
  writeFileSync(dump, "REDIS0009");
  const server = await new Server({ flags: ["--dir", folder] }).start();
  await server.untilPrinted(`strongroom import ${dump}`);
  const client = await server.client();
  const save = () => client.call("SAVE").then(String, String);
  expect(await save()).toContain("REDIS_FILES_OUTDATED");
  expect((await server.run("health")).output).toMatch(/dump\.rdb.*\[redis-files\]/);
  rmSync(dump);
  await until(async () => (await save()) === "OK");
  expect((await server.stop()).status).toBe(0);
});

test("Redis's files: a `dir` that hangs delays nothing", { tags: "fuse" }, async () => {
  const { volume, prefix } = hangingVolume();
  const server = await new Server({ prefix, flags: ["--dir", `${volume}/redis`] }).start();
  const client = await server.client();
  expect(String(await client.call("SET", "key", "value"))).toBe("OK");
  expect(String(await client.call("SAVE"))).toBe("OK");
  expect((await server.stop()).status).toBe(0);
});
