// Goal: Data, Queues and Activity show and change the right bytes, and only for the right user.
// Method: Chromium drives the pages of one real node, and a client checks the data.
// @module-tag chromium
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { Redis } from "ioredis";
import { afterAll, beforeAll, expect, test } from "vitest";
import { sized } from "../../src/platform/testing/sized.ts";
import { adminUrl, Visitor } from "../support/browser.ts";
import { DataPage } from "../support/data-page.ts";
import { sqsAt } from "../support/queues.ts";
import { freePort, Server, stateDir } from "../support/server.ts";

const server = new Server();
const markup = '<img src=x onerror="window.hacked=1"><script>window.hacked=1</script>';
const order = '{"id":12345678901234567890,"state":"paid","items":[{"sku":"A-17","price":19.90}]}';
const members = sized(2000, 2_000_000);
const binary = (text: string): Buffer => Buffer.from(text, "latin1");
const allBytes = Buffer.from(Array.from({ length: 256 }, (_, n) => n));
let redis: Redis;
let root: DataPage;
let sqs: ReturnType<typeof sqsAt>;

async function fill(): Promise<void> {
  const batch = redis.pipeline();
  batch.acl("SETUSER", "root", "on", ">root-password", "~*", "&*", "+@all");
  batch.acl(
    "SETUSER",
    "shop",
    "on",
    ">shop-password",
    "~order:*",
    "~sqs:orders",
    "+@read",
    "+@write",
  );
  for (let n = 1; n <= 130; n++) batch.set(`session:${n}`, "x", "EX", 3600 + 60 * n);
  for (const n of [1001, 1002, 1003]) batch.set(`order:${n}`, order, "EX", 86_400);
  batch.hset("user:7", { name: "Ada Lovelace", city: "Zürich", token: "t-1", about: markup });
  batch.call("HEXPIRE", "user:7", "7200", "FIELDS", "1", "token");
  batch.rpush("jobs:mail", "same", "same", "other", "same").sadd("tags", "red", "green");
  for (const n of [1, 2, 3]) batch.xadd("events", `179000000000${n}-0`, "kind", "login", "user", n);
  batch.xgroup("CREATE", "events", "billing", "0");
  batch.xreadgroup("GROUP", "billing", "worker-1", "COUNT", 2, "STREAMS", "events", ">");
  batch.set(binary("raw:\xff\0\r\n"), allBytes).set(markup, markup).set("__proto__", "a\r\nb");
  await batch.setrange("video", 3 * 2 ** 20, "end").exec();
  for (let at = 0; at < members; at += 1000)
    await redis.zadd(
      "scores",
      ...Array.from({ length: 1000 }, (_, n) => [at + n, `p${at + n}`]).flat(),
    );
}

/** Two messages become dead letters. Of the others, one is in flight. */
async function fillQueues(): Promise<void> {
  const deadLetterTargetArn = "arn:aws:sqs:us-east-1:000000000000:orders-dead";
  const RedrivePolicy = JSON.stringify({ deadLetterTargetArn, maxReceiveCount: 1 });
  const QueueUrl = "orders";
  await sqs.createQueue({ QueueName: "orders-dead", tags: { team: markup } });
  await sqs.createQueue({ QueueName: "orders", Attributes: { RedrivePolicy } });
  await sqs.createQueue({ QueueName: "mail.fifo", Attributes: { FifoQueue: "true" } });
  for (const MessageBody of [markup, order]) await sqs.sendMessage({ QueueUrl, MessageBody });
  for (const _ of [1, 2])
    await sqs.receiveMessage({ QueueUrl, MaxNumberOfMessages: 10, VisibilityTimeout: 0 });
  for (const n of [1, 2, 3]) await sqs.sendMessage({ QueueUrl, MessageBody: `{"order":${n}}` });
  await sqs.receiveMessage({ QueueUrl, VisibilityTimeout: 3600 });
}

beforeAll(async () => {
  const sqsPort = await freePort();
  server.flags = ["--sqs-port", String(sqsPort)];
  sqs = sqsAt(sqsPort);
  await server.start();
  redis = new Redis({
    port: server.port,
    connectionName: "order:worker",
    retryStrategy: () => null,
  });
  redis.on("error", () => {});
  await Promise.all([fill(), fillQueues()]);
  root = new DataPage(await Visitor.operator(server.dataDir));
});
afterAll(() => redis.disconnect());

