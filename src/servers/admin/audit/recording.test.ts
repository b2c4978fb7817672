// Goal: no way to a selected key escapes the audit log, and nothing else enters it.
// Method: a real node in memory, whose log is searched as `audit who` does.
// @module-tag virtual-time
// @module-tag slow
import { createHash } from "node:crypto";
import { expect, onTestFinished, test, vi } from "vitest";
import { allowanceMax, exactRowsMax, tagsMax } from "../../../audit/access/rows.ts";
import { hangMs } from "../../../audit/file.ts";
import { fileBytesMax, oldFilesMax } from "../../../audit/volume.ts";
import { eventsOf, replicaOf } from "../../../backup/write/testing/rig.ts";
import { pause, until } from "../../../platform/testing/wait.ts";
import { loadUsers } from "../../../stored-settings/startup/load.ts";
import type { TableEntry } from "../../redis/context.ts";
import { TestQueues, urlOf } from "../../sqs/testing/harness.ts";
import { slowLog } from "../data/activity.ts";
import { AuditedMachine, brief, kindsOf, path } from "./testing/machine.ts";

const key = "customer:ada";

async function audited(pattern = "customer:*"): Promise<AuditedMachine> {
  const machine = await new AuditedMachine().start();
  await machine.addRule(pattern);
  return machine;
}

/** The commands that show no key name and no value, by their first or their full names. */
const withoutAccess = new Set(
  `auth echo hello ping quit reset select discard exec multi unwatch publish spublish pubsub
  ssubscribe unsubscribe punsubscribe sunsubscribe asking readonly readwrite client cluster acl
  config module ft.config shutdown command info latency lolwut memory slowlog time bgrewriteaof
  bgsave lastsave save failover replicaof slaveof role sentinel replconf wait waitaof dbsize
  script function pfselftest ft._list ft.info ft.aliasadd ft.aliasupdate ft.aliasdel
  ft.aliaslist ft.explain ft.explaincli`.split(/\s+/),
);
const exceptions = [
  "client|tracking",
  "cluster|getkeysinslot",
  "acl|log",
  "memory|usage",
  "slowlog|get",
];
/** These are recorded even without a rule, in lines of their own. */
const alwaysRecorded = ["debug", "monitor", "psync", "sync"];

function mustBeRecorded({ name, subcommands, spec, access }: TableEntry): boolean {
  if (spec?.audited !== undefined && !access.hasKeys) return false;
  if (subcommands !== null || name.endsWith("|help") || alwaysRecorded.includes(name)) return false;
  return exceptions.includes(name) || !withoutAccess.has(name.split("|")[0]);
}

/** Valid arguments, where a row of ones would not name a key. */
const examples: Readonly<Record<string, string>> = {
  xread: "STREAMS 1 0",
  xreadgroup: "GROUP 1 1 STREAMS 1 0",
  migrate: "127.0.0.1 1 absent 0 1",
  "client|tracking": "off",
};

function exampleOf({ name, arity }: TableEntry): string[] {
  const words = name.split("|");
  // A script needs a key, although its arity allows none.
  const count = Math.abs(arity) - words.length + (/^(eval|fcall)/.test(name) ? 1 : 0);
  return [...words, ...(examples[name]?.split(" ") ?? Array(count).fill("1"))];
}

const ways: Readonly<Record<string, (words: string[]) => string[][]>> = {
  pipeline: (words) => [words, words, words],
  transaction: (words) => [["MULTI"], words, ["EXEC"]],
  script: (words) => [["EVAL", "return redis.pcall(unpack(ARGV))", "0", ...words]],
};

