// Goal: DEBUG supports what test suites of Redis 7.0.15 use, and is refused where it is not
// allowed.
// Method: digests and texts recorded from redis-server.
import { expect, test } from "vitest";
import { FakeServer } from "./testing/fake.ts";

const refused =
  "-ERR DEBUG command not allowed. If the enable-debug-command option is set to " +
  '"local", you can run it from a local connection, otherwise you need to set this option ' +
  "in the configuration file, and then restart the server.\r\n";

test("debug: `enable-debug-command no` refuses every subcommand, also in transactions", () => {
  const client = new FakeServer({ "enable-debug-command": "no" }).connect();
  for (const line of ["debug sleep 0", "debug error x", "DEBUG help", "debug foo"])
    expect(client.call(line), line).toBe(refused);
  expect(client.call("multi", "debug sleep 0", "exec")).toBe(
    `+OK\r\n${refused}-EXECABORT Transaction discarded because of previous errors.\r\n`,
  );
});

test("debug: `enable-debug-command local` refuses clients of other machines", () => {
  const client = new FakeServer({ "protected-mode": "no" }).connect();
  client.transport.address = "10.0.0.1:7";
  expect(client.call("debug sleep 0")).toBe(refused);
  client.transport.address = "127.0.0.1:7";
  expect(client.call("debug sleep 0")).toBe("+OK\r\n");
});

test("debug: digests equal those of Redis for the same data", () => {
  const client = new FakeServer().connect();
  expect(client.call("debug digest")).toBe(`+${"0".repeat(40)}\r\n`);
  expect(client.call("set k v", "debug digest", "debug digest-value k nokey")).toBe(
    "+OK\r\n+264ccf65edec66bccfa7cc659414ccca432057d2\r\n" +
      `*2\r\n+d79ee9fe5d5ad902d7f6620efc3b07b75ddd742f\r\n+${"0".repeat(40)}\r\n`,
  );
  client.call("select 3", "set other 1");
  expect(client.call("debug digest")).not.toContain("264ccf65");
});

test("debug: digests of every type equal those of Redis", () => {
  const client = new FakeServer().connect();
  client.call("rpush l a 1 b", "sadd s x y 5", "zadd z 1.5 a -inf b 0.1 c 3 d", "hset h f v g 2");
  client.call("xadd x 5-1 f v g 1", "expire h 1000");
  expect(client.call("debug digest")).toBe("+fc493321b1c887cd33dd6fe693a6169076e0f1ad\r\n");
  expect(client.call("debug digest-value l s z h x").split("\r\n+").slice(1).join()).toBe(
    "d5f44352f6226abea9252dad248ef5de0d964396,9ab0175c08c7ea91e0aa7ce3701a4de6bb59341a," +
      "6152a6fa2b7a2d7a2f422d7dc54c7b1438dab3c3,7b421f128557669e75aff6fcfd5bb05341c668c9," +
      "968207adb9e96c1087a63a5e1791b4911a44eae1\r\n",
  );
});

test("debug: a digest covers all keys over several pages", () => {
  const one = new FakeServer().connect();
  const other = new FakeServer().connect();
  const keys = Array.from({ length: 250 }, (_, n) => `set key${n} ${n}`);
  one.call(...keys);
  other.call(...keys.reverse());
  expect(one.call("debug digest")).toBe(other.call("debug digest"));
  other.call("set key200 x");
  expect(one.call("debug digest")).not.toBe(other.call("debug digest"));
});

test("debug: POPULATE writes only missing keys and replies once", async () => {
  const server = new FakeServer();
  const client = server.connect();
  client.call("set bar:1 kept");
  client.send("debug populate 700 bar 9");
  expect(server.engine.pending.length).toBeGreaterThan(100);
  expect(server.engine.pending.length).toBeLessThan(700);
  while (client.transport.sent() === "") {
    client.settle();
    await Promise.resolve();
  }
  expect(client.call("dbsize", "get bar:1", "get bar:0", "get bar:699")).toBe(
    ":700\r\n$4\r\nkept\r\n$9\r\nvalue:0\0\0\r\n$9\r\nvalue:699\r\n",
  );
});

test("debug: POPULATE writes fewer keys at a time when they are long", () => {
  const server = new FakeServer();
  server.connect().send(`debug populate 700 ${"p".repeat(60_000)}`);
  expect(server.engine.pending.length).toBeGreaterThan(1);
  expect(server.engine.pending.length).toBeLessThan(20);
});

test("debug: POPULATE stops when its connection closes", async () => {
  const server = new FakeServer();
  const client = server.connect();
  client.send("debug populate 100000");
  client.connection.gone();
  client.settle();
  await Promise.resolve();
  client.settle();
  expect(server.connect().call("dbsize")).toMatch(/^:\d{1,4}\r\n$/);
});

test("debug: commands with an asynchronous reply are refused in a transaction", () => {
  const client = new FakeServer().connect();
  const no = "-ERR Command not allowed inside a transaction\r\n";
  expect(client.call("multi", "debug populate 1", "debug reload", "debug sleep 0")).toBe(
    `+OK\r\n${no}${no}+QUEUED\r\n`,
  );
});

test("debug: SLOWLOG shows the subcommand, too", () => {
  const client = new FakeServer().connect();
  client.call("config set slowlog-log-slower-than 0", "debug set-active-expire 1");
  expect(client.call("slowlog get 1")).toContain(
    "*3\r\n$5\r\ndebug\r\n$17\r\nset-active-expire\r\n$1\r\n1\r\n",
  );
});