test("queues: an operator alone sees counts, but no message", async () => {
  const { visitor, page } = root;
  await visitor.go("Queues");
  await visitor.sees(/^Dead letters2$/);
  await visitor.press("orders-dead");
  await visitor.sees("Operators cannot see key names or values.");
  expect(await page.content()).not.toContain("paid");
  const peeked = await root.call("AdminService/PeekMessages", { queue: "orders" });
  expect(peeked).toContain("QUEUE_FORBIDDEN");
  expect(await root.call("DataService/RunCommands", {})).toContain("ADMIN_NOT_PERMITTED");
});

test("activity: an operator alone sees no data, and can end a client", async () => {
  const { visitor, page } = root;
  await redis.config("SET", "slowlog-log-slower-than", "0");
  await redis.hset("user:7", "plan", "gold");
  await redis.config("SET", "slowlog-log-slower-than", "10000");
  const victim = await server.client();
  const id = String(await victim.call("CLIENT", "ID"));
  await visitor.go("Activity");
  await visitor.press(`Disconnect client ${id}`);
  await root.confirm(id, "Disconnect client");
  await expect(victim.call("PING")).rejects.toThrow();
  const views = { Clients: "ioredis", "Slow log": "HSET", "Audit log": "EndClient", Users: "~?" };
  for (const [view, text] of Object.entries(views)) {
    await visitor.press(view);
    await visitor.sees(text);
    expect(await page.content()).not.toMatch(/order:|user:7|gold/);
    await visitor.inspect(`activity-${view}`);
  }
  await visitor.press("Log in to edit");
  await visitor.logIn("root", "root-password");
  await visitor.sees("~order:*");
  await visitor.press("Switch user");
  await visitor.sees("ioredis");
  await visitor.go("Data");
  await visitor.sees("Operators cannot see key names or values.");
  await visitor.logIn("root", "root-password");
});

test("data: hostile names and values stay text, and edits keep all other bytes", async () => {
  const { visitor, page } = root;
  await root.choose(markup);
  await expect.poll(() => root.value.inputValue()).toBe(markup);
  await root.choose("__proto__");
  await root.save("a\\r\\nb", "a\\r\\nb\\\\é");
  expect(await redis.get("__proto__")).toBe("a\r\nb\\é");
  await root.choose("raw:");
  await root.choose("\\xff\\x00\\r\\n");
  await expect.poll(() => root.value.inputValue()).toMatch(/^00 01 02/);
  await visitor.press("Escaped");
  const shown = await root.value.inputValue();
  await root.save(shown, `${shown}\\xfe`);
  await visitor.press("Rename");
  await root.submit({ Name: "raw:\\xfe" }, "Rename");
  expect(await redis.getBuffer(binary("raw:\xfe"))).toEqual(Buffer.from([...allBytes, 0xfe]));
  expect(await page.evaluate("window.hacked")).toBeUndefined();
});

test("data: an edit keeps digits and the TTL, and never overwrites another one", async () => {
  const { visitor } = root;
  await root.choose("order:");
  await root.choose("1001");
  await expect.poll(() => root.value.inputValue()).toContain('\n  "id": 12345678901234567890,');
  await visitor.inspect("data-string");
  const shown = await root.value.inputValue();
  await root.save(shown, shown.replace("paid", "sent"));
  expect(await redis.get("order:1001")).toBe(order.replace("paid", "sent"));
  expect(await redis.ttl("order:1001")).toBeGreaterThan(80_000);
  await root.choose("1002");
  await expect.poll(() => root.value.inputValue()).toContain("paid");
  await redis.set("order:1002", "newer");
  await root.value.fill("{}");
  await visitor.press("Save");
  await visitor.sees("another client has changed the data");
  expect(await redis.get("order:1002")).toBe("newer");
});

