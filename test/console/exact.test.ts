// Goal: Data, Analysis and Search change exactly what they show, and say only what happened.
// Method: Chromium drives the pages of one real node, while a client changes the data in between.
// @module-tag chromium
import { Redis } from "ioredis";
import { afterAll, beforeAll, expect, test } from "vitest";
import { adminUrl, Visitor } from "../support/browser.ts";
import { DataPage } from "../support/data-page.ts";
import { Server } from "../support/server.ts";

const server = new Server();
const changed = "another client has changed the data";
let redis: Redis;
let root: DataPage;
/** May write `app:*` without transactions or HPTTL, and only read `fixed:*`. */
let app: DataPage;

const call = (line: string) => redis.call(...(line.split(" ") as [string]));
async function calls(lines: string): Promise<void> {
  for (const line of lines.split("; ")) await call(line);
}

async function visit(user: string): Promise<DataPage> {
  const visitor = await Visitor.at(adminUrl(server.dataDir));
  await visitor.logIn(user, "password");
  await visitor.go("Data");
  return new DataPage(visitor);
}

const cells = ({ page }: DataPage): Promise<string[]> =>
  page.locator(".key tbody td:first-child").allInnerTexts();

beforeAll(async () => {
  await server.start();
  redis = new Redis({ port: server.port, retryStrategy: () => null });
  redis.on("error", () => {});
  await call("ACL SETUSER root on >password ~* &* +@all");
  await call("ACL SETUSER app on >password ~app:* %R~fixed:* +@read +@write +select -hpttl");
  [root, app] = await Promise.all([visit("root"), visit("app")]);
});
afterAll(() => {
  redis.disconnect();
  expect([...root.visitor.faults, ...app.visitor.faults]).toEqual([]);
});

test("cut: long names are all counted and deleted, also for a restricted user", async () => {
  const names = Array.from({ length: 1000 }, (_, n) => `app:cache:${n}:${"x".repeat(3000)}`);
  await redis.mset([...names, "other"].flatMap((name) => [name, "1"]));
  for (const [on, count] of [
    [root, "1,001"],
    [app, "1,000"],
  ] as const) {
    await on.visitor.go("Analysis");
    await on.visitor.press("Analyze");
    await on.visitor.sees(new RegExp(`^Keys${count}database 0$`));
    await on.visitor.go("Data");
  }
  await app.search("Prefix or pattern", "app:cache:");
  await app.visitor.sees(/^Found: 1,000 keys$/);
  await app.visitor.press("Delete the matching keys");
  await app.visitor.sees("Delete 1,000 keys");
  await redis.set("app:cache:new", "1");
  await app.confirm("app:cache:");
  await app.visitor.sees("Deleted 1,000 keys. Kept 1 key that appeared after the count.");
  expect((await redis.keys("*")).sort()).toEqual(["app:cache:new", "other"]);
});

test("cut: a search among long members finds all, and a long name can be read", async () => {
  const name = `long:${"n".repeat(500)}end`;
  await redis.sadd(name, ...Array.from({ length: 150 }, (_, n) => `m${n}:${"x".repeat(19_000)}`));
  await root.search("Prefix or pattern", "long:");
  await root.page.locator(".entry.key").click();
  await root.visitor.press("Show all");
  await root.visitor.sees(name);
  await root.search("Search members", "xx");
  // A member that was cut has no button for its deletion.
  let found = 0;
  for (;;) {
    await root.visitor.settles();
    found += await root.page.getByRole("button", { name: /^Delete m/ }).count();
    if (await root.page.getByRole("button", { name: "Next" }).isDisabled()) break;
    await root.visitor.press("Next");
  }
  expect(found).toBe(150);
});

