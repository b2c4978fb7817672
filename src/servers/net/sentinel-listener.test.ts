// Goal: the sentinel port identifies itself as a sentinel, has its own password, and reveals
// nothing about the data or the clients of the data port.
// Method: both servers on real sockets and an in-memory engine; clients without sockets.
import { afterEach, expect, onTestFinished, test } from "vitest";
import { until } from "../../platform/testing/wait.ts";
import type { ServerOptions } from "../redis/config/options.ts";
import type { RedisServer } from "../redis/server/server.ts";
import { FakeTransport } from "../redis/testing/fake.ts";
import { serveSentinel } from "./sentinel-listener.ts";
import { Rig } from "./testing/rig.ts";

const rig = new Rig();
afterEach(() => rig.end());

async function serveBoth(ofData: ServerOptions, settings: ServerOptions = {}) {
  await rig.serve({ settings: ofData });
  const data = rig.listening.redis;
  data.settings.showSocket("port", "7000");
  const listening = await serveSentinel(data, { port: 0, settings, report: () => {} });
  onTestFinished(() => listening.close());
  return { data, sentinel: listening.redis };
}

function clientOf(server: RedisServer) {
  const transport = new FakeTransport();
  transport.localAddress = "10.0.0.1:26379";
  const connection = server.add(transport);
  transport.connection = connection;
  return async (line: string): Promise<string> => {
    const bytes = Buffer.from(`${line}\r\n`);
    connection.receive(bytes, 0, bytes.length);
    let reply = "";
    await until(() => {
      reply += transport.sent();
      return reply !== "";
    });
    return reply;
  };
}

test("sentinel port: it says what it is, and names the data port", async () => {
  const { sentinel } = await serveBoth({ requirepass: "data" });
  const call = clientOf(sentinel);
  expect(await call("info server")).toContain("redis_mode:sentinel\r\n");
  expect(await call("info")).toContain("master0:name=mymaster,status=ok,address=10.0.0.1:7000,");
  expect(await call("role")).toBe("*2\r\n$8\r\nsentinel\r\n*1\r\n$8\r\nmymaster\r\n");
  expect(await call("sentinel get-master-addr-by-name x")).toMatch(/10\.0\.0\.1\r\n\$4\r\n7000/);
  sentinel.masterNames.announced = { clientAddress: "db.example:80" };
  expect(await call("sentinel get-master-addr-by-name x")).toMatch(/db\.example\r\n\$2\r\n80/);
  expect(await call("hello 3")).toMatch(/^%6\r\n.*mode\r\n\$8\r\nsentinel\r\n\$7\r\nmodules/s);
});

test("sentinel port: it has no other commands, and shares no channels or clients", async () => {
  const { data, sentinel } = await serveBoth({});
  const call = clientOf(sentinel);
  const offered = "auth client command hello info ping psubscribe punsubscribe quit reset role";
  const allowed = [...offered.split(" "), "sentinel", "subscribe", "unsubscribe"];
  for (const { name } of data.table.entries)
    if (!allowed.includes(name)) expect(await call(`${name} k`)).toMatch(/^-ERR unknown command/);
  for (const name of ["list", "kill", "pause"])
    expect(await call(`client ${name} 1`)).toMatch(/^-ERR unknown subcommand/);
  expect(await call("info everything")).not.toMatch(/keyspace|memory|strongroom_/i);
  await call("psubscribe *");
  expect(await clientOf(data)("publish news secret")).toBe(":0\r\n");
});

test("sentinel port: it accepts CLIENT TRACKING, but tracks no keys", async () => {
  const { sentinel } = await serveBoth({});
  const call = clientOf(sentinel);
  await call("hello 3");
  expect(await call("client tracking on bcast")).toBe("+OK\r\n");
  expect([...sentinel.clients.values()].map(({ session }) => session.tracking)).toEqual([null]);
});

test("sentinel port: neither password works on the other port", async () => {
  const { data, sentinel } = await serveBoth({ requirepass: "data" }, { requirepass: "watch" });
  const call = clientOf(sentinel);
  expect(await call("sentinel masters")).toMatch(/^-NOAUTH/);
  expect(await call("auth data")).toMatch(/^-WRONGPASS/);
  expect(await clientOf(data)("auth watch")).toMatch(/^-WRONGPASS/);
  expect(await call("auth watch")).toBe("+OK\r\n");
  expect(await call("sentinel failover mymaster")).toMatch(/cluster support disabled/);
});

test("sentinel port: without a password it allows no failover and no large requests", async () => {
  const { sentinel } = await serveBoth({ requirepass: "data" });
  expect(await clientOf(sentinel)("sentinel failover mymaster")).toMatch(/^-NOPERM/);
  expect(await clientOf(sentinel)("*2\r\n$4\r\nping\r\n$1000000")).toMatch(/Protocol error/);
});

test("sentinel port: no failover without TLS if the data port requires TLS", async () => {
  const { data, sentinel } = await serveBoth({});
  const call = clientOf(sentinel);
  expect(await call("sentinel failover mymaster")).toMatch(/cluster support disabled/);
  data.settings.showSocket("port", "0");
  expect(await call("sentinel failover mymaster")).toMatch(/^-NOPERM/);
});

test("sentinel port: protected mode applies while the database has no password", async () => {
  const { data, sentinel } = await serveBoth({});
  const remote = () => Object.assign(new FakeTransport(), { address: "10.0.0.9:1000" });
  expect(sentinel.connect(remote())).toMatch(/^-DENIED/);
  data.settings.set("requirepass", "data");
  expect(sentinel.connect(remote())).not.toBeTypeOf("string");
});

test("sentinel port: its password works with any user name, and no other does", async () => {
  const { data, sentinel } = await serveBoth({}, { requirepass: "own" });
  await data.users.set("app", ["on", ">data", "+@all"]);
  for (const login of ["auth app own", "hello 2 auth app own"]) {
    const call = clientOf(sentinel);
    expect(await call("auth app data")).toMatch(/^-WRONGPASS/);
    expect(await call(login)).not.toMatch(/^-/);
    expect(await call("role")).toContain("sentinel");
  }
});