test("data: the elements of each type can be changed", async () => {
  const { visitor } = root;
  await root.open("user:7");
  await visitor.press("Open token");
  await visitor.dialog.waitFor();
  await visitor.inspect("data-field");
  await root.submit({ Value: "t-2" }, "Save");
  expect(await redis.hget("user:7", "token")).toBe("t-2");
  expect(await redis.call("HTTL", "user:7", "FIELDS", "1", "token")).not.toEqual([-1]);
  await root.open("jobs:mail");
  await visitor.press("Delete 3");
  await root.confirm("3");
  expect(await redis.lrange("jobs:mail", 0, -1)).toEqual(["same", "same", "other"]);
  await root.open("tags");
  await visitor.press("Open red");
  await root.submit({ Member: "blue" }, "Save");
  expect((await redis.smembers("tags")).sort()).toEqual(["blue", "green"]);
  await root.open("events");
  await visitor.press("Add entry");
  await root.submit({ "Fields and values": 'note "two words"' }, "Add");
  await visitor.sees("note: two words");
  await visitor.inspect("data-stream");
  for (const name of ["Groups", "Open billing", "Pending entries", "Acknowledge 1790000000001-0"])
    await visitor.press(name);
  await root.submit({}, "Acknowledge");
  expect(await redis.xpending("events", "billing")).toContain(1);
});

test("data: a JSON document is a tree whose values can be changed one by one", async () => {
  const { visitor, page } = root;
  const numbers = Array.from({ length: 60 }, (_, n) => n);
  const stored = () => redis.call("JSON.GET", "doc");
  const text = `{"id":12345678901234567890,"a\\"b":${JSON.stringify(markup)},"list":[${numbers}]}`;
  await redis.call("JSON.SET", "doc", "$", text);
  await root.open("doc");
  await visitor.sees("12345678901234567890");
  await visitor.press("list");
  await visitor.press("Next");
  await visitor.press("Delete 59");
  await root.confirm("59");
  await visitor.press("Add to list");
  await root.submit({ "Value as JSON": '{"new": 1.0}' }, "Add");
  await visitor.press("59");
  await visitor.sees(/^1\.0$/);
  await visitor.inspect("data-json");
  await visitor.press('Edit a"b');
  await root.submit({ "Value as JSON": "null" }, "Save");
  await visitor.press("Add to $");
  await root.submit({ Name: "x.y", "Value as JSON": "true" }, "Add");
  const list = `${numbers.slice(0, -1)},{"new":1.0}`;
  expect(await stored()).toBe(
    `{"id":12345678901234567890,"a\\"b":null,"list":[${list}],"x.y":true}`,
  );
  await visitor.press("Edit id");
  await visitor.dialog.waitFor();
  await redis.call("JSON.SET", "doc", "$", '{"id":2}');
  await visitor.press("Save", visitor.dialog);
  await visitor.sees("another client has changed the data", visitor.dialog);
  await page.keyboard.press("Escape");
  expect([await stored(), await page.evaluate("window.hacked")]).toEqual(['{"id":2}', undefined]);
});

test("data: a Bloom filter shows its size, its error rate and how full it is", async () => {
  await redis.call("BF.INSERT", "seen", "CAPACITY", 8, "ERROR", 0.002, "ITEMS", "a", "b");
  await root.open("seen");
  for (const text of ["25 % full", "2 of 8 items", /^0\.002$/, "112 B"])
    await root.visitor.sees(text);
  await root.visitor.inspect("data-bloom");
});

test("data: a time series has a chart of a chosen period, its labels and its rules", async () => {
  const { visitor, page } = root;
  await redis.call("TS.CREATE", "heat", "LABELS", "room", "hall");
  await redis.call("TS.CREATE", "hourly");
  await redis.call("TS.CREATERULE", "heat", "hourly", "AGGREGATION", "twa", 3_600_000);
  const sampleOf = (n: number) => ["heat", 1_700_001_000_000 + n * 60_000, (n % 50) - 20];
  await redis.call("TS.MADD", ...Array.from({ length: 2880 }, (_, n) => sampleOf(n)).flat());
  await root.open("heat");
  for (const text of ["2,880 samples", "avg per 15 min", /^2 at 2023/, /^hall$/, /^twa$/])
    await visitor.sees(text);
  await visitor.inspect("data-series");
  await page.getByLabel("Aggregation").selectOption("Maximum");
  await page.getByLabel("Period").selectOption("Newest hour");
  for (const text of ["max per 15 s", /^9 at 2023/]) await visitor.sees(text);
  await page.getByRole("table", { name: "Rules" }).getByRole("button").click();
  await visitor.sees("48 samples");
});

