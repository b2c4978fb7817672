// Goal: `serve` and the library apply edits, keep what commands have changed, and say which
// options have no effect.
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test, vi } from "vitest";
import { open, restoreBackup } from "../../src/index.ts";
import { Client } from "../support/resp.ts";
import { Server, temporaryFolder, writeKek } from "../support/server.ts";

const policy = "maxmemory-policy";

test("stored settings: health names an overruled option until the file is rewritten", async () => {
  const config = join(temporaryFolder(), "redis.conf");
  writeFileSync(config, `${policy} allkeys-lru\nhash-max-listpack-entries 9\n`, { mode: 0o600 });
  const server = await new Server({ flags: ["--config", config] }).start();
  const overruled = async () => {
    const line = /.*\[overruled-option]/.exec((await server.run("health")).output)?.[0];
    return line?.match(/\([^)]*\) are \w+/g)?.join("; ");
  };
  expect(await overruled()).toBe(undefined);
  const first = await server.client();
  await first.call("MULTI");
  for (let n = 1; n <= 150; n++) await first.call("CONFIG", "SET", "lfu-decay-time", `${n}`);
  await first.call("CONFIG", "SET", policy, "volatile-ttl");
  await first.call("CONFIG", "SET", policy, "volatile-lfu");
  await first.call("CONFIG", "GET", policy);
  expect(String(await first.call("EXEC"))).toBe(`${"OK,".repeat(152)}${policy},volatile-lfu`);
  await first.call("CONFIG", "SET", "hash-max-listpack-entries", "8");
  await server.stop();
  await server.start();
  const client = await server.client();
  expect(String(await client.call("CONFIG", "GET", policy))).toContain("volatile-lfu");
  expect(String(await client.call("CONFIG", "GET", "lfu-decay-time"))).toContain("150");
  expect(await overruled()).toBe(
    `(${policy}) are withheld; (hash-max-listpack-entries) are overruled`,
  );
  expect((await server.run("health")).output).toContain(`CONFIG SET ${policy} allkeys-lru; `);
  await client.call("CONFIG", "REWRITE");
  expect(readFileSync(config, "utf8")).toBe(
    `${policy} volatile-lfu\nhash-max-listpack-entries 8\n`,
  );
  expect(await overruled()).toBe(undefined);
  await server.stop();

  // The library has its own previous start, so its lack of options removes none.
  const { dataDir, stateDir, spec: kek } = server;
  const warnings = vi.spyOn(process, "emitWarning").mockImplementation(() => {});
  await using db = await open({ dataDir, stateDir, kek });
  expect(warnings.mock.calls.join()).toContain(`lacks them: ${policy} volatile-lfu.`);
  warnings.mockRestore();
  expect([...(await db.execute("CONFIG", "GET", policy)).values()]).toEqual(["volatile-lfu"]);
});

test("stored settings: the options of the library follow the same rule", async () => {
  const warnings = vi.spyOn(process, "emitWarning").mockImplementation(() => {});
  const folder = temporaryFolder();
  writeKek(join(folder, "kek"));
  const common = { kek: `file:${folder}/kek`, stateDir: `${folder}/state` };
  const backup = join(folder, "backup");
  const options = { ...common, dataDir: `${folder}/data`, backup, maxmemory: 1 << 30 };
  {
    await using db = await open(options);
    await db.listen({ port: 0, password: "leaked" });
    await db.execute("CONFIG", "SET", "maxmemory", "1", "requirepass", "current");
    expect(warnings).not.toHaveBeenCalled();
  }
  {
    await using db = await open(options);
    await expect(db.execute("SET", "k", "v")).rejects.toThrow("OOM");
    const client = await Client.open(await db.listen({ port: 0, password: "leaked" }));
    expect(String(await client.call("AUTH", "leaked").catch(String))).toContain("WRONGPASS");
    expect(String(await client.call("AUTH", "current"))).toBe("OK");
    expect(warnings.mock.calls.join()).toMatch(
      /\(maxmemory\) are overruled.*\(requirepass\) are withheld/,
    );
    await db.backup();
  }
  const copy = { ...common, dataDir: `${folder}/copy` };
  await restoreBackup({ ...copy, backup });
  await expect(open({ ...copy, maxmemory: 1 << 30 })).rejects.toThrow("RESTORE_SETTINGS_DIFFER");
  await using db = await open({ ...copy, maxmemory: 1 << 30, preferSettings: "startup" });
  expect(await db.execute("SET", "k", "v")).toBe("OK");
  warnings.mockRestore();
});

test("stored settings: the library can take back its own edits, and remove a limit", async () => {
  const folder = temporaryFolder();
  writeKek(join(folder, "kek"));
  const common = { kek: `file:${folder}/kek`, stateDir: `${folder}/s`, dataDir: `${folder}/d` };
  for (const [password, maxmemory] of [
    ["a", 1 << 30],
    ["b", 2 ** 31],
    ["a", 1 << 30],
    ["a", 0],
  ] as const) {
    await using db = await open({ ...common, ...(maxmemory > 0 && { maxmemory }) });
    const client = await Client.open(await db.listen({ port: 0, password }));
    expect(String(await client.call("AUTH", password))).toBe("OK");
    expect(String(await client.call("CONFIG", "GET", "maxmemory"))).toBe(`maxmemory,${maxmemory}`);
  }
});
