// Goal: calls take effect in the order in which they were made, even if they are not awaited.
// @module-tag virtual-time
// @module-tag slow
import { expect, test } from "vitest";
import { noAudit } from "../audit/event.ts";
import { thisBuild } from "../base/feature-level.ts";
import { Strongroom } from "../index.ts";
import { openTestNode } from "../node/testing/harness.ts";
import { MemoryDisk } from "../platform/testing/memory-disk.ts";
import { LibraryClient } from "./client.ts";

async function opened(build = thisBuild) {
  const { node } = await openTestNode(new MemoryDisk(), {}, { build });
  const client = new LibraryClient(node, noAudit, { who: "test", from: "library" });
  const db = new Strongroom(node, client, null);
  const run = (lines: string) =>
    Promise.all(lines.split(";").map((line) => db.execute(...(line.split(" ") as [string]))));
  return { db, run };
}

test.each([
  ["RPUSH q a;LLEN q;LPUSH q first;BLPOP q 1", ["q", "first"]],
  ["BLPOP q 0;BLPOP q 0;LLEN q;RPUSH q a b c;BLPOP q 0;LLEN q", 0],
  ["XADD s 1-1 f v;XLEN s;DEL s;XREAD BLOCK 1 STREAMS s 0", null],
])("order: %s", async (lines, last) => {
  const { db, run } = await opened();
  expect((await run(lines)).at(-1)).toEqual(last);
  await db.close();
});

test("order: a read follows a blocking command that finds an element", async () => {
  const { db, run } = await opened();
  await run("RPUSH q a");
  expect(await run("BLPOP q 0;LLEN q")).toEqual([["q", "a"], 0]);
  await db.close();
});

test("order: a change of a user applies to the next call", async () => {
  const { db } = await opened();
  const get = () => db.as("ann").execute("GET", "k");
  const calls = [db.setUser("ann", "on", "~*", "+get"), get(), db.deleteUser("ann"), get()];
  const outcomes = (await Promise.allSettled(calls)).map(({ status }) => status);
  expect(outcomes).toEqual(["fulfilled", "fulfilled", "fulfilled", "rejected"]);
  await db.close();
});

test("users: a missing or disabled user has no permission, and cannot become another", async () => {
  const { db } = await opened();
  for (const name of [undefined, null, 7]) expect(() => db.as(name as never)).toThrow(TypeError);
  await db.setUser("ann", "on", "~*", "&*", "+@all");
  const ann = db.as("ann");
  expect(() => ann.as("default")).toThrow(TypeError);
  const calls = () => [
    ann.execute("GET", "k"),
    ann.transaction([["SET", "k", "v"]]),
    ann.watch("k"),
    ann.publish("c", "m"),
  ];
  await Promise.all(calls());
  const subscription = await ann.subscribe("c", () => {});
  await db.setUser("ann", "off");
  await Promise.all(calls().map((call) => expect(call).rejects.toThrow("this user is disabled")));
  expect((await subscription.closed)?.code).toBe("NOPERM");
  await db.close();
});

test("order: close follows the earlier calls", async () => {
  const { db, run } = await opened();
  const [replies] = await Promise.all([run("SET k 1;GET k;INCR k"), db.close()]);
  expect(replies).toEqual(["OK", "1", 2]);
});

test("order: many transactions that only read can wait for one write", async () => {
  const { db, run } = await opened();
  const before = process.threadCpuUsage();
  const written = run("SET k v");
  const reads = Array.from({ length: 20_000 }, () => db.transaction([["GET", "k"]]));
  await written;
  expect(new Set((await Promise.all(reads)).flat())).toEqual(new Set(["v"]));
  expect(process.threadCpuUsage(before).user / 1000).toBeLessThan(5000);
  await db.close();
});

test.each([["off"], ["-blpop"], ["resetkeys"], [null]])(
  "users: a blocked call gets no element after its permission is revoked (%s)",
  async (rule) => {
    const { db } = await opened();
    for (const name of ["ann", "bob"]) await db.setUser(name, "on", "~*", "+@all");
    const calls = Promise.allSettled(["ann", "bob"].map((n) => db.as(n).execute("BLPOP", "q", 0)));
    await db.setUser("bob", "-get");
    await (rule === null ? db.deleteUser("ann") : db.setUser("ann", rule));
    await db.execute("RPUSH", "q", "a", "b");
    expect(await calls).toMatchObject([{ status: "rejected" }, { value: ["q", "a"] }]);
    await db.close();
  },
);

