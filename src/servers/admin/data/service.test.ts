// Goal: the data service applies the ACL rules, and shows an operator no data.
// Method: its handlers on a real node in memory. test/console has a real port and a cluster.
// @module-tag virtual-time
// @module-tag slow
import { create, type MessageInitShape, toBinary } from "@bufbuild/protobuf";
import { createContextValues, type HandlerContext } from "@connectrpc/connect";
import { expect, onTestFinished, test } from "vitest";
import type { AuditEvent } from "../../../audit/event.ts";
import { fresh, openTestNode } from "../../../node/testing/harness.ts";
import { MemoryDisk } from "../../../platform/testing/memory-disk.ts";
import { until } from "../../../platform/testing/wait.ts";
import * as proto from "../../../proto/strongroom/admin/v1/data_pb.ts";
import { commands } from "../../../state/commands/table.ts";
import { nodeHost } from "../../net/host.ts";
import { RedisServer } from "../../redis/server/server.ts";
import { FakeTransport } from "../../redis/testing/fake.ts";
import { callerKey } from "../auditing.ts";
import { errorFromWire } from "../errors.ts";
import { principalKey } from "../rights.ts";
import { userOf } from "./actor.ts";
import { type Reply, textOf } from "./replies.ts";
import { dataHandlers } from "./service.ts";

type Methods = typeof proto.DataService.method;
type Asked<N extends keyof Methods> = MessageInitShape<Methods[N]["input"]>;

const operator = { credential: "token", user: null } as const;
const command = (line: string) => ({ words: line.split(" ").map((w) => Buffer.from(w, "latin1")) });
const shown = (reply: Reply): unknown =>
  reply.kind === "array" ? reply.items.map(shown) : reply.kind === "nil" ? null : textOf(reply);

async function open(users: Record<string, string> = {}) {
  const { node } = await openTestNode(new MemoryDisk());
  const host = nodeHost((error) => expect.unreachable(String(error)));
  const redis = new RedisServer({ engine: node.engine, host, commands, settings: {} });
  onTestFinished(() => node.close());
  onTestFinished(() => redis.close());
  for (const [name, rules] of Object.entries({ root: "~* &* +@all", ...users }))
    await redis.users.set(name, ["on", ">secret", ...rules.split(" ")]);
  const audited: AuditEvent[] = [];
  const audit = { note: (event: AuditEvent) => audited.push(event) };
  const handlers = dataHandlers({ redis: () => redis, auditLog: null }, null, audit);
  /** @param user - Null: an operator. */
  const call = async <N extends keyof Methods>(user: string | null, name: N, asked: Asked<N>) => {
    const method = proto.DataService.method[name];
    const who = user === null ? operator : { credential: null, user: redis.users.get(user)! };
    const values = createContextValues().set(principalKey, who);
    const context = {
      method,
      values: values.set(callerKey, user ? { user } : {}),
    } as unknown as HandlerContext;
    try {
      const response = await handlers[name](create(method.input, asked) as never, context);
      return response as MessageInitShape<Methods[N]["output"]>;
    } catch (error) {
      throw errorFromWire(error);
    }
  };
  const run = async (user: string | null, lines: string[], more: Asked<"runCommands"> = {}) => {
    const asked = { ...more, commands: lines.map(command) } as Asked<"runCommands">;
    return ((await call(user, "runCommands", asked)).replies as Reply[]).map(shown);
  };
  return { node, redis, audited, call, run };
}

const coded = (code: string) => expect.objectContaining({ code });
const refused = expect.stringMatching(/^NOPERM/);

test("data: a link to a key ends when an erasure is requested", async () => {
  const { call, node } = await open();
  const { token = "" } = await call("root", "createKeyLink", { key: Buffer.from("tenant:1") });
  const isFound = async () => (await call("root", "openKeyLink", { token })).found;
  expect(await isFound()).toBe(true);
  await node.erasure.erase(fresh(), {
    prefixes: [Buffer.from("tenant:")],
    urgent: false,
    now: false,
  });
  await until(async () => !(await isFound()));
});

