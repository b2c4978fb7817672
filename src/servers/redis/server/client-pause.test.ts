// Goal: CLIENT PAUSE ends on time, also after CLIENT UNPAUSE, and keys do not expire meanwhile.
import { expect, test } from "vitest";
import { FakeServer } from "../testing/fake.ts";

test("pause: a pause after CLIENT UNPAUSE has its own length", () => {
  const server = new FakeServer();
  const one = server.connect();
  const other = server.connect();
  one.call("client pause 100000 write", "client unpause", "client pause 100 write");
  expect(other.call("set a 1")).toBe("");
  server.host.advance(102);
  other.settle();
  expect(other.transport.sent()).toBe("+OK\r\n");
  expect(server.redis.checksAll).toBe(false);
});

test("pause: a second pause can only be longer and hold more than the first", () => {
  const server = new FakeServer();
  const one = server.connect();
  const other = server.connect();
  one.call("client pause 1000 write", "client pause 10 write");
  server.host.advance(500);
  expect(other.call("get a", "set a 1")).toBe("$-1\r\n");
  server.host.advance(600);
  other.settle();
  expect(other.transport.sent()).toBe("+OK\r\n");
});

test("pause: keys do not expire during a pause, whatever DEBUG says", () => {
  const server = new FakeServer();
  const client = server.connect();
  const expires = () => !server.engine.observers.pauseExpiry;
  client.call("client pause 100 write");
  expect(expires()).toBe(false);
  client.call("debug set-active-expire 1");
  expect(expires()).toBe(false);
  server.host.advance(102);
  expect(expires()).toBe(true);
  client.call("debug set-active-expire 0", "client pause 100 write", "client unpause");
  expect(expires()).toBe(false);
});

test("pause: INFO and CLIENT LIST show the clients that wait", () => {
  const server = new FakeServer();
  const one = server.connect();
  const other = server.connect();
  one.call("client pause 100 write");
  other.call("set a 1");
  expect(one.call("info clients")).toContain("blocked_clients:1\r\n");
  expect(one.call("client list id 2")).toMatch(/ flags=b .* argv-mem=[1-9]/);
  other.connection.kill();
  expect(one.call("info clients")).toContain("blocked_clients:0\r\n");
});