test.each(Object.keys(ways))(
  "audit: every command is counted as in commandstats: %s",
  async (way) => {
    const machine = await audited("*");
    const entries = machine.redis.table.all.filter(mustBeRecorded);
    for (const entry of entries) await machine.run("ada", ways[way](exampleOf(entry)));
    await machine.who("");
    const counts = new Map<string, number>();
    for (const { event, what, detail, count } of machine.lines) {
      const row = `${what} ${detail?.access}`;
      if (event === "access") counts.set(row, (counts.get(row) ?? 0) + count);
    }
    const recorded = ({ name }: TableEntry): number =>
      Math.max(
        ...["read", "write", "declared", "any"].map((kind) => counts.get(`${name} ${kind}`) ?? 0),
      );
    // The script itself declares no key.
    const compared = entries.filter(({ name }) => way !== "script" || name !== "eval");
    const differing = compared.filter((entry) => recorded(entry) !== entry.stats.calls);
    expect(differing.map((one) => [one.name, one.stats.calls, recorded(one)])).toEqual([]);
    const uncalled = entries.filter(({ stats }) => stats.calls === 0).map(({ name }) => name);
    if (way === "pipeline") expect(uncalled).toEqual([]);
    expect(entries.length - uncalled.length).toBeGreaterThan(200);
  },
);

test("audit: an answer names those who touched the key, and nobody else", async () => {
  const machine = await audited();
  await machine.run("writer", [`SET ${key} card`, "SET public 1"]);
  await machine.run("copier", [`COPY ${key} public REPLACE`]);
  await machine.run("scripter", [["EVAL", "return redis.call('GET', ARGV[1])", "0", key], "RESET"]);
  await machine.run(
    "outsider",
    [`GET ${key}`, `EVAL_RO return(redis.call('GET','${key}')) 0`],
    "~a +@all",
  );
  await machine.run("bystander", ["GET customer:bob", "GET public", "DBSIZE"]);
  await machine.run("scanner", ["SCAN 0", "SORT public BY nosort GET customer:*", "SORT public"]);
  const answer = await machine.who(key);
  expect(brief(answer.accesses)).toEqual([
    "copier read copy ok",
    "outsider read get denied",
    "scripter read get ok",
    "writer write set ok",
  ]);
  expect(brief(answer.possible)).toEqual(["scanner any scan ok", "scanner any sort ok"]);
  expect(answer.isComplete).toBe(true);
  expect((await machine.who("public")).accesses).toEqual([]);
});

test.each(["GET public", "SET public 1"])(
  "audit: a login inside a transaction does not hide whose permissions were used: %s",
  async (other) => {
    const machine = await new AuditedMachine().start();
    await machine.addRule("customer:*", { users: "support*" });
    await machine.run("probe", ["PING"], "+ping");
    const script = ["EVAL_RO", "return redis.call('STRLEN', ARGV[1])", "0", key];
    const flush = other.startsWith("SET") ? ["FLUSHDB"] : [];
    const queued = ["AUTH probe secret", other, `GET ${key}`, script, ...flush, "SLOWLOG GET"];
    await machine.run("support", ["MULTI", ...queued, "EXEC", `DEL ${key}`]);
    const answer = await machine.who(key);
    expect(brief(answer.accesses)).toEqual([
      "probe write del denied",
      "support read get ok",
      "support read strlen ok",
    ]);
    expect(brief(answer.possible)).toEqual(flush.map(() => "support any flushdb ok"));
    const denial = machine.lines.find(({ what }) => what === "slowlog|get");
    expect(denial).toMatchObject({ user: "probe", code: "NOPERM" });
  },
);

test("audit: a script is recorded even if its client has gone before it runs", async () => {
  const machine = await audited();
  const connection = await machine.connect("ada");
  const sent = connection.send([["EVAL", "redis.call('COPY', ARGV[1], 'public')", "0", key]]);
  connection.end();
  await sent.catch(() => {});
  await machine.run("other", ["SET other 1"]);
  expect(brief((await machine.who(key)).accesses)).toEqual(["ada read copy ok"]);
});

test("audit: a rule can select users and changes, and reaches open connections", async () => {
  const machine = await new AuditedMachine().start();
  const connections = [await machine.connect("support-1"), await machine.connect("app")];
  await machine.addRule("customer:*", { users: "support-*" });
  await machine.addRule("customer:*", { reads: false });
  for (const connection of connections)
    await connection.send([
      ["GET", key],
      ["SET", key, "1"],
    ]);
  const answer = await machine.who(key);
  const expected = ["app write set ok", "support-1 read get ok", "support-1 write set ok"];
  expect(brief(answer.accesses)).toEqual(expected);
  expect(answer.limits.at(-1)?.text).toMatch(
    /recorded only access by the users support-\*, changes by all users/,
  );
});

