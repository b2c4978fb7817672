// Goal: an import whose source is permanently gone can be ended, and its keys then expire on time.
import { afterAll, beforeAll, expect, onTestFinished, test } from "vitest";
import { recordKey, recordText } from "../../src/import/record.ts";
import { shiftedTime } from "../../src/import/times.ts";
import { until } from "../../src/platform/testing/wait.ts";
import { RawClient } from "../differential/client.ts";
import { startPeer } from "../support/peers.ts";
import { startProgram } from "../support/program.ts";
import { Server } from "../support/server.ts";

const atMs = Date.now() + 3_600_000;
let node: Server;
let target: RawClient;

beforeAll(async () => {
  node = await new Server().start();
  target = await RawClient.open(node.port);
  // The tests look at the target, and disturb it, while an import is unfinished.
  await target.call("CLIENT", "SETNAME", "strongroom-import");
});

afterAll(async () => {
  target?.close();
  await node?.kill();
});

const ask = async (line: string) => String(await target.call(...line.split(" ")));
const importer = (...words: string[]) =>
  startProgram(["import", ...words, "--to", `redis://127.0.0.1:${node.port}`]);

test.for(["psync", "scan"])("lost source: %s ends", { tags: "redis8" }, async (method) => {
  const redis = await startPeer("redis8");
  const url = `redis://127.0.0.1:${redis.port}`;
  const source = await RawClient.open(redis.port);
  await source.call("CONFIG", "SET", "repl-diskless-sync-delay", "0");
  await source.call("SET", "session", "ada", "PXAT", `${atMs}`);
  await source.call("HSETEX", "hash", "PXAT", `${atMs}`, "FIELDS", "1", "field", "value");
  source.close();
  await ask("FLUSHALL");
  const following = importer(url, "--method", method);
  onTestFinished(() => void following.signal("SIGKILL"));
  const follows = async () => (await ask(`GET ${recordKey}`)).includes("following");
  await until(follows).finally(() => redis.stop());
  expect((await importer(url, "--finish").ended).output).toContain("add --without-source");
  const { status, output } = await importer(url, "--finish", "--without-source").ended;
  expect(status, output).toBe(0);
  expect((await following.ended).status).not.toBe(0);
  expect(await ask("PEXPIRETIME session")).toContain(`:${atMs}`);
  expect(await ask("HPEXPIRETIME hash FIELDS 1 field")).toContain(`:${atMs}`);
  expect(await ask("DBSIZE")).toBe(":2\r\n");
});

test("lost source: the unfinished copy of any master is reported", async () => {
  await ask("FLUSHALL");
  await ask(`SET session ada PXAT ${shiftedTime(atMs)}`);
  const end = () => importer("lost.aof", "--without-source").ended;
  expect((await end()).output).toContain("no unfinished import");
  expect(await ask("PEXPIRETIME session")).toContain(`:${shiftedTime(atMs)}`);
  const record = { source: "live", owner: "a", position: 9, database: 0, stream: "" };
  await ask(`SET ${recordKey}:7 ${recordText({ ...record, phase: "loading" })}`);
  const { status, output } = await end();
  expect([status, output]).toEqual([1, expect.stringContaining("keys are missing")]);
  expect(await ask("PEXPIRETIME session")).toContain(`:${atMs}`);
  expect(await ask("DBSIZE")).toBe(":1\r\n");
});