test("data: a watch is bounded, and shows only what its owner may still see", async () => {
  const { run, call, redis } = await open({ app: "~app:* &* +@all", spy: "~* +@all" });
  await expect(call("app", "watch", { monitor: true })).rejects.toEqual(coded("DATA_FORBIDDEN"));
  const channel = Buffer.from("*");
  await expect(call("spy", "watch", { channel })).rejects.toEqual(coded("DATA_FORBIDDEN"));
  const messages = { watchId: (await call("app", "watch", { channel })).watchId as string };
  const commands = { watchId: (await call("spy", "watch", { monitor: true })).watchId as string };
  await run("root", ["config set notify-keyspace-events KA", "set secret 1"]);
  await run("root", Array(300).fill("publish news hello"));
  // Messages are sent to their subscribers at the end of the tick.
  await new Promise((resolve) => setImmediate(resolve));
  expect(await call("root", "watch", messages)).toMatchObject({ ended: true, events: [] });
  const { events = [], skipped } = await call("app", "watch", messages);
  const texts = new Set(events.map(({ source, text }) => `${source} ${text}`));
  expect([texts, events.length, skipped]).toEqual([new Set(["news hello"]), 199, 101]);
  await redis.users.set("spy", ["resetkeys"]);
  await expect(call("spy", "watch", commands)).rejects.toEqual(coded("DATA_FORBIDDEN"));
});

test("data: a user learns no name of a key that his rules forbid", async () => {
  const { run, call } = await open({ app: "~app:* ~*! +@all" });
  const long = `${"x".repeat(99)}!secret`;
  await run("root", ["config set slowlog-log-slower-than 0"]);
  await run("root", [`mset app:1 a secret:1 b ${long} c`]);
  for (const more of [{}, { atomic: true }, { stringBytesMax: 100 }]) {
    expect(await run("app", ["scan 0 count 100"], more)).toEqual([["0", ["app:1"]]]);
    expect(await run("app", ["keys *"], more)).toEqual([["app:1"]]);
  }
  const drawn = new Set<unknown>();
  for (let n = 0; n < 60; n++) drawn.add((await run("app", ["randomkey"]))[0]);
  expect(drawn).toEqual(new Set(["app:1", null]));
  // Other replies use up the limit of items, so that only the number of names would remain.
  const guesses = [...Array(3).fill("command docs"), "keys secret:1*", "keys secret:2*"];
  const { replies = [] } = await call("app", "runCommands", { commands: guesses.map(command) });
  expect(replies[3]).toEqual(replies[4]);
  const others = [
    "get secret:1",
    "eval return(redis.call('keys','*')) 0",
    "slowlog get",
    "acl log",
  ];
  expect(await run("app", others)).toEqual(others.map(() => refused));
  expect(await call("app", "getSlowLog", {})).toMatchObject({ hasArguments: false });
  expect(await run("root", ["keys secret*"])).toEqual([["secret:1"]]);
});

test("data: an operator runs no command, and sees no names of keys", async () => {
  const { run, call, redis } = await open({ app: "~secret:* &secret +get (%R~secret2 +ttl)" });
  await run("root", ["config set slowlog-log-slower-than 0"]);
  await run("root", ["set secret secret", "object encoding secret"]);
  const { session } = redis.add(new FakeTransport());
  Object.assign(session, { name: "bull:secret", libName: "lib(secret)" });
  await expect(run(null, ["acl setuser me on nopass"])).rejects.toEqual(coded("DATA_FORBIDDEN"));
  for (const name of ["getSlowLog", "listClients", "listUsers"] as const) {
    const { output } = proto.DataService.method[name];
    const seen = async (user: string | null) =>
      Buffer.from(toBinary(output, create(output, await call(user, name, {})))).toString();
    expect(await seen(null)).not.toContain("secret");
    expect(await seen("root")).toContain("secret");
    expect(await seen("root")).not.toContain(redis.users.get("app")?.passwords[0]);
  }
  const { commands: slow = [] } = await call(null, "getSlowLog", {});
  expect(slow.map(({ name }) => name)).toEqual(expect.arrayContaining(["SET", "OBJECT ENCODING"]));
});