test("audit: without a rule, no access is recorded, but every denial is", async () => {
  const machine = await new AuditedMachine().start();
  await machine.run("ada", [`SET ${key} 1`, "SCAN 0", "ACL LOG RESET"]);
  const denied = ["GET b", "KEYS *", "SORT a BY x*", "EVAL return(redis.call('DEL','b')) 0"];
  await machine.run(
    "eve",
    [...denied, "EVAL return(redis.call('SORT','a','GET','x*')) 0"],
    "~a +@all -keys",
  );
  const blocked = (await machine.connect("eve")).send([["BLPOP", "a", "0"]]);
  await pause(100);
  await machine.redis.users.set("eve", ["-blpop"]);
  await blocked;
  await machine.stop();
  const { lines } = machine;
  expect(lines.filter(({ event, what }) => event === "access" || what === "audit-rules")).toEqual(
    [],
  );
  const denials = lines.filter(({ code, user }) => code === "NOPERM" && user === "eve");
  expect(denials.map(({ what }) => what)).toEqual(["get", "keys", "sort", "del", "sort", "blpop"]);
  expect(lines).toContainEqual(
    expect.objectContaining({ what: "acl|log", detail: { reset: true } }),
  );
});

test("audit: no line has a name, a value, a pattern or a hash that needs no key", async () => {
  const one = await audited("custom*");
  const other = await audited("custom*");
  for (const machine of [one, other]) {
    await machine.run("ada", [`SET ${key} secret-value`]);
    await machine.run("eve", [`GET ${key}`], "+get");
    await machine.who(key);
  }
  const digests = ["md5", "sha1", "sha256"].map((kind) =>
    createHash(kind).update(key).digest("hex"),
  );
  for (const text of ["custom", "secret-value", ...digests.map((digest) => digest.slice(0, 16))])
    expect(one.text).not.toContain(text);
  const tags = one.lines.flatMap(({ keyTags = [], ruleTags = [] }) => [...keyTags, ...ruleTags]);
  expect(new Set(tags).size).toBe(2);
  for (const tag of tags) expect(other.text).not.toContain(tag);
});

test("audit: a user cannot hide behind many kinds of commands", async () => {
  const machine = await audited();
  for (let n = 0; n < 2 * exactRowsMax + 10; n++)
    await machine.run("noise", ["GET customer:x"], undefined, `10.1.${n >> 8}.${n & 255}`);
  await machine.run("eve", [`GET ${key}`]);
  expect(brief((await machine.who(key)).accesses)).toEqual(["eve read several ok"]);
});

const manyKeys = (from: number) => [
  "MGET",
  ...Array.from({ length: tagsMax }, (_, n) => `customer:${from + n}`),
];

test("audit: a hanging volume stops no client, hides no user, and lets the node stop", async () => {
  const machine = await audited();
  machine.hang = Promise.withResolvers();
  for (let n = 0; n < 30; n++) await machine.run("noise", [manyKeys(n * tagsMax)]);
  await machine.run("eve", [`GET ${key}`]);
  await pause(hangMs - 1000);
  expect(machine.log.measures.problem).toBeNull();
  await pause(hangMs);
  expect(machine.log.measures.problem).toBe("hanging");
  expect((await machine.who(key)).limits).toMatchObject([{ kind: "not-searched" }]);
  await expect(machine.log.page("")).rejects.toMatchObject({ code: "AUDIT_LOG_UNREADABLE" });
  machine.hang.resolve();
  await pause(1000);
  expect(machine.log.measures.problem).toBeNull();
  const answer = await machine.who(key);
  expect([brief(answer.possible), answer.isComplete]).toEqual([
    ["eve read get ok", "noise read mget ok"],
    true,
  ]);
  machine.hang = Promise.withResolvers();
  await machine.stop();
});