test("data: large keys come in pages", async () => {
  const { visitor, page } = root;
  await root.open("scores");
  await visitor.press("Next");
  await visitor.sees("p99");
  await page.getByLabel("Order").selectOption("Highest first");
  await visitor.press(`Open p${members - 1}`);
  await root.submit({ Score: "-inf" }, "Save");
  expect(await redis.zrange("scores", 0, "0")).toEqual([`p${members - 1}`]);
  expect(await page.getByRole("row").count()).toBe(51);
  await root.open("video");
  await root.search("Go to byte", String(3 * 2 ** 20));
  await root.save("end", "END");
  expect(await redis.getrange("video", -4, -1)).toBe("\0END");
});

test("data: a double click saves once", async () => {
  const { page } = root;
  await expect.poll(() => root.value.inputValue()).toBe("END");
  await root.value.fill("fin");
  const { promise, resolve } = Promise.withResolvers<void>();
  let saves = 0;
  await page.route("**/RunCommands", async (route) => {
    if (route.request().postData()?.includes("SETRANGE")) saves++;
    await promise;
    await route.continue();
  });
  await page.getByRole("button", { name: "Save" }).dblclick();
  resolve();
  await page.getByRole("button", { name: "Save", disabled: true }).waitFor();
  await page.unrouteAll({ behavior: "wait" });
  expect(saves).toBe(1);
});

test("data: the keyboard reaches each key, and a deletion needs the typed name", async () => {
  const { visitor, page } = root;
  await root.search("Prefix or pattern", "session:");
  await visitor.sees("Found: 130 keys");
  await page.getByRole("button", { name: "Refresh keys" }).focus();
  for (const key of ["Tab", "End", "Enter"]) await page.keyboard.press(key);
  await visitor.sees(/^130$/, page.locator(".entry.key"));
  await visitor.press("Pattern");
  await root.search("Prefix or pattern", "session:1?");
  await visitor.sees("Found: 10 keys");
  await visitor.press("Delete the matching keys");
  await root.confirm("session:1?");
  expect(await redis.keys("session:*")).toHaveLength(120);
  await page.getByLabel("Database").selectOption("Database 3");
  await visitor.sees("No keys found.");
  await visitor.press("New key");
  await visitor.dialog.getByLabel("Type").selectOption("Hash");
  await root.submit(
    { Name: "cart", Field: "f", Value: "v", "Time to live in seconds": "900" },
    "Create",
  );
  expect(await root.run("hgetall cart")).toBe('1) "f"\n2) "v"');
  await visitor.press("Delete key");
  await root.confirm("cart");
  expect(await root.run("dbsize")).toBe("(integer) 0");
});

test("data: the command line gives hints, and asks before it deletes", async () => {
  const { visitor, page } = root;
  await root.command.fill("hgeta");
  await page.keyboard.press("Tab");
  await visitor.sees("HGETALL key");
  expect(await root.run('set "secret name" "\\xff"')).toBe("OK");
  expect(await root.run("blpop list 0")).toContain("may block");
  await root.command.fill("flushdb");
  await page.keyboard.press("Enter");
  await root.confirm("FLUSHDB", "Run");
  expect(await root.run("dbsize")).toBe("(integer) 0");
  await page.keyboard.press("ArrowUp");
  expect(await root.command.inputValue()).toBe("dbsize");
  await visitor.inspect("data-commands");
  const audit = () => readFileSync(join(stateDir, "audit.jsonl"), "utf8");
  await expect.poll(audit).toMatch(/"RunCommands".*"user":"root".*"command":"flushdb"/);
  expect(audit()).not.toMatch(/secret name|order:|user:7/);
  const stored = "localStorage.length + sessionStorage.length + location.hash";
  expect(await page.evaluate(stored)).toBe("0#/data");
});

test("audit: a key shows who has touched it, and the activity shows denials", async () => {
  const { visitor } = root;
  await redis.acl("SETUSER", "audit:*", "~audited:*");
  await redis.set("audited:1", "x");
  const shop = await server.client();
  await shop.call("AUTH", "shop", "shop-password");
  expect(String(await shop.send("GETDEL", "audited:1"))).toContain("NOPERM");
  await visitor.go("Activity");
  await visitor.press("Denials");
  await visitor.sees("getdel");
  await visitor.inspect("activity-denials");
  await visitor.go("Data");
  await root.open("audited:1");
  await visitor.press("Access");
  for (const text of ["set (write)", "getdel (write)", "denied", "What this answer could not see"])
    await visitor.sees(text, visitor.dialog);
  await visitor.inspect("data-access");
  await visitor.press("Close");
  await redis.acl("DELUSER", "audit:*");
});

