// Goal: earlier values come back exactly, within today's ACL rules, and never after an erasure.
// Method: the handlers on a real node whose disk and backup are in memory.
// @module-tag virtual-time
import { create, type MessageInitShape } from "@bufbuild/protobuf";
import { createContextValues, type HandlerContext } from "@connectrpc/connect";
import { expect, onTestFinished, test } from "vitest";
import type { AuditEvent } from "../../../audit/event.ts";
import { caughtUp, openWithBackup, replicaOf } from "../../../backup/write/testing/rig.ts";
import { fresh } from "../../../node/testing/harness.ts";
import { MemoryDisk } from "../../../platform/testing/memory-disk.ts";
import { MemoryObjects } from "../../../platform/testing/memory-objects.ts";
import { until } from "../../../platform/testing/wait.ts";
import * as proto from "../../../proto/strongroom/admin/v1/past_pb.ts";
import { commands } from "../../../state/commands/table.ts";
import { nodeHost } from "../../net/host.ts";
import { RedisServer } from "../../redis/server/server.ts";
import { callerKey } from "../auditing.ts";
import { dataHandlers } from "../data/service.ts";
import { errorFromWire } from "../errors.ts";
import { principalKey } from "../rights.ts";
import { pastHandlers } from "./service.ts";

type Methods = typeof proto.PastService.method;
type Restore = MessageInitShape<typeof proto.RestorePastKeysRequestSchema>;

const bytes = (...texts: string[]): Buffer[] => texts.map((text) => Buffer.from(text));
const coded = (code: string) => expect.objectContaining({ code });

/** Runs `lines`, notes that moment, and then deletes all keys. */
async function open(...lines: string[]) {
  const disk = new MemoryDisk();
  const objects = new MemoryObjects();
  const rig = await openWithBackup(disk, objects);
  const { node } = rig;
  const host = nodeHost((error) => expect.unreachable(String(error)));
  const redis = new RedisServer({ engine: node.engine, host, commands, settings: {} });
  onTestFinished(() => redis.close());
  const run = (line: string) => rig.run(...(line.split(" ") as [string]));
  const setUser = (name: string, rules: string) => redis.users.set(name, rules.split(" "));
  for (const name of ["root", "app"]) await setUser(name, "on >secret ~* +@all");
  for (const line of lines) await run(line);
  const moment = { beforeIndex: BigInt(node.status().appliedIndex + 1) };
  await run("flushdb");
  await caughtUp(rig);
  const audited: AuditEvent[] = [];
  const audit = { note: (event: AuditEvent) => audited.push(event) };
  const data = dataHandlers({ redis: () => redis, auditLog: null }, null, audit);
  const sessions = { checkPassword: () => expect.unreachable() };
  const handlers = pastHandlers({ backend: node, data, sessions, audit });
  const call = async <Response>(user: string | null, name: keyof Methods, asked: object) => {
    const method = proto.PastService.method[name];
    const who = {
      credential: "token",
      user: user === null ? null : redis.users.get(user)!,
    } as const;
    const values = createContextValues().set(principalKey, who).set(callerKey, {});
    const context = { method, values, signal: new AbortController().signal } as unknown;
    const request = create(method.input, { moment, ...asked }) as never;
    const stream: AsyncIterable<object> = handlers[name](request, context as HandlerContext);
    const all = await Array.fromAsync(stream).catch((error) =>
      Promise.reject(errorFromWire(error)),
    );
    return all.at(-1) as Response;
  };
  const get = async (user: string | null, key: string) => {
    const asked = { key: Buffer.from(key) };
    const { value } = await call<proto.GetPastKeyResponse>(user, "getPastKey", asked);
    return { ...value, rows: value?.rows?.map(({ cells }) => cells.join(" ")) };
  };
  const restore = (user: string, asked: Restore) =>
    call<proto.RestorePastKeysResponse>(user, "restorePastKeys", asked);
  const erase = (prefix: string) =>
    node.erasure.erase(fresh(), { prefixes: bytes(prefix), urgent: false, now: false });
  const leftovers = () => disk.list(replicaOf(rig).node.options.dataDir).includes("past");
  return { rig, objects, audited, run, setUser, get, restore, erase, leftovers };
}