test("erase: a string that ends in a digit is refused", async () => {
  const { db, run } = await opened();
  await run("SET user:4:name a;SET user:42:name b");
  await expect(db.erase("cart:4:", "user:4")).rejects.toThrow("ERASE_REFUSED");
  expect(await db.execute("DBSIZE")).toBe(2);
  await db.close();
});

test("a wrong argument gets an error that names the right one, and no password", async () => {
  const { db } = await opened();
  await expect(db.erase(42 as never)).rejects.toThrow("argument 1 of erase must be a string");
  await expect(db.rotate("data" as never)).rejects.toThrow('"storage" or "log"');
  await expect(db.setUser("u", "on >secret ~*")).rejects.toThrow("modifier '(redacted)'");
  await expect(db.setUser("u", "on +get")).rejects.toThrow("modifier 'on +get'");
  await db.close();
});

test("erase: a separator or a Buffer is accepted", async () => {
  const { db, run } = await opened();
  await run("SET user:4:name a;SET user:42:name b;SET v12 c");
  expect(await db.erase("user:4:", Buffer.from("v1"))).toMatchObject({ keys: 2 });
  await db.close();
});

test("upgrade: an application can raise the feature level, in the order of its calls", async () => {
  const { db, run } = await opened({ ...thisBuild, initialLevel: 1 });
  await expect(run("BF.ADD filter a")).rejects.toMatchObject({ code: "FEATURE_LEVEL_TOO_LOW" });
  const results = await Promise.all([db.upgrade(), run("BF.ADD filter a"), db.upgrade()]);
  expect(results).toEqual([thisBuild.levelMax, [true], thisBuild.levelMax]);
  await db.close();
  await expect(db.upgrade()).rejects.toMatchObject({ code: "NODE_STOPPING" });
});

test("arguments: a surplus or mistyped one is refused, except from Array.map", async () => {
  const { db } = await opened();
  const loose = db as unknown as Record<string, (...args: unknown[]) => Promise<unknown>>;
  for (const name of ["a", "b"]) await db.setUser(name, "on");
  await expect(loose.deleteUser("a", "b")).rejects.toThrow("deleteUser takes 1 argument");
  await expect(loose.transaction([["SET", "k", 1]], [["DEL", "k"]])).rejects.toThrow("takes 1");
  await expect(loose.transaction(["SET", "k", 1])).rejects.toThrow("an array of commands");
  await expect(loose.backup("/elsewhere")).rejects.toThrow("takes no arguments");
  await expect(loose.whoTouched("k", "30d")).rejects.toThrow("an object with options");
  await expect(loose.whoTouched("k", { sinse: "30d" })).rejects.toThrow("no option sinse");
  expect(await db.execute("EXISTS", "k")).toBe(0);
  expect(await Promise.all(["a", "b"].map(db.deleteUser, db))).toEqual([true, true]);
});

test.for(["t:*", " t:", "t:\r", "\ufefft:", "--now", '"t:"'])(
  "erase: %j is refused",
  async (text) => {
    const { db } = await opened();
    await expect(db.erase("fine:", text)).rejects.toThrow(/ERASE_REFUSED.*prefix 2 /);
  },
);

test.each([
  [true, "rejected"],
  [false, "fulfilled"],
])("import: while one is unfinished (exclusive: %s), a read is %s", async (isExclusive, status) => {
  const { db, run } = await opened();
  const record = JSON.stringify({ owner: "o", position: 0, phase: "loading", isExclusive });
  await run(`SET strongroom:import ${record}`);
  const [read] = await Promise.allSettled([run("GET k")]);
  expect(read).toMatchObject({ status });
  if (read.status === "rejected") expect(read.reason.message).toMatch(/^LOADING/);
  expect(await run("DBSIZE")).toEqual([1]);
  await db.close();
});
