// Goal: the files that Redis has left behind are reported and make SAVE fail, for exactly as long
// as they exist, and a volume that hangs or fails holds nothing up.
// Method: real directories and configuration lines. The test decides when the next search starts.

import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { expect, onTestFinished, test, vi } from "vitest";
import { StrongroomError } from "../../base/errors.ts";
import type { Scheduler } from "../../base/ports.ts";
import { systemVolumes } from "../../platform/volumes/volumes.ts";
import { FakeServer } from "../../servers/redis/testing/fake.ts";
import { resolveSettings } from "../../setup/resolve.ts";
import { RedisFiles } from "./redis-files.ts";

const holdsFiles = (path: string, prefix: string) => systemVolumes.holdsFiles(path, prefix);

const settingsOf = (text: string) =>
  resolveSettings({ flags: {}, environment: {}, file: { name: "redis.conf", text } }).settings;

/** @param lines - The lines after `dir`. @param names - The files in that directory. */
function watched(lines: string, names: readonly string[], find = holdsFiles) {
  const folder = mkdtempSync(join(tmpdir(), "redis-files-"));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  for (const name of names) {
    mkdirSync(dirname(join(folder, name)), { recursive: true });
    writeFileSync(join(folder, name), "REDIS0009");
  }
  let searched = Promise.withResolvers<() => void>();
  const delay = () => new Promise<void>((resume) => searched.resolve(resume));
  const logger = { warn: vi.fn() };
  const deps = {
    volumes: { holdsFiles: find, locate: (path: string) => systemVolumes.locate(path) },
    scheduler: { delay } as unknown as Scheduler,
    logger,
  };
  const files = new RedisFiles(settingsOf(`dir ${folder}\n${lines}\n`), deps);
  void files.watch();
  /** Resolves after a search that began after the call. */
  const search = async (): Promise<void> => {
    const resume = await searched.promise;
    searched = Promise.withResolvers();
    resume();
    await searched.promise;
  };
  const server = new FakeServer({ oldFiles: files });
  return { folder, files, search, warn: logger.warn, server, client: server.connect() };
}

test.for([
  ["", "dump.rdb", "dump.rdb"],
  ["dbfilename shop.rdb", "shop.rdb", "shop.rdb"],
  ["", "appendonly.aof", "appendonly.aof"],
  ["", "appendonlydir/appendonly.aof.1.incr.aof", "appendonlydir"],
  ["appenddirname aof\nappendfilename shop.aof", "aof/shop.aof.manifest", "aof"],
  ["data-dir /nowhere/rooms", "dump.rdb", "dump.rdb"],
  ["", "data/dump.rdb", "data/dump.rdb"],
])("Redis's files: with %j, %s is reported once", async ([lines, name, imported]) => {
  const { folder, files, search, warn } = watched(lines, [name]);
  await search();
  expect(files.risks).toMatchObject([{ name: "redis-files", level: "serious" }]);
  expect(JSON.stringify(files.risks)).not.toContain(folder);
  expect(warn).toHaveBeenCalledOnce();
  expect(warn.mock.calls[0][1]).toContain(`\`strongroom import ${join(folder, imported)}\``);
});

test("Redis's files: those of another server in the same directory are ignored", async () => {
  const others = ["dump.rdb", "appendonlydir/appendonly.aof.manifest"];
  const { search, warn, client } = watched("dbfilename a.rdb\nappendfilename a.aof", others);
  await search();
  expect(warn).not.toHaveBeenCalled();
  expect(client.call("bgsave")).toBe("+Background saving started\r\n");
});

test("Redis's files: the working directory counts only for a configuration from Redis", () => {
  const directoryOf = (text: string) => settingsOf(text).file.redisFiles.directory;
  expect(["port 7000\n", "save 900 1\n"].map(directoryOf)).toEqual([null, "."]);
});

test("Redis's files: each kind of save flushes and then fails, until they are gone", async () => {
  const { folder, files, search, server, client } = watched("", ["dump.rdb"]);
  const { engine, host } = server;
  const failure = /^-ERR \[REDIS_FILES_OUTDATED\] .*dump\.rdb.*--backup\r\n$/;
  const status = () => /rdb_last_bgsave_status:(\w+)/.exec(client.call("info persistence"))?.[1];
  await search();
  expect(status()).toBe("ok");
  expect(client.call("bgsave")).toMatch(failure);
  expect(client.call("bgrewriteaof")).toMatch(failure);
  expect(client.call("save")).toBe("");
  expect(engine.checkpoints).toHaveLength(3);
  engine.checkpoints[2]();
  await search();
  host.settle();
  expect(client.transport.sent()).toMatch(failure);
  engine.checkpointing = true;
  expect(client.call("bgsave")).toMatch(failure);
  engine.checkpointing = false;
  expect(status()).toBe("err");
  rmSync(join(folder, "dump.rdb"));
  await search();
  expect([files.risks, status()]).toEqual([[], "ok"]);
  expect(client.call("bgsave")).toBe("+Background saving started\r\n");
});

test("Redis's files: an error is logged once, and does not clear the risk", async () => {
  const find = vi.fn(holdsFiles);
  const { files, search, warn } = watched("", ["dump.rdb"], find);
  await search();
  find.mockRejectedValue(new Error("EIO"));
  await search();
  await search();
  expect(files.risks).toHaveLength(1);
  expect(warn.mock.calls.slice(1)).toEqual([[expect.anything(), expect.stringMatching(/^could/)]]);
});

test("Redis's files: a hang ends the search, and keeps the risk", async () => {
  const find = vi.fn(holdsFiles);
  const { files, search } = watched("", ["dump.rdb"], find);
  await search();
  find.mockClear().mockRejectedValue(new StrongroomError("VOLUME_STALLED"));
  await search();
  expect([find.mock.calls.length, files.risks.length]).toEqual([1, 1]);
});

test("Redis's files: deleting them is advised only after the server that uses them has stopped", {
  tags: "glibc",
}, async () => {
  const { folder, files, search, warn } = watched("", []);
  // The kernel names a process after the link through which it was started.
  symlinkSync("/bin/sh", join(folder, "redis-server"));
  const redis = spawn(join(folder, "redis-server"), { cwd: folder });
  onTestFinished(() => void redis.kill());
  await once(redis, "spawn");
  writeFileSync(join(folder, "dump.rdb"), "REDIS0009");
  await search();
  expect(warn.mock.calls[0][1]).toContain("strongroom import redis://");
  expect(JSON.stringify([warn.mock.calls, files.risks])).not.toContain("delete");
  redis.kill();
  await once(redis, "exit");
  await search();
  expect(warn.mock.calls[1][1]).toContain("delete them");
});