test("activity: a user with the permission creates, edits and deletes users", async () => {
  const { visitor } = root;
  await visitor.go("Activity");
  for (const name of ["Users", "New user"]) await visitor.press(name);
  await root.submit({ Name: "bot", "New password": "pw", Rules: "~a:* +get (~b +set)" }, "Save");
  await visitor.press("Edit bot");
  await visitor.inspect("activity-user");
  await root.submit({ Rules: "~c:* +ttl +del" }, "Save");
  await visitor.sees("+del");
  await visitor.press("Edit bot");
  await redis.acl("SETUSER", "bot", "-@all", "+ttl");
  await visitor.dialog.getByLabel("New password").fill("new");
  await visitor.press("Save");
  await visitor.sees("DATA_CHANGED");
  await visitor.press("Cancel");
  await visitor.page.getByText("+del").waitFor({ state: "detached" });
  const rules = /^user bot on sanitize-payload #\w+ ~c:\* resetchannels -@all \+ttl$/;
  expect(await redis.acl("LIST")).toContainEqual(expect.stringMatching(rules));
  await visitor.press("Delete bot");
  await root.confirm("bot");
  expect(await redis.acl("USERS")).not.toContain("bot");
  await visitor.press("Edit root");
  await visitor.dialog.getByLabel("Rules").fill("~* &* +@all -lolwut");
  await root.confirm("root", "Save");
});

test("queues: a user looks at dead letters, redrives them, sends and purges", async () => {
  const { visitor, page } = root;
  await visitor.go("Queues");
  await visitor.press("orders-dead");
  await visitor.sees(markup, page.getByRole("table", { name: "Messages" }));
  await visitor.inspect("queues");
  await page.getByRole("row", { name: "paid" }).getByRole("button").click();
  await visitor.sees("Came from", visitor.dialog);
  await visitor.inspect("queues-message");
  await page.keyboard.press("Escape");
  await visitor.press("Redrive");
  await root.submit({}, "Redrive");
  await visitor.sees("2 of 2");
  await visitor.sees("The queue is empty.");
  for (const name of ["mail.fifo", "Send a message"]) await visitor.press(name);
  await root.submit({ Body: "héllo", "Message group": "g" }, "Send");
  const { Messages } = await sqs.receiveMessage({ QueueUrl: "mail.fifo" });
  expect(Messages).toMatchObject([{ Body: "héllo" }]);
  await visitor.press("Purge");
  await root.confirm("mail.fifo", "Purge");
  await visitor.sees("Deleted 1 message.");
  expect(await page.evaluate("window.hacked")).toBeUndefined();
});

test("data: a restricted user gets only his keys, and learns when the node is gone", async () => {
  const shop = new DataPage(await Visitor.at(adminUrl(server.dataDir)));
  const { visitor } = shop;
  await visitor.logIn("shop", "shop-password");
  await visitor.go("Activity");
  await visitor.sees("DATA_FORBIDDEN");
  await visitor.go("Queues");
  await visitor.press("orders");
  await visitor.sees("in flight", shop.page.getByRole("table", { name: "Messages" }));
  expect(await shop.page.content()).not.toContain("mail.fifo");
  const forbidden = {
    PurgeQueue: "orders",
    PeekMessages: "mail.fifo",
    RedriveQueue: "orders-dead",
  };
  for (const [method, queue] of Object.entries({ ...forbidden, SendMessage: "orders-dead" }))
    expect(await shop.call(`AdminService/${method}`, { queue })).toContain("QUEUE_FORBIDDEN");
  await visitor.go("Data");
  await visitor.sees("Found: 3 keys");
  expect(await shop.run("keys *s*")).toBe("(empty array)");
  expect(await shop.run("hgetall user:7")).toContain("NOPERM");
  await server.kill();
  await shop.choose("1003");
  await visitor.sees("The node is not responding.");
  for (const title of ["Queues", "Activity"]) {
    await visitor.go(title);
    await visitor.sees("The node is not responding.");
  }
  expect([...visitor.faults, ...root.visitor.faults]).toEqual([]);
});
