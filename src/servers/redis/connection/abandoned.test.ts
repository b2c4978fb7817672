// Goal: a client never waits for ever, and gets no wrong reply, if its node cannot tell in time
// whether a write was executed, or whether its data is up to date.
import { expect, test } from "vitest";
import { FakeServer } from "../testing/fake.ts";

test("abandoned: a write with an unknown outcome closes its client without a reply", () => {
  const client = new FakeServer().connect();
  client.send("set a 1", "get a");
  const { engine } = client.server;
  engine.pending[0]?.client.abandon?.();
  expect(client.transport.destroyed).toBe(true);
  engine.apply();
  expect(client.transport.sent()).toBe("");
});

test("abandoned: a read that cannot be confirmed closes its client without a reply", () => {
  const client = new FakeServer().connect();
  const { engine } = client.server;
  engine.barrier = true;
  client.send("get a");
  engine.barred[0]?.abandon?.();
  expect(client.transport.destroyed).toBe(true);
  expect(client.transport.sent()).toBe("");
});

test("abandoned: a confirmation is valid for one command only", () => {
  const server = new FakeServer();
  const client = server.connect();
  server.engine.barrier = true;
  client.send("get a");
  server.connect().call("config set requirepass p");
  server.engine.barred[0]?.readReady();
  // The command does not read after all, because it is refused now.
  server.redis.settings.set("requirepass", "secret");
  client.connection.session.authenticated = false;
  client.connection.refresh();
  client.settle();
  expect(client.transport.sent()).toMatch(/^-NOAUTH/);
  client.connection.session.authenticated = true;
  client.connection.refresh();
  client.send("get a");
  client.settle();
  expect(client.transport.sent()).toBe("");
  expect(server.engine.barred).toHaveLength(2);
});

test("abandoned: a leader checks its term again for commands that arrive later", () => {
  const client = new FakeServer().connect();
  const { engine } = client.server;
  expect(client.call("get a", "get b")).toBe("$-1\r\n$-1\r\n");
  engine.barrier = true;
  expect(client.call("readonly", "get a", "readwrite", "get a")).toBe("+OK\r\n$-1\r\n+OK\r\n");
  expect(engine.barred).toHaveLength(1);
});