type Conflict = [name: string, setUp: string, presses: string[], meanwhile: string, form: string];
const group = "XADD $ 1-1 a b; XGROUP CREATE $ g 0; XREADGROUP GROUP g c STREAMS $ >";
/** `$` is the key. The last column is the dialog's verb, and the text or the field to enter. */
const conflicts: Conflict[] = [
  ["json", 'JSON.SET $ . ["a","b","c"]', ["Delete 1"], "JSON.ARRPOP $ . 0", "Delete 1"],
  [
    "nested",
    'JSON.SET $ . [{"n":1,"x":0},{"n":2,"x":0}]',
    ["0", "Delete x"],
    "JSON.ARRPOP $ . 0",
    "Delete x",
  ],
  ["twin", 'JSON.SET $ . ["a","x","b","x","c"]', ["Delete 1"], "JSON.ARRTRIM $ . 2 4", "Delete 1"],
  ["listtwin", "RPUSH $ a x b x c", ["Delete 1"], "LPOP $ 2", "Delete 1"],
  ["last", 'JSON.SET $ . {"a":1,"b":2}', ["Delete a"], "JSON.DEL $ .b", "Delete a"],
  ["persisted", "HSETEX $ EX 9000 FIELDS 1 f 1", ["Open f"], "HPERSIST $ FIELDS 1 f", "Save"],
  ["field", "HSET $ f 1 g 1", ["Delete f"], "HSET $ f 2", "Delete f"],
  ["fieldttl", "HSET $ f 1", ["Open f"], "HEXPIRE $ 9000 FIELDS 1 f", "Save"],
  ["score", "ZADD $ 1 m 1 n", ["Delete m"], "ZADD $ 2 m", "Delete m"],
  [
    "list",
    `RPUSH $ ${"x".repeat(30_000)}a b`,
    ["Delete 0"],
    `LSET $ 0 ${"x".repeat(30_000)}b`,
    "Delete 0",
  ],
  ["key", "HSET $ f 1", ["Delete key"], "HSET $ f 2", "Delete key"],
  ["ttl", "SET $ 1 EX 9000", ["Set TTL"], "EXPIRE $ 99000", "Save"],
  ["setid", group, ["Groups", "Set ID g"], "XGROUP SETID $ g 5-0", "Save"],
  [
    "consumer",
    group,
    ["Groups", "Open g", "Delete c"],
    "XADD $ 2-1 a b; XREADGROUP GROUP g c STREAMS $ >",
    "Delete c",
  ],
  [
    "claimed",
    group,
    ["Groups", "Open g", "Pending entries", "Acknowledge 1-1"],
    "XCLAIM $ g d 0 1-1",
    "Acknowledge",
  ],
  ["entry", "XADD $ 1-1 a b", ["Delete 1-1"], "DEL $; XADD $ 1-1 a c", "Delete 1-1"],
];

test.for(conflicts)("conflict: %s", async ([name, setUp, presses, meanwhile, form]) => {
  const { visitor } = root;
  const key = `c:${name}!`;
  const [verb, word] = form.split(" ");
  const typed = word === "key" ? key : word;
  const fields = word === undefined ? {} : { [`Type “${typed}” to confirm`]: typed };
  const state = async () => [await redis.dumpBuffer(key), await redis.pexpiretime(key)];
  await calls(setUp.replaceAll("$", key));
  await root.open(key);
  for (const button of presses) await visitor.press(button);
  await visitor.dialog.waitFor();
  await calls(meanwhile.replaceAll("$", key));
  const before = await state();
  await root.refused(fields, verb, changed);
  expect(await state()).toEqual(before);
  // The page now shows the new state, so the same action succeeds.
  await visitor.press(presses.at(-1) as string);
  await root.submit(fields, verb);
});

test("conflict: an addition neither overwrites an element nor revives a key", async () => {
  const { visitor } = app;
  await call("ZADD app:scores 5 ann");
  await app.open("app:scores");
  await visitor.press("Add member");
  await app.refused({ Member: "ann", Score: "1" }, "Add", "already has this member");
  await visitor.press("Add member");
  await call("ZADD app:scores 6 bob");
  await app.submit({ Member: "cy", Score: "1" }, "Add");
  expect(await call("ZRANGE app:scores 0 -1")).toEqual(["cy", "ann", "bob"]);
  await visitor.press("Add member");
  await call("DEL app:scores");
  await app.refused({ Member: "dan" }, "Add", "The key no longer exists");
  await visitor.sees("This key does not exist.");
  await visitor.sees("No keys found.");
  await call("SET app:brief 1 EX 9000");
  await app.open("app:brief");
  await visitor.press("Set TTL");
  await visitor.dialog.waitFor();
  await call("DEL app:brief");
  await app.refused({ "Time to live in seconds": "" }, "Save", "The key no longer exists");
});

test("form: New key stores what its fields show after a change of the type", async () => {
  const { visitor } = root;
  await visitor.press("New key");
  await root.value.last().fill("typed");
  for (const type of ["Set", "String"]) await visitor.dialog.getByLabel("Type").selectOption(type);
  expect(await root.value.last().inputValue()).toBe("typed");
  await root.submit({ Name: "note" }, "Create");
  expect(await redis.get("note")).toBe("typed");
});

test("form: an unsaved value outlasts other changes, and a conflict", async () => {
  const { visitor } = root;
  await expect.poll(() => root.value.inputValue()).toBe("typed");
  await root.value.fill("unsaved");
  await visitor.press("Set TTL");
  await root.submit({ "Time to live in seconds": "9000" }, "Save");
  await visitor.sees("expires in");
  await visitor.press("Rename");
  await root.submit({ Name: "memo" }, "Rename");
  await root.page.getByRole("heading", { name: "memo" }).waitFor();
  await root.save("unsaved", "saved");
  expect([await redis.get("memo"), (await redis.ttl("memo")) > 0]).toEqual(["saved", true]);
  await root.value.fill("mine");
  await redis.set("memo", "theirs");
  await visitor.press("Save");
  await visitor.sees("The stored value has changed");
  expect(await root.value.inputValue()).toBe("mine");
  await visitor.inspect("data-conflict");
  await visitor.press("Revert");
  await expect.poll(() => root.value.inputValue()).toBe("theirs");
});

