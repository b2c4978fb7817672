// Goal: the console and the command line show a key's earlier value and put it back, in a single
// node and across the groups of a cluster, and a crash leaves no copy of the earlier state behind.
// Method: real nodes with a backup in a directory.
// @module-tag chromium
import { existsSync, mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { Redis } from "ioredis";
import { afterAll, beforeAll, expect, onTestFinished, test } from "vitest";
import { NodeDisk } from "../../src/platform/disk/disk.ts";
import { pause, until } from "../../src/platform/testing/wait.ts";
import { connectAdmin, findNode } from "../../src/servers/admin/client.ts";
import { adminUrl, Visitor } from "../support/browser.ts";
import { type ListedProcess, LocalCluster } from "../support/cluster.ts";
import { DataPage } from "../support/data-page.ts";
import { runProgram, Server, stateDir, temporaryFolder } from "../support/server.ts";

const server = new Server();
let redis: Redis;
/** A whole second at which the keys had their earlier values. */
let moment: string;

const call = (line: string) => redis.call(...(line.split(" ") as [string]));
const backupStatus = async () =>
  (await connectAdmin(findNode(new NodeDisk(), stateDir, server.dataDir)).status()).node.backup;
const cli = (line: string, environment = {}) =>
  runProgram(
    ["backup", ...line.split(" "), "--time", moment, "--data-dir", server.dataDir],
    environment,
  );

beforeAll(async () => {
  server.flags = ["--backup", join(server.folder, "backup")];
  await server.start();
  redis = new Redis({ port: server.port, retryStrategy: () => null });
  redis.on("error", () => {});
  await until(async () => (await backupStatus())?.state === "current");
  await call("ACL SETUSER root on >password ~* &* +@all");
  await call("HSET user:7 name Ada plan gold");
  await call('JSON.SET order:1 $ {"state":"paid"}');
  await call("XADD events 1-1 kind login");
  await call("SADD tags red");
  await call("BF.INSERT seen CAPACITY 77 ITEMS a");
  await redis.set("note", Buffer.from("\x1b[2J\xff", "latin1"));
  await redis.rpush("long", ...Array.from({ length: 1500 }, (_, n) => n));
  await call("SET session:1 token");
  const momentMs = (Math.floor(Date.now() / 1000) + 3) * 1000;
  await call(`PEXPIREAT session:1 ${momentMs + 500}`);
  moment = new Date(momentMs).toISOString();
  await pause(momentMs + 600 - Date.now());
  await call("DEL order:1 events tags note long");
  await call("HSET user:7 plan free");
  await until(async () => ((await backupStatus())?.newestMs ?? 0) > momentMs);
});
afterAll(() => redis.disconnect());

test("past: the command line shows each type, and says when it shows only a part", async () => {
  const outputs = [];
  for (const key of ["order:1", "events", "tags", "note", "long", "never"])
    outputs.push(await cli(`get ${key}`));
  expect(outputs.map(({ status }) => status)).toEqual([0, 0, 0, 0, 0, 1]);
  const [json, stream, set, binary, long] = outputs.map(({ output }) => output);
  expect(json).toContain('"{\\"state\\":\\"paid\\"}"');
  expect(stream).toContain('"1-1" "kind" "login"');
  expect(set).toContain('set, 1 element(s), no TTL\n"red"');
  expect(binary).toContain('"\\x1b[2J\\xff"');
  expect(long).toMatch(/1500 element[\s\S]*"999"\nthis is only the beginning/);
  const wrong = await cli("get note --user root", { STRONGROOM_USER_PASSWORD: "wrong" });
  expect(wrong.output).toContain("CONSOLE_LOGIN_REFUSED");
});

test("past: restore-keys fails unless it has restored every key", async () => {
  const dry = await cli("restore-keys long user:7 session:1 never --dry-run --json");
  expect(JSON.parse(dry.output)).toMatchObject({
    restored: 1,
    existing: 1,
    expired: 1,
    missing: 1,
  });
  expect([dry.status, await redis.exists("long")]).toEqual([1, 0]);
  const password = { STRONGROOM_USER_PASSWORD: "password" };
  const done = await cli("restore-keys long --prefix session: --revive --user root", password);
  expect(done).toMatchObject({ status: 0, output: expect.stringContaining("restored 2 key(s)") });
  expect([await redis.llen("long"), await redis.ttl("session:1")]).toEqual([1500, -1]);
});

test("past: reading an earlier value counts as an access to an audited key", async () => {
  await call("ACL SETUSER audit:* ~events ~tags");
  await cli("get events");
  await cli("restore-keys tags --to copied");
  for (const [key, command] of Object.entries({ events: "GetPastKey", tags: "RestorePastKeys" })) {
    const { output } = await runProgram(["audit", "who", key, "--data-dir", server.dataDir]);
    expect(output).toMatch(new RegExp(`default +127.0.0.1 +read +${command} +0 +ok`));
  }
});

test("past: the console puts back a changed key and a deleted one", async () => {
  const visitor = await Visitor.at(adminUrl(server.dataDir));
  const data = new DataPage(visitor);
  const show = async (time: string) => {
    await visitor.dialog.getByLabel("Time in UTC").fill(time);
    await visitor.press("Show");
  };
  await visitor.logIn("root", "password");
  await visitor.go("Data");
  await data.open("user:7");
  await visitor.press("Past");
  await show("2020-01-01 00:00:00");
  await visitor.sees("BACKUP_TIME_UNAVAILABLE");
  await show(moment);
  await visitor.sees("gold", visitor.dialog);
  await visitor.inspect("past");
  await visitor.press("Put back…");
  await call("HSET user:7 plan silver");
  const typed = { "Type “user:7” to confirm": "user:7" };
  await data.refused(typed, "Put back", "another client has changed the data");
  await visitor.sees("silver");
  await visitor.press("Past");
  await show(moment);
  await visitor.press("Put back…");
  await data.confirm("user:7", "Put back");
  await visitor.sees("gold");
  await data.search("Prefix or pattern", "order:1");
  await visitor.press("Open as a deleted key");
  await visitor.sees("This key does not exist.");
  await visitor.press("Past");
  await show(moment);
  await visitor.press("Put back…");
  await data.submit({ Name: "order:copy" }, "Put back");
  await visitor.page.getByRole("heading", { name: "order:copy" }).waitFor();
  expect(await call("JSON.GET order:copy")).toBe('{"state":"paid"}');
  await data.open("seen");
  await visitor.press("Past");
  await show(moment);
  await visitor.dialog.getByRole("row", { name: "capacity 77" }).waitFor();
  await visitor.close();
});

test("past: a late suggestion does not get mixed into the time that the user types", async () => {
  const visitor = await Visitor.at(adminUrl(server.dataDir));
  await visitor.logIn("root", "password");
  await visitor.go("Data");
  await new DataPage(visitor).open("user:7");
  await visitor.page.route("**/GetHealth", (route) => pause(1000).then(() => route.continue()));
  await visitor.press("Past");
  const field = visitor.dialog.getByLabel("Time in UTC");
  await until(() => field.isEditable());
  await field.selectText();
  await visitor.sees("The backup covers");
  await visitor.page.keyboard.insertText(moment);
  expect(await field.inputValue()).toBe(moment);
  await visitor.page.unrouteAll({ behavior: "wait" });
  await visitor.close();
});

test("past: a start deletes the copy that a crash has left behind", async () => {
  await server.kill();
  const folder = join(server.dataDir, "past");
  mkdirSync(join(folder, "store"), { recursive: true });
  writeFileSync(join(folder, "store/segment"), "");
  await server.start();
  expect(existsSync(folder)).toBe(false);
});

test("past: a follower restores the keys of all groups, each within its group's rules", {
  tags: "etcd",
}, async () => {
  const flags = ["--groups", "2", "--nodes", "2", "--backup", join(temporaryFolder(), "backup")];
  const cluster = await LocalCluster.start(undefined, flags);
  onTestFinished(async () => void (await cluster.stop()));
  const groups = [cluster.nodes.slice(0, 2), cluster.nodes.slice(2)];
  const leaders = await Promise.all(groups.map((nodes) => cluster.leader(nodes)));
  const follower = groups[0].find((node) => node !== leaders[0]) as ListedProcess;
  const [first, second] = leaders.map(({ port }) => new Redis({ port }));
  onTestFinished(() => [first, second].forEach((one) => void one.disconnect()));
  const state = join(cluster.folder, "state", follower.name);
  const admin = connectAdmin(findNode(new NodeDisk(), state, follower.dataDir));
  const covers = async (ms: number) =>
    (await admin.getHealth()).groups.every(({ backup }) => (backup?.newestMs ?? 0) > ms);
  await until(() => covers(0));
  // The slot of c belongs to the first group, that of a to the second.
  await first.acl("SETUSER", "ann", "on", ">secret", "~*", "+@all");
  await second.acl("SETUSER", "ann", "on", ">secret", "~other", "+@all");
  await Promise.all([first.set("c", "old c"), second.set("a", "old a")]);
  const momentMs = Date.now() + 1;
  await pause(10);
  await Promise.all([first.del("c"), second.del("a")]);
  await until(() => covers(momentMs));
  const place = ["--data-dir", follower.dataDir, "--state-dir", state];
  const run = (line: string) =>
    runProgram(
      ["backup", ...line.split(" "), "--time", new Date(momentMs).toISOString(), ...place],
      {
        STRONGROOM_USER_PASSWORD: "secret",
      },
    );
  expect((await run("get a")).output).toContain('"old a"');
  for (const line of ["get a", "restore-keys a --to b"])
    expect((await run(`${line} --user ann`)).output).toContain("DATA_FORBIDDEN");
  await second.acl("SETUSER", "ann", "%W~a");
  expect((await run("restore-keys --prefix a --user ann")).output).toContain("restored 0 key(s)");
  expect((await run("restore-keys --prefix a --prefix c")).output).toContain("restored 2 key(s)");
  expect([await first.get("c"), await second.get("a")]).toEqual(["old c", "old a"]);
});