test("data: activity needs the permission for the command that shows the same", async () => {
  const { call, redis } = await open({ app: "~* +@all -@admin" });
  const client = redis.add(new FakeTransport());
  const named = { id: BigInt(client.id), address: client.address };
  for (const name of ["getSlowLog", "listClients", "listUsers", "getAuditLog"] as const)
    await expect(call("app", name, {})).rejects.toEqual(coded("DATA_FORBIDDEN"));
  await expect(call("app", "endClient", named)).rejects.toEqual(coded("DATA_FORBIDDEN"));
  await call(null, "endClient", { ...named, address: "127.0.0.1:9" });
  expect(client.closed).toBe(false);
  await call(null, "endClient", named);
  expect(client.closed).toBe(true);
});

test("data: a user of another group needs the same password here", async () => {
  const { redis } = await open();
  const { passwords } = redis.users.get("root")!;
  const found = (given: readonly string[]) =>
    userOf(redis.users, {
      isOperator: true,
      address: "",
      user: { name: "root", passwords: given },
    });
  expect(found(passwords)?.name).toBe("root");
  expect([found([]), found(["0"]), found([...passwords, "0"])]).toEqual([null, null, null]);
});

test("data: commands that wait or need their connection are refused, each alone", async () => {
  const { run, redis } = await open();
  const lines =
    "blpop l 0,xread block 0 streams s $,subscribe c,monitor,multi,quit,hello 3,select 1"
      .split(",")
      .concat("client reply off", "auth root secret", "wait 1 0", "reset");
  const replies = await run("root", [...lines, "post", "client nothing", "xread streams s 0"]);
  const helpful = lines.map(() => expect.stringMatching(/^ERR .*(redis-cli|database instead)$/));
  const unknown = expect.stringMatching(/^ERR unknown/);
  expect(replies).toEqual([...helpful, unknown, unknown, null]);
  expect(redis.clients.size).toBe(0);
});

test("data: the rules for SELECT hold for the database of a call", async () => {
  const { run } = await open({ app: "~* +@all -select +select|1" });
  expect(await run("app", ["set k 1"], { database: 1 })).toEqual(["OK"]);
  expect(await run("app", ["set k 2"], { database: 2 })).toEqual([refused]);
  for (const database of [0, 2]) expect(await run("root", ["get k"], { database })).toEqual([null]);
});

test("data: changes are audited without arguments, and deletions need a confirmation", async () => {
  const { run, audited } = await open({ app: "~secret* +@all" });
  await run("app", ["set secret1 secret", "set secret2 secret", "set other 1", "get secret1"]);
  for (const line of ["del secret1", "FlushAll", "acl deluser root", "xgroup destroy secret g"])
    await expect(run("app", ["set secret3 1", line])).rejects.toEqual(coded("DATA_UNCONFIRMED"));
  expect(await run("app", ["del secret1 secret3"], { confirmed: true })).toEqual(["1"]);
  expect(audited.map(({ user, code, detail }) => [user, code, detail])).toEqual([
    ["app", undefined, { command: "set", calls: 2, db: 0, group: 0 }],
    ["app", "NOPERM", { command: "set", calls: 1, db: 0, group: 0 }],
    ["app", undefined, { command: "del", calls: 1, db: 0, group: 0 }],
  ]);
  expect(JSON.stringify(audited)).not.toContain("secret");
});