test("form: a field keeps a TTL that its user may not see", async () => {
  await call("HSETEX app:user EX 9000 FIELDS 1 token old");
  await app.open("app:user");
  await app.visitor.press("Open token");
  await app.submit({ Value: "new" }, "Save");
  expect(await redis.hget("app:user", "token")).toBe("new");
  expect(await call("HTTL app:user FIELDS 1 token")).not.toEqual([-1]);
});

test("form: a search is literal by default, and deleted matches are closed", async () => {
  const { visitor } = root;
  const prefixes = ["page:/search?q=", "App\\Models\\User:", "App\\routes\\"];
  const names = [
    "form[1]",
    "form[1]b",
    "form1",
    "page:/searchXq=",
    ...prefixes.map((p) => `${p}1`),
  ];
  await redis.mset(names.flatMap((name) => [name, "shown value"]));
  for (const prefix of prefixes) {
    await root.search("Prefix or pattern", "form");
    await visitor.sees(/^Found: 3 keys$/);
    await root.search("Prefix or pattern", prefix);
    await visitor.sees(/^Found: 1 key$/);
  }
  await root.search("Prefix or pattern", "form[1]");
  await root.choose("form[1]b");
  await expect.poll(() => root.value.inputValue()).toBe("shown value");
  await visitor.press("Delete the matching keys");
  await root.confirm("form[1]");
  await visitor.sees("This key does not exist.");
  expect(await redis.keys("form*")).toEqual(["form1"]);
  await visitor.press("Pattern");
  await visitor.sees(/^Found: 1 key$/);
  await visitor.go("Analysis");
  await root.search("Prefix or pattern", prefixes[0]);
  await visitor.sees(/^Keys1database 0, beginning with/);
  await visitor.press("Pattern");
  await root.search("Prefix or pattern", "page:/search?q=*");
  await visitor.sees(/^Keys2database 0, matching/);
  await visitor.go("Data");
});

test("truth: a search keeps the order, and an emptied last page is left", async () => {
  const { visitor, page } = root;
  const scored = Array.from({ length: 300 }, (_, n) => [n, n % 100 === 0 ? `[x]${n}` : `x${n}`]);
  await redis.zadd("ranks", ...scored.flat());
  await root.open("ranks");
  await page.getByLabel("Order").selectOption("Highest first");
  await root.search("Search members", "[x]");
  await expect.poll(() => cells(root)).toEqual(["[x]200", "[x]100", "[x]0"]);
  await redis.rpush("pages", ...Array.from({ length: 51 }, (_, n) => n));
  await root.open("pages");
  for (const button of ["Next", "Delete 50"]) await visitor.press(button);
  await root.confirm("50");
  await expect.poll(() => cells(root)).toHaveLength(50);
});

test("truth: forbidden buttons are disabled, and forbidden commands get NOPERM", async () => {
  const { visitor, page } = app;
  await calls("HSET fixed:1 f v; SET fixed:2 v");
  await app.open("fixed:1");
  await app.search("Prefix or pattern", "fixed:");
  const names = ["Set TTL", "Rename", "Delete key", "Add field", "Delete f"];
  for (const name of [...names, "Delete the matching keys"])
    await page.getByRole("button", { name, exact: true, disabled: true }).waitFor();
  for (const line of ["del fixed:1", "acl deluser root"])
    expect(await app.run(line)).toContain("NOPERM");
  await app.command.fill("del app:user");
  await app.command.press("Enter");
  await app.confirm("DEL", "Run");
  expect(await redis.exists("fixed:1", "app:user")).toBe(1);
  await call("ACL SETUSER app resetkeys %R~fixed:*");
  await visitor.press("Refresh keys");
  await page.getByRole("button", { name: "New key", disabled: true }).waitFor();
});

test("search: a prefix may end with a star, and a replaced index is not dropped", async () => {
  const { visitor } = root;
  await calls("HSET doc:1 title one; HSET keep:1 title two");
  await visitor.go("Search");
  await visitor.press("New index");
  await root.refused({ Name: "docs", "Key prefixes": "*:1", Field: "title" }, "Create", "patterns");
  await visitor.press("New index");
  await root.submit({ Name: "docs", "Key prefixes": 'doc:*, "a*", b:', Field: "title" }, "Create");
  await visitor.sees('doc:*, "a*", b:*');
  await visitor.sees("1 result");
  await visitor.press("Drop index");
  await visitor.dialog.getByLabel("Documents").selectOption({ index: 1 });
  const replace = [["FT.DROPINDEX docs"], ["FT.CREATE docs PREFIX 1 keep: SCHEMA title TEXT"]];
  await redis.multi(replace.map(([line]) => ["call", ...line.split(" ")])).exec();
  await root.refused({ "Type “docs” to confirm": "docs" }, "Drop", changed);
  await visitor.sees("keep:*");
  expect(await redis.exists("keep:1")).toBe(1);
});
