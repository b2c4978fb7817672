// Goal: the Analysis page, the live feeds and the dialogs for erasures and queues work within the
// user's rights, no count hides that it is partial, and no failure looks like a success.
// Method: Chromium drives the pages of one real node, and a client checks the data.
// @module-tag chromium
import { Redis } from "ioredis";
import { afterAll, beforeAll, expect, test } from "vitest";
import { adminUrl, Visitor } from "../support/browser.ts";
import { DataPage } from "../support/data-page.ts";
import { Server } from "../support/server.ts";

const server = new Server();
const sessions = 7000;
let redis: Redis;
let root: DataPage;

const call = (line: string) => redis.call(...(line.split(" ") as [string]));
const toneOf = (text: string | RegExp) =>
  root.page.locator(".toast").filter({ hasText: text }).getAttribute("class");
const rowOf = ({ page }: DataPage, table: string, text: string) =>
  page.getByRole("table", { name: table }).getByRole("row").filter({ hasText: text }).innerText();

beforeAll(async () => {
  const accepted = [
    "no-backup",
    "single-kek",
    "kek-on-same-disk",
    "state-on-data-disk",
    "swap",
    "no-password",
  ];
  server.flags = accepted.flatMap((risk) => ["--accept-risk", risk]);
  await server.start();
  redis = new Redis({ port: server.port, retryStrategy: () => null });
  redis.on("error", () => {});
  await call("ACL SETUSER root on >password ~* &* +@all");
  await call("ACL SETUSER shop on >password ~tenant:1:* &* +@all");
  const batch = redis.pipeline();
  for (let n = 0; n < sessions; n++) batch.set(`session:${n}`, "x", "EX", 7200);
  for (let n = 0; n < 90; n++) batch.hset(`tenant:${n % 3}:user:${n}`, "name", "x".repeat(30 * n));
  await batch.set("video", Buffer.alloc(300_000)).exec();
  root = new DataPage(await Visitor.operator(server.dataDir));
});
afterAll(() => redis.disconnect());

test("overview: an accepted risk is neither a passed check nor a backup", async () => {
  const { visitor, page } = root;
  await visitor.sees("The database is healthy and encrypted, but it has no backup.");
  expect(await page.locator(".answer").last().getAttribute("class")).toBe("answer neutral");
  const check = (text: string) => page.locator(".checklist li").filter({ hasText: text });
  expect(await check("Accepted risk: no backup").getAttribute("class")).toBe("neutral");
  expect(await check("There is a backup").count()).toBe(0);
  await visitor.sees("4 cannot run, because there is no backup. An accepted risk is not checked.");
  expect(await check("restore").count()).toBe(0);
  expect(await check("The audit log is on").getAttribute("class")).toBe("good");
  await call("ACL SETUSER open on nopass");
  await visitor.sees(/Risk: another user without a password Find nopass/);
  await visitor.inspect("checklist");
  await call("ACL DELUSER open");
});

test("encryption: a proof that is not clean is shown as a failure", async () => {
  await server.run("keys", "rotate", "storage", "--data-dir", server.dataDir);
  await call("SAVE");
  await server.run("keys", "rotate", "log", "--data-dir", server.dataDir);
  await root.visitor.go("Encryption");
  await root.visitor.press("Proof of key 2");
  expect(await toneOf("not clean")).toBe("toast bad");
});

test("analysis: continues on other pages, and sums up prefixes, sizes and TTLs", async () => {
  const { visitor, page } = root;
  await visitor.go("Analysis");
  await visitor.logIn("root", "password");
  await visitor.press("Analyze");
  await visitor.go("Overview");
  await visitor.go("Analysis");
  await visitor.sees(/^Keys7,091/);
  expect(await rowOf(root, "Prefixes", "session:")).toMatch(/7,000\s+7,000/);
  expect(await rowOf(root, "Times to live", "Within a day")).toContain("7,000");
  await visitor.inspect("analysis");
  await visitor.press("tenant:");
  expect(await rowOf(root, "Prefixes", "tenant:2:")).toMatch(/\s30\s+0\s/);
  expect(
    await page.getByRole("table", { name: "Biggest keys" }).locator("td").first().innerText(),
  ).toBe("video");
  const held = Promise.withResolvers<void>();
  await page.route("**/RunCommands", (route) => held.promise.then(() => route.continue()));
  await visitor.press("Analyze");
  await visitor.sees("Keys, so far");
  await visitor.press("Stop");
  held.resolve();
  await visitor.sees("The analysis is incomplete");
  await page.unrouteAll({ behavior: "wait" });
});