test("past: keys come back with their TTLs, and existing ones only on request", {
  tags: "slow",
}, async () => {
  const later = Date.now() + 3_600_000;
  const { run, get, restore, audited, leftovers } = await open(
    `set a:string old pxat ${later}`,
    "zadd a:scores 1.5 x 2 y",
    "rpush a:list 1 2",
    "set b:other 1",
  );
  await run("rpush a:list new");
  expect(await get("root", "a:scores")).toMatchObject({ length: 2n, rows: ["x 1.5", "y 2"] });
  const prefixes = bytes("a:");
  expect(await restore("root", { prefixes })).toMatchObject({ restored: 2n, existing: 1n });
  expect([await run("pexpiretime a:string"), await run("llen a:list")]).toEqual([
    `:${later}\r\n`,
    ":1\r\n",
  ]);
  await restore("root", { keys: bytes("a:list"), replace: true });
  expect([await run("llen a:list"), await run("dbsize")]).toEqual([":2\r\n", ":3\r\n"]);
  expect(audited.map(({ what }) => what)).toContain("GetPastKey");
  expect(JSON.stringify(audited)).not.toContain("a:");
  expect(leftovers()).toBe(false);
});

test("past: today's rules apply, although the backup's user could read everything", async () => {
  const { run, setUser, get, restore } = await open("mset own:1 a shown:1 b secret:1 c");
  await setUser("app", "resetkeys ~own:* %R~shown:* %W~secret:*");
  await expect(get("app", "secret:1")).rejects.toEqual(coded("DATA_FORBIDDEN"));
  await expect(get(null, "own:1")).rejects.toEqual(coded("DATA_FORBIDDEN"));
  const copy = { keys: bytes("secret:1"), to: Buffer.from("own:copy") };
  await expect(restore("app", copy)).rejects.toEqual(coded("DATA_FORBIDDEN"));
  const all = await restore("app", { prefixes: bytes("") });
  expect(all).toMatchObject({ restored: 1n, existing: 0n, failed: 1n });
  expect([await run("exists own:1"), await run("dbsize")]).toEqual([":1\r\n", ":1\r\n"]);
});

test("past: a user who can use no earlier value cannot start a replay", {
  tags: "slow",
}, async () => {
  const { setUser, restore } = await open("set a 1");
  const everything = { prefixes: bytes("none:") };
  for (const [rules, more] of [
    ["-@all +info", {}],
    ["-@all +info +dump", {}],
    ["+@all -dump", { dryRun: true }],
    ["+@all -select", { database: 1 }],
  ] as const) {
    await setUser("app", rules);
    const restoring = restore("app", { ...everything, ...more });
    await expect(restoring, rules).rejects.toEqual(coded("DATA_FORBIDDEN"));
  }
});

test("past: one replay runs at a time, and it ends when its user is disabled", async () => {
  const { objects, run, setUser, get, restore, leftovers } = await open("set a 1");
  const reading = Promise.withResolvers<void>();
  const gate = Promise.withResolvers<null>();
  objects.fault = (call) => {
    if (call !== "get") return null;
    reading.resolve();
    return gate.promise;
  };
  const running = restore("app", { prefixes: bytes("none:") });
  const ended = expect(running).rejects.toEqual(coded("DATA_FORBIDDEN"));
  await reading.promise;
  await expect(get("root", "a")).rejects.toEqual(coded("PAST_BUSY"));
  await setUser("app", "off");
  gate.resolve(null);
  await ended;
  expect([await run("dbsize"), leftovers()]).toEqual([":0\r\n", false]);
  const asked = { keys: bytes("a", "typo"), prefixes: bytes("b") };
  expect(await restore("root", asked)).toMatchObject({ restored: 1n, missing: 1n });
});

test("past: an erasure hides its keys, whether the backup lists it yet or not", {
  tags: "slow",
}, async () => {
  const { rig, objects, get, restore, erase, leftovers } = await open("mset gone:1 a kept:1 b");
  const stateOf = async () => (await rig.node.erasure.status("")).erasures[0].state;
  const running = restore("root", { prefixes: bytes("gone:") });
  const aborted = expect(running).rejects.toEqual(coded("PAST_ERASURE_PENDING"));
  await erase("gone:");
  await aborted;
  expect([await rig.run("dbsize"), leftovers()]).toEqual([":0\r\n", false]);
  await until(async () => (await stateOf()) === "expiring");
  expect(await get("root", "gone:1")).toMatchObject({ type: "none" });
  expect(await restore("root", { prefixes: bytes("") })).toMatchObject({ restored: 1n });
  objects.fault = () => "down";
  await erase("kept:");
  await expect(get("root", "kept:1")).rejects.toEqual(coded("PAST_ERASURE_PENDING"));
  objects.fault = () => null;
});
