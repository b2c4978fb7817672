// Goal: an embedded database serves Redis clients, shares channels and keys with them, and leaves
// nothing behind, in whatever order the application calls its methods.
import { once } from "node:events";
import { existsSync, readdirSync, readFileSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { Redis, type RedisOptions } from "ioredis";
import { createClient } from "redis";
import { expect, expectTypeOf, onTestFinished, test } from "vitest";
import {
  type ListenOptions,
  listBackups,
  type Message,
  open,
  type ReplyError,
  restoreBackup,
  verifyBackup,
} from "../../src/index.ts";
import { until } from "../../src/platform/testing/wait.ts";
import { Process, root, temporaryFolder, writeKek } from "../support/server.ts";

const cert = join(root, "src/servers/net/testdata/cert.pem");
const key = join(root, "src/servers/net/testdata/key.pem");

function ioredis(options: RedisOptions): Redis {
  const client = new Redis({ retryStrategy: () => null, protocol: 2, ...options } as never);
  client.on("error", () => {});
  onTestFinished(() => client.disconnect());
  return client;
}

const codeOf = (promise: Promise<unknown>): Promise<unknown> =>
  promise.then(
    () => "no error",
    (error) => error.code,
  );

test("listen: several listeners share the data, and each closes alone", async () => {
  await using db = await open({ temporary: true });
  const path = join(temporaryFolder(), "socket");
  const [unix, tcp] = await Promise.all([db.listen({ path }), db.listen({ port: 0 })]);
  expect([statSync(unix.path).mode & 0o777, tcp.host]).toEqual([0o600, "127.0.0.1"]);
  const first = ioredis({ path });
  const second = await createClient({ url: tcp.url, socket: { reconnectStrategy: false } })
    .on("error", () => {})
    .connect();
  await first.set("k", "v");
  expect([await second.get("k"), await db.execute("GET", "k")]).toEqual(["v", "v"]);
  const shown = (name: string) => second.configGet(name).then((all) => all[name]);
  expect([await shown("port"), await shown("unixsocket")]).toEqual([`${tcp.port}`, path]);
  await expect(first.shutdown()).rejects.toThrow(/embedded in an application/);
  await expect(first.call("DEBUG", "SLEEP", 0)).rejects.toThrow(/not allowed/);
  for (const taken of [{ path }, { port: tcp.port }])
    expect(await codeOf(db.listen(taken))).toBe("SERVER_LISTEN_FAILED");

  const blocked = expect(first.blpop("q", 0)).rejects.toThrow(/closed/);
  await until(async () => (await db.execute("INFO", "clients")).includes("blocked_clients:1"));
  await Promise.all([unix.close(), unix.close(), blocked]);
  expect([existsSync(path), await shown("unixsocket")]).toEqual([false, ""]);
  await second.rPush("q", "stays");
  expect(await db.execute("LPOP", "q")).toBe("stays");
  await db.listen({ path });
  expect(await ioredis({ path }).get("k")).toBe("v");

  const waiting = expect(second.blPop("q", 0)).rejects.toThrow(/closed/i);
  await until(async () => (await db.execute("INFO", "clients")).includes("blocked_clients:1"));
  const late = codeOf(db.listen({ port: 0 }));
  await Promise.all([db.close(), waiting]);
  expect([existsSync(path), await late]).toEqual([false, "NODE_STOPPING"]);
  const calls = [db.listen({ path }), db.publish("c", "m"), db.subscribe("c", () => {})];
  for (const code of await Promise.all([...calls, db.watch("k"), db.backup()].map(codeOf)))
    expect(code).toBe("NODE_STOPPING");
  await tcp.close();
});

test("listen: a password and TLS keep others out, but not the application", async () => {
  await using db = await open({ temporary: true });
  const mode = await db.execute("CONFIG", "GET", "protected-mode");
  expect([...mode.values()]).toEqual(["yes"]);
  const password = "gehéim";
  const { port, url } = await db.listen({ port: 0, password, tls: { cert, key, ca: cert } });
  expect(url).toBe(`rediss://127.0.0.1:${port}`);
  const known = { ca: readFileSync(cert), servername: "localhost" };
  const tls = { ...known, cert: readFileSync(cert), key: readFileSync(key) };
  expect(await ioredis({ port, tls, password }).set("k", "v")).toBe("OK");
  await expect(ioredis({ port, tls }).get("k")).rejects.toThrow(/NOAUTH/);
  await expect(ioredis({ port, tls: known, password }).get("k")).rejects.toThrow();
  expect(await codeOf(db.listen({ port: 0, password: "other" }))).toBe("CONFIG_INVALID");
  const plain = await db.listen({ port: 0 });
  await expect(ioredis({ port: plain.port }).get("k")).rejects.toThrow(/NOAUTH/);
  expect([await db.execute("GET", "k"), await db.publish("c", "m")]).toEqual(["v", 0]);

  const pem = readFileSync(key, "utf8");
  const wrong = [undefined, {}, { port: 0, path: "p" }, { port: "6379" }, { port: 0, pass: "x" }];
  const unsafe = [{ password: "" }, { tls: true }, { tls: { cert, key: pem } }, { host: "" }];
  const long = { path: "p".repeat(120) };
  for (const options of [...wrong, long, ...unsafe.map((one) => ({ port: 0, ...one }))])
    expect(await codeOf(db.listen(options as ListenOptions))).toBe("CONFIG_INVALID");
});

test("pub/sub: the library, clients, scripts and keyspace events share the channels", async () => {
  await using db = await open({ temporary: true, notifyKeyspaceEvents: "E$" });
  const got: string[] = [];
  const note = ({ pattern, channel, text }: Message) => got.push(`${pattern} ${channel} ${text}`);
  const news = await db.subscribe(["nëws", "other"], note);
  const events = await db.psubscribe("__keyevent@0__:*", note);
  const { port } = await db.listen({ port: 0 });
  const sender = ioredis({ port });
  const receiver = ioredis({ port });
  await receiver.subscribe("nëws");
  const received = once(receiver, "message");
  const [, count] = await Promise.all([db.execute("SET", "k", 1), db.publish("nëws", "één")]);
  expect([count, await received]).toEqual([2, ["nëws", "één"]]);
  await db.execute("EVAL", "return redis.call('publish', 'other', 'script')", 0);
  const both = await db.transaction([
    ["DEL", "k"],
    ["PUBLISH", "other", "transaction"],
  ]);
  expect(both).toEqual([1, 1]);
  await sender.call("CLIENT", "KILL", "TYPE", "pubsub");
  await sender.publish("other", "client");
  news.close();
  expect(await db.publish("other", "unheard")).toBe(0);
  await Promise.all([db.execute("SET", "last", 1), db.close()]);
  expect(await Promise.all([news.closed, events.closed])).toEqual([null, null]);
  expect(got).toEqual([
    "__keyevent@0__:* __keyevent@0__:set k",
    "null nëws één",
    ...["script", "transaction", "client"].map((text) => `null other ${text}`),
    "__keyevent@0__:* __keyevent@0__:set last",
  ]);
});

test("pub/sub and WATCH: the rules of a user apply, also after a change", async () => {
  await using db = await open({ temporary: true });
  await db.setUser("ann", "on", "~ann:*", "&ann", "+@all", "-config");
  const ann = db.as("ann");
  const got: string[] = [];
  const refused = [
    ...[ann.subscribe("bob", () => {}), ann.psubscribe("*", () => {}), ann.publish("bob", "m")],
    ...[ann.watch("bob:1"), ann.transaction([["PUBLISH", "bob", "m"]])],
    ...[ann.execute("CONFIG", "GET", "*"), db.as("nobody").publish("ann", "m")],
  ];
  for (const code of await Promise.all(refused.map(codeOf))) expect(code).toBe("NOPERM");
  const own = await ann.subscribe("ann", ({ text }) => got.push(text));
  await db.publish("ann", "before");
  await db.setUser("ann", "resetchannels");
  expect(await db.publish("ann", "after")).toBe(0);
  expect([got, (await own.closed)?.code]).toEqual([["before"], "NOPERM"]);
});

test("watch: concurrent tasks lose no update, and a client's write counts", async () => {
  await using db = await open({ temporary: true });
  let aborted = 0;
  const add = async (): Promise<void> => {
    for (; ; aborted++) {
      const watch = await db.watch("n");
      const value = Number(await db.execute("GET", "n"));
      if ((await watch.transaction([["SET", "n", value + 1]])) !== null) return;
    }
  };
  await Promise.all(Array.from({ length: 5 }, add));
  expect([await db.execute("GET", "n"), aborted > 0]).toEqual(["5", true]);
  const [, watch, other] = await Promise.all([
    db.execute("SET", "n", 0),
    db.watch("n"),
    db.select(1).watch("n"),
  ]);
  expect(await watch.transaction([["GET", "n"]])).toEqual(["0"]);
  await ioredis({ port: (await db.listen({ port: 0 })).port }).del("n");
  expect(await watch.transaction([["SET", "n", 9]])).toBeNull();
  expect(await other.transaction([["EXISTS", "n"]])).toEqual([0]);
  await expect(db.execute("WATCH", "n")).rejects.toThrow(/use the method watch/);
});

test("listen: a loop that awaits reads does not keep the clients waiting", async () => {
  await using db = await open({ temporary: true });
  const client = ioredis({ port: (await db.listen({ port: 0 })).port });
  let isAnswered = false;
  void client.ping().then(() => {
    isAnswered = true;
  });
  for (let n = 0; n < 1e6 && !isAnswered; n++) await db.execute("GET", "k");
  expect(isAnswered).toBe(true);
});

test("audit: the log tells the application from the clients", async () => {
  const auditLog = join(temporaryFolder(), "audit.jsonl");
  const db = await open({ temporary: true, auditLog });
  await db.execute("CONFIG", "SET", "timeout", 0);
  await ioredis({ port: (await db.listen({ port: 0 })).port }).config("SET", "timeout", 0);
  await db.close();
  const lines = readFileSync(auditLog, "utf8").match(/.*config\|set.*/g) ?? [];
  expect(lines.map((line) => JSON.parse(line)).map(({ who, from }) => [who, from])).toEqual([
    [`process ${process.pid}`, "library"],
    ["client 1", "127.0.0.1"],
  ]);
});

test("replies: options choose the type, and the keys of a map are UTF-8", async () => {
  await using db = await open({ temporary: true });
  const name: string = "z";
  expectTypeOf(await db.execute("ZRANGE", name, 0, -1)).toEqualTypeOf<string[]>();
  const scored = await db.execute("zrange", name, 0, -1, "withscores");
  expectTypeOf(scored).toEqualTypeOf<[string, number][]>();
  expectTypeOf(await db.execute("LPOP", name)).toEqualTypeOf<string | null>();
  const [count] = await db.transaction([["HSET", "h", "größe", "ß"]]);
  expectTypeOf(count).toEqualTypeOf<number | ReplyError>();
  expect(await db.execute("HGETALL", "h")).toEqual(new Map([["größe", "ß"]]));
});

test.each([
  ["the end of the program", "await listener.close(); subscription.close();"],
  ["process.exit", "process.exit();"],
])("temporary: close and %s leave nothing behind", async (_, end) => {
  const folder = temporaryFolder();
  const program = `
    const { open } = await import("${new URL("../../src/index.ts", import.meta.url)}");
    const start = async () => {
      const db = await open({ temporary: true });
      await db.execute("SET", "k", "v");
      return [db, await db.listen({ port: 0 }), await db.subscribe("c", () => {})];
    };
    const [[db], [, listener, subscription]] = await Promise.all([start(), start()]);
    const count = () => fs.readdirSync(os.tmpdir()).length;
    console.log(count(), await db.close().then(count));
    ${end}`;
  const argv = [process.execPath, "--input-type=module", "--eval", program];
  const child = new Process(argv, { environment: { TMPDIR: folder, HOME: folder } });
  expect(await child.ended).toMatchObject({ status: 0, output: "2 1\n" });
  expect(readdirSync(folder)).toEqual([]);
});

test("backup: a restore gives the state of a time, and verify finds corruption", async () => {
  const folder = temporaryFolder();
  writeKek(join(folder, "kek"));
  const source = { backup: join(folder, "backup"), kek: `file:${join(folder, "kek")}` };
  const stateDir = join(folder, "state");
  await using db = await open({ temporary: true, ...source });
  const [, first] = await Promise.all([db.execute("SET", "k", "first"), db.backup()]);
  await until(() => Date.now() > first.time.getTime());
  await db.execute("SET", "k", "second");
  const { head, timeline, time } = await db.backup();
  const [listed] = await listBackups(source);
  expect([listed.timeline, listed.bases.at(-1)]).toEqual([timeline, time]);
  expect(await verifyBackup({ ...source, full: true, expect: head })).toMatchObject({ ok: true });
  await db.close();
  for (const [value, at] of [["first", { time: first.time }] as const, ["second", {}] as const]) {
    const place = { dataDir: join(folder, value), stateDir };
    expect(await restoreBackup({ ...source, ...place, ...at })).toMatchObject({ keys: 1 });
    await using restored = await open({ ...place, kek: source.kek });
    expect(await restored.execute("GET", "k")).toBe(value);
    expect(await codeOf(restored.backup())).toBe("BACKUP_NOT_CONFIGURED");
  }
  const target = { ...source, stateDir, dataDir: join(folder, "new") };
  const refused = [{ time: 1 }, { time: "2026-01-01T10:00" }, { time: new Date("never") }];
  const codes = [...refused, { dataDir: folder }, { at: 1 }].map((wrong) =>
    codeOf(restoreBackup({ ...target, ...wrong })),
  );
  expect(await Promise.all(codes)).toEqual([
    ...["BACKUP_TIME_UNAVAILABLE", "CONFIG_INVALID", "CONFIG_INVALID"],
    ...["RESTORE_TARGET_NOT_EMPTY", "CONFIG_INVALID"],
  ]);
  const parts = join(source.backup, "0", timeline, "data");
  for (const name of readdirSync(parts)) writeFileSync(join(parts, name), "corrupted");
  expect(await verifyBackup({ ...source, full: true })).toMatchObject({ ok: false });
});