test("analysis and feeds: a user gets nothing about other keys", async () => {
  const visitor = await Visitor.at(adminUrl(server.dataDir));
  await visitor.logIn("shop", "password");
  await visitor.go("Analysis");
  await visitor.press("Analyze");
  await visitor.sees(/^Keys30database/);
  expect(await visitor.page.locator("main").innerText()).not.toMatch(/session:|video|tenant:[02]/);
  await visitor.go("Activity");
  await visitor.press("Monitor");
  const start = visitor.page.getByRole("button", { name: "Start", disabled: true });
  expect(await start.getAttribute("title")).toContain("read access to all keys");
  await visitor.close();
});

test("activity: shows commands and messages as they happen", async () => {
  const { visitor } = root;
  const feeds = () => redis.client("LIST").then((list) => String(list).match(/flags=[OP]/g) ?? []);
  await visitor.go("Activity");
  await visitor.press("Monitor");
  await visitor.press("Start");
  await expect.poll(feeds).toEqual(["flags=O"]);
  await call("GET <b>seen</b>");
  await visitor.sees('"GET" "<b>seen</b>"');
  await visitor.inspect("monitor");
  await visitor.press("Pub/sub");
  await visitor.press("Subscribe");
  await expect.poll(feeds).toEqual(["flags=P"]);
  await Promise.all(Array.from({ length: 500 }, (_, n) => redis.publish("news", `item ${n}`)));
  await visitor.sees("The table shows 200 of 500 messages.");
  await visitor.press("Stop");
  await expect.poll(feeds).toEqual([]);
});

test("queues: a queue is created with its dead-letter queue", async () => {
  const { visitor } = root;
  await visitor.go("Queues");
  await visitor.press("New queue");
  await root.submit({ Name: "dead.fifo" }, "Create");
  await visitor.press("New queue");
  await visitor.dialog.getByLabel("Name", { exact: true }).fill("not valid");
  await visitor.press("Create");
  await visitor.sees("QUEUE_REFUSED");
  await visitor.dialog.getByLabel("Dead-letter queue").fill("dead.fifo");
  await visitor.inspect("queue-new");
  await root.submit({ Name: "mail.fifo", "Retention in days": "7" }, "Create");
  await visitor.sees("dead.fifo, after 5 receives");
  await visitor.sees("7 days");
});

test("data: a bulk delete counts and deletes the matches that the list does not show", async () => {
  const { visitor } = root;
  await visitor.go("Data");
  await root.search("Prefix or pattern", "session:");
  await visitor.sees(/^So far: [56],\d+ keys$/);
  await visitor.sees(/^at least [56],\d+$/);
  await visitor.press("Delete the matching keys");
  await visitor.sees("Delete 7,000 keys");
  await root.confirm("session:");
  await visitor.sees("Deleted 7,000 keys.");
  expect(await redis.dbsize()).toBe(91);
});

test("data: a change that fails or finds nothing is not reported as done", async () => {
  const { visitor } = root;
  await root.command.fill("HDEL video field");
  await root.command.press("Enter");
  await root.confirm("HDEL", "Run");
  expect(await toneOf("WRONGTYPE")).toBe("toast bad");
  await root.open("video");
  await visitor.press("Set TTL");
  await visitor.dialog.waitFor();
  await call("DEL video");
  await root.refused({ "Time to live in seconds": "60" }, "Save", "The key no longer exists");
});

test("encryption: an operator erases a tenant, and gets its certificate", async () => {
  const { visitor, page } = root;
  await visitor.go("Encryption");
  await visitor.press("Erase keys");
  await visitor.dialog.getByLabel("Prefixes").fill("tenant:1");
  await visitor.sees("also matches longer names");
  await visitor.inspect("erasure-new");
  await visitor.dialog.getByLabel("Prefixes").fill("tenant:1:\ntenant:2:\n");
  await root.confirm("erase", "Erase");
  await page.getByRole("button", { name: /^Certificate of/ }).waitFor();
  expect(await rowOf(root, "Erasures", "erased")).toMatch(/\s60\s/);
  await visitor.sees("Not checked: freed blocks of disks");
  expect(await redis.dbsize()).toBe(30);
});
