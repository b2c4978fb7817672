// Goal: clients stay connected when the node replaces its data, and learn that it has changed.
import { expect, test } from "vitest";
import { FakeEngine, FakeServer } from "../testing/fake.ts";
import { replaceEngine } from "./engine-change.ts";

test("engine: a new one serves the present clients, users and settings", () => {
  const server = new FakeServer();
  const client = server.connect();
  client.call("hello 3", "config set notify-keyspace-events KA", "client tracking on");
  client.call("set a 1", "get a");
  const next = new FakeEngine();
  let classes = "";
  next.keyEvents.select = (chosen) => {
    classes = chosen;
  };
  replaceEngine(server.redis, next);
  server.host.settle();
  expect(client.transport.sent()).toBe(">2\r\n$10\r\ninvalidate\r\n_\r\n");
  expect(classes).not.toBe("");
  expect(server.redis.engine).toBe(next);
  expect(client.connection.closed).toBe(false);
});