test("audit: accesses do not fill a volume, and neither do other events", async () => {
  const machine = Object.assign(new AuditedMachine(), { keepMs: 86_400_000 });
  const { disk } = machine;
  const young = `${(await audited()).text}`;
  for (let n = 1; n <= oldFilesMax + 1; n++) disk.replaceFile(`${path}.${n}`, Buffer.from(young));
  await (await machine.start()).addRule("customer:*");
  disk.capacityBytes = fileBytesMax - 1;
  for (let n = 0; n < 30; n++) {
    await machine.run("noise", [manyKeys(n * tagsMax)]);
    await pause(100);
  }
  await pause(20_000);
  expect([machine.log.measures.problem, machine.log.measures.lost]).toEqual(["almost-full", 0]);
  expect(disk.freeBytes("/")).toBeGreaterThan(0);
  await machine.run("eve", [`GET ${key}`]);
  expect(brief((await machine.who(key)).accesses)).toContain("eve read get ok");
  for (let n = 0; n < 400; n++) {
    machine.log.note({ event: "admin", what: `${n}${"x".repeat(10_000)}` });
    await pause(100);
  }
  expect(machine.log.measures.problem).toBe("unwritable");
  expect(disk.freeBytes("/")).toBeGreaterThan(2 ** 20);
  disk.capacityBytes *= 4;
  await until(() => machine.log.measures.problem === null);
});

test("audit: a user without permissions can neither flood the log nor hide a denial", async () => {
  const machine = await audited();
  const before = machine.text.length;
  const many = Array.from({ length: 100 }, (_, n) => `COPY customer:x y DB ${n}`);
  await machine.run("nobody", [manyKeys(0), manyKeys(tagsMax), ...many], "-@all");
  for (let n = 0; n < 4 * allowanceMax.rows; n++)
    await machine.run("nobody", ["GET customer:x"], undefined, `10.2.0.${n}`);
  await machine.run("eve", [`GET ${key}`], "-@all");
  const answer = await machine.who(key);
  expect(brief(answer.accesses)).toEqual(["eve read get denied"]);
  expect(brief(answer.possible)).toContain("nobody read mget denied");
  expect(machine.text.length - before).toBeLessThan(64_000);
});

test("audit: a star selects the user and the key with an empty name", async () => {
  const machine = await audited("*");
  await machine.run("", [["GET", ""]]);
  expect(brief((await machine.who("")).accesses)).toEqual([" read get ok"]);
});

test("audit: whatever keeps receiving data is found long after it began", async () => {
  const machine = await new AuditedMachine().start();
  await (await machine.connect("watcher")).send([["MONITOR"]]);
  await (await machine.connect("listener")).send([["PSUBSCRIBE", "__keyspace*"]]);
  const ended = await machine.connect("ended");
  await ended.send([["MONITOR"]]);
  await machine.addRule("customer:*");
  await pause(2000);
  ended.end();
  await pause(2.5 * 3_600_000);
  const { possible } = await machine.who(key, Date.now() - 1000);
  expect(brief(possible)).toEqual(["listener any psubscribe ok", "watcher any monitor ok"]);
});

test("audit: the console's slow log counts as SLOWLOG GET if it shows arguments", async () => {
  const machine = await audited();
  await machine.connect("ada");
  const user = machine.redis.users.get("ada") ?? null;
  slowLog(machine.redis, { isOperator: true, user: null, address: "10.0.0.1:1" });
  slowLog(machine.redis, { isOperator: false, user, address: "10.0.0.1:1" });
  expect(brief((await machine.who(key)).possible)).toEqual(["ada any slowlog|get ok"]);
});

test("audit: a log within its bound records accesses on an almost full volume", async () => {
  const machine = Object.assign(new AuditedMachine(), { keepMs: 86_400_000 });
  await (await machine.start()).addRule("customer:*");
  machine.disk.replaceFile("/other", Buffer.alloc(30 * 2 ** 20));
  machine.disk.capacityBytes = 34 * 2 ** 20;
  for (let n = 0; n < 3; n++) await machine.run("noise", [manyKeys(n * tagsMax)]);
  await pause(10_000);
  expect(machine.log.measures.problem).toBeNull();
});

