// Goal: JSON documents, Bloom filters and time series survive a crash, an export and an import, and
// are never readable on disk.
// Method: a real node with a backup is the source of both kinds of import into a second node.

import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { until } from "../../src/platform/testing/wait.ts";
import { searchableFiles } from "../support/inner-files.ts";
import { runProgram, Server, temporaryFolder } from "../support/server.ts";

const secret = "a-secret-in-a-document";
const expireAt = "4102444800123";
const documents = Object.entries({
  small: `{"${secret}":[18446744073709551615,1.0]}`,
  large: JSON.stringify(Array.from({ length: 9000 }, (_, n) => `${secret}${n}`)),
});

/** By capacity. */
const filters = { "layered filter": "10", "large filter": "1000000" };
const items = Array.from({ length: 300 }, (_, n) => `${secret}${n}`);

/** The values equal the times. The last bucket of each rule is open. */
const sampleCount = 10_050;

async function ask(server: Server, name: string, ...args: string[]): Promise<string> {
  const client = await server.client();
  const reply = String(await client.call(name, ...args));
  client.close();
  return reply;
}

async function check(server: Server): Promise<void> {
  for (const [key, text] of documents) {
    expect((await ask(server, "JSON.GET", key)) === text, key).toBe(true);
    expect(await ask(server, "PEXPIRETIME", key)).toBe(expireAt);
  }
  for (const key of Object.keys(filters)) {
    expect(await ask(server, "BF.MEXISTS", key, ...items, "absent")).toMatch(/^(1,){300}0$/);
    expect(await ask(server, "BF.CARD", key)).toBe("300");
  }
  const sums = await ask(server, "TS.RANGE", "series", "-", "+", "AGGREGATION", "sum", "100");
  expect(sums).toMatch(/^0,4950,100,14950,.*,10000,501225$/);
  expect(await ask(server, "TS.RANGE", "sums", "-", "+", "LATEST")).toBe(sums);
  expect(await ask(server, "TS.INFO", "series")).toContain(`labels,name,${secret}`);
  expect(await ask(server, "PEXPIRETIME", "series")).toBe(expireAt);
}

async function createSeries(server: Server): Promise<void> {
  await ask(server, "TS.CREATE", "series", "LABELS", "name", secret);
  await ask(server, "TS.CREATE", "sums");
  await ask(server, "TS.CREATERULE", "series", "sums", "AGGREGATION", "sum", "100");
  const samples = Array.from({ length: sampleCount }, (_, n) => ["series", `${n}`, `${n}`]);
  for (let at = 0; at < sampleCount; at += 1000)
    await ask(server, "TS.MADD", ...samples.slice(at, at + 1000).flat());
  await ask(server, "PEXPIREAT", "series", expireAt);
}

async function succeeds(...words: string[]): Promise<void> {
  const { status, output } = await runProgram(words);
  expect(status, output).toBe(0);
}

test("module types: values survive a crash, an export and both kinds of import", async () => {
  const destination = join(temporaryFolder(), "backup");
  const types = ["json", "bloom", "timeseries"].flatMap((type) => ["--redis-replicas-types", type]);
  const flags = ["--backup", destination, "--redis-replicas", "redis-7.4", ...types];
  const source = await new Server({ flags }).start();
  const target = await new Server().start();
  onTestFinished(() => source.kill());
  onTestFinished(() => target.kill());
  await until(async () => (await ask(source, "INFO")).includes("backup_state:current"));
  for (const [key, text] of documents) {
    await ask(source, "JSON.SET", key, "$", text);
    await ask(source, "SAVE");
    await ask(source, "PEXPIREAT", key, expireAt);
  }
  for (const [key, capacity] of Object.entries(filters))
    await ask(source, "BF.INSERT", key, "CAPACITY", capacity, "ERROR", "1e-6", "ITEMS", ...items);
  await createSeries(source);
  await source.kill();
  await source.start();
  await check(source);

  const to = ["--to", `redis://127.0.0.1:${target.port}`];
  for (const dump of ["+dump", "-dump"]) {
    await ask(source, "ACL", "SETUSER", "default", "-psync", "-sync", dump);
    await succeeds("import", `redis://127.0.0.1:${source.port}`, ...to, "--flush", "--finish");
    await succeeds("import", `redis://127.0.0.1:${source.port}`, ...to, "--compare");
    await check(target);
  }
  // This comparison reads the snapshot that a Redis replica would get.
  await ask(source, "ACL", "SETUSER", "default", "+psync");
  await succeeds("import", `redis://127.0.0.1:${source.port}`, ...to, "--compare");

  await source.stop();
  const rdb = join(temporaryFolder(), "dump.rdb");
  await succeeds("backup", "export", "--backup", destination, "--kek", source.spec, "--rdb", rdb);
  await succeeds("import", rdb, ...to, "--flush");
  await check(target);
  await ask(target, "JSON.SET", "large", "$[8000]", '"other"');
  await ask(target, "BF.ADD", "large filter", "other");
  await ask(target, "TS.DEL", "sums", "500", "500");
  const { output } = await runProgram(["import", rdb, ...to, "--compare"]);
  expect(output).toMatch(/different: key "large" in database 0: value.*differences: 3/s);
  expect(output).toContain('different: key "large filter"');
  expect(output).toContain('different: key "sums" in database 0: samples');

  for (const [path, bytes] of searchableFiles(source.kek, source.dataDir, destination))
    expect(bytes.includes(secret), path).toBe(false);
});

test("module types: an import by SCAN follows the rules of time series", async () => {
  const source = await new Server().start();
  const target = await new Server().start();
  onTestFinished(() => source.kill());
  onTestFinished(() => target.kill());
  await createSeries(source);
  const [from, to] = [source, target].map(({ port }) => `redis://127.0.0.1:${port}`);
  const words = ["import", from, "--to", to];
  const following = runProgram(words);
  // The third key is the import's own record.
  await until(async () => Number(await ask(target, "DBSIZE")) === 3);
  await ask(source, "RENAME", "sums", "totals");
  await ask(source, "TS.DEL", "series", "0", "150");
  await succeeds(...words, "--finish");
  expect((await following).status).toBe(0);
  await succeeds(...words, "--compare");
  await ask(target, "TS.ADD", "series", "20000", "1");
  expect(await ask(target, "TS.RANGE", "totals", "-", "+")).toMatch(/^100,8575,.*,10000,501225$/);
});