test("data: an edit happens only if the value is still the expected one", async () => {
  const { run } = await open({ plain: "~* +@read +@write" });
  for (const user of ["root", "plain"]) {
    await run(user, ["set k \xff1"]);
    const edit = (old: string) => {
      const expected = { command: command("get k"), reply: Buffer.from(old, "latin1") };
      return run(user, ["set k 2", "incr k"], { atomic: true, expect: expected });
    };
    await expect(edit("\xfe1")).rejects.toEqual(coded("DATA_CHANGED"));
    expect(await edit("\xff1")).toEqual(["OK", "3"]);
  }
  const expected = { command: command("get k"), reply: Buffer.from("3") };
  const rivals = [1, 2].map(() => run("root", ["incr k"], { atomic: true, expect: expected }));
  const results = await Promise.allSettled(rivals);
  expect(results.map(({ status }) => status).sort()).toEqual(["fulfilled", "rejected"]);
  for (const line of ["getdel k", "randomkey"]) {
    const hidden = { atomic: true, expect: { command: command(line) } };
    await expect(run("root", [], hidden)).rejects.toEqual(coded("ADMIN_REQUEST_INVALID"));
  }
});

test("data: an expectation covers the whole of a reply that was cut", async () => {
  const { run, call } = await open();
  const long = "x".repeat(2 ** 20 + 1);
  await run("root", [`rpush k ${long}a other`]);
  const read = command("lrange k 0 -1");
  const asked = { commands: [read], stringBytesMax: 8 };
  const [whole] = (await call("root", "runCommands", asked)).replies as Reply[];
  const seen = { kind: "array", length: 2, items: [whole.items[0], {}] };
  const expected = { command: command("type k"), reply: Buffer.from("list") };
  const more = { atomic: true, expect: expected, alsoExpect: [{ command: read, seen }] };
  for (const text of ["one", "two"])
    expect(await run("root", [`lset k 1 ${text}`], more)).toEqual(["OK"]);
  for (const line of [`lset k 0 ${long}b`, "set k string", "rename k gone"]) {
    await run("root", [line]);
    await expect(run("root", ["rpush k 1"], more)).rejects.toEqual(coded("DATA_CHANGED"));
  }
});

test("data: a filtered list of keys is complete or an error, also with long names", async () => {
  const { run, call } = await open({ app: "~app:* +@all" });
  const lengths = async (line: string) => {
    const asked = { commands: [command(line)], stringBytesMax: 10 };
    const [reply] = (await call("app", "runCommands", asked)).replies as Reply[];
    return reply.kind === "error" ? textOf(reply) : reply.items.map(({ length }) => length).sort();
  };
  const name = (start: string, bytes: number) => start.padEnd(bytes, "x");
  for (const start of ["app:1", "app:2", "app:3"]) await run("root", [`set ${name(start, 8e5)} 1`]);
  for (const start of ["app:big", "big"]) await run("root", [`set ${name(start, 2e6)} 1`]);
  expect(await lengths("keys app:[123]*")).toMatch(/^ERR the reply is too long/);
  expect(await lengths("keys app:[12]*")).toEqual([8e5, 8e5]);
  expect([await lengths("keys app:big*"), await lengths("keys big*")]).toEqual([[2e6], []]);
});

test("data: a forbidden deletion is denied instead of asking for a confirmation", async () => {
  const { run } = await open({ app: "~app:* +@all -flushall" });
  for (const line of ["del other", "flushall"]) expect(await run("app", [line])).toEqual([refused]);
  await expect(run("app", ["del app:1"])).rejects.toEqual(coded("DATA_UNCONFIRMED"));
});

test("data: a script that imitates a redirection runs once", async () => {
  const { run } = await open();
  await run("root", ["eval redis.call('incr','n')return{err='MOVED\\0321'} 0"]);
  expect(await run("root", ["get n"])).toEqual(["1"]);
});

test("data: after a lost connection a read is repeated, but never a write", async () => {
  const { run, redis, audited } = await open();
  const resume = redis.pause.hold("all");
  const write = run("root", ["incr n"]).catch((error) => error);
  const read = run("root", ["get n"]);
  await until(() => redis.pause.waitingCount === 2);
  for (const client of [...redis.clients.values()]) client.kill();
  resume();
  expect([await write, await read]).toEqual([coded("DATA_OUTCOME_UNKNOWN"), [null]]);
  expect(audited).toEqual([coded("DATA_OUTCOME_UNKNOWN")]);
});