test("audit rules: an operator changes only the key patterns of a disabled user", async () => {
  const machine = await audited();
  const { users } = machine.redis;
  const listed = async () =>
    (await machine.call("listAuditRules", {})).patterns?.map(({ keys }) => `${keys}`);
  await machine.addRule("*");
  await machine.addRule("order:*");
  await machine.addRule("*", { reads: false, writes: false });
  await machine.addRule("customer:*", { reads: false });
  expect(machine.warnings).toEqual([1]);
  expect(await listed()).toEqual(["customer:*", "order:*"]);
  expect(String(users.get("audit:*"))).toMatch(/^off .*-@all$/);
  await users.set("audit:reader", ["on", ">secret", "~report:*", "+get"]);
  const refused = { code: "AUDIT_RULE_REFUSED" };
  await expect(machine.addRule("*", { users: "reader" })).rejects.toMatchObject(refused);
  await expect(machine.addRule("a +@all")).rejects.toMatchObject(refused);
  await expect(machine.addRule("a", { users: "x on" })).rejects.toMatchObject(refused);
  expect(await listed()).toEqual(["customer:*", "order:*"]);
  for (const keys of ["customer:*", "order:*"])
    await machine.addRule(keys, { reads: false, writes: false });
  expect(users.get("audit:*")).toBeUndefined();
});

test("audit rules: an ACL file that omits them keeps them, unlike a real user", async () => {
  const machine = await audited();
  const { users } = machine.redis;
  await users.set("audit:reader", ["on", ">secret", "~report:*", "+get"]);
  await loadUsers(users, new Map(), "");
  expect(users.all.map(({ name }) => name)).toEqual(["audit:*", "default"]);
  expect(machine.warnings).toEqual([]);
  expect(kindsOf(await machine.who(key, Date.now()))).toEqual([]);
});

test.each([
  ["ACL DELUSER audit:*", true],
  ["ACL SETUSER audit:* reset", true],
  ["ACL SETUSER audit:* on", true],
  ["ACL SETUSER audit:* reset ~order:*", false],
  ["ACL DELUSER audit:other", false],
])("audit rules: an alarm reports that %s has ended one: %s", async (command, isRaised) => {
  const machine = await audited();
  await machine.run("tool", [command]);
  await machine.addRule("order:*", { reads: false, writes: false }).catch(() => {});
  expect(eventsOf(machine.test).includes("audit-rule-deleted")).toBe(isRaised);
});

const countsOf = ({ lines }: AuditedMachine): number[] =>
  lines.filter(({ event }) => event === "access").map(({ count }) => count);

test("audit: a transaction is recorded once, even if this node never applies it", async () => {
  const machine = await audited();
  const watcher = await machine.connect("watcher");
  await machine.run("eve", ["PING"]);
  await watcher.send([["WATCH", "other"]]);
  await machine.run("ada", ["MULTI", `SET ${key} 1`, "DISCARD", "SET other 1"]);
  await watcher.send([["MULTI"], ["SET", key, "1"], ["EXEC"]]);
  await machine.run("bob", ["WATCH other", "MULTI", `INCR ${key}`, "EXEC"]);
  const { log } = replicaOf(machine.test);
  const append = log.append.bind(log);
  const held = vi.spyOn(log, "append").mockImplementation((...call) => {
    void pause(3000).then(() => append(...call));
  });
  const late = machine.run("eve", ["MULTI", `DEL ${key}`, "EXEC"]);
  await until(() => held.mock.calls.length > 0);
  const { accesses } = await machine.who(key);
  expect(brief(accesses)).toEqual(["bob write incr ok", "eve write del ok"]);
  expect(await machine.test.run("exists", key)).toBe(":1\r\n");
  held.mockRestore();
  await late;
  await machine.who(key);
  expect(countsOf(machine)).toEqual([1, 1]);
});

test("audit: a rule for sqs:NAME records who has used that queue", async () => {
  const machine = await audited("sqs:orders");
  const queues = new TestQueues().serve(machine.test, null, machine.log);
  onTestFinished(() => queues.service.close());
  for (const name of ["orders", "other"]) await queues.create(name);
  await queues.send("other", "text");
  await queues.receive("orders", { WaitTimeSeconds: 2 });
  await machine.redis.users.set("default", ["-sqs|sendmessage"]);
  await queues.ask("SendMessage", { QueueUrl: urlOf("orders"), MessageBody: "text" });
  const { accesses } = await machine.who("sqs:orders");
  expect(brief(accesses)).toEqual([
    "default write sqs|createqueue ok",
    "default write sqs|receivemessage ok",
    "default write sqs|sendmessage denied",
  ]);
  expect(countsOf(machine)).toEqual([1, 1, 1]);
  expect((await machine.who("sqs:other")).accesses).toEqual([]);
});
