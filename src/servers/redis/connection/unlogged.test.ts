// Goal: a write that would change nothing, such as a PFCOUNT of an unchanged key, replies at once
// and is not part of the log. It still sees all earlier writes of its client.
import { expect, test } from "vitest";
import { FakeServer } from "../testing/fake.ts";

test("connection: PFCOUNT is a write only if it changes the value", () => {
  const server = new FakeServer();
  const client = server.connect();
  const { pending } = server.engine;
  expect(client.call("PFADD h a b")).toBe(":1\r\n");
  client.send("PFCOUNT h");
  expect([pending.length, client.transport.sent()]).toEqual([1, ""]);
  client.settle();
  expect(client.transport.sent()).toBe(":2\r\n");
  client.send("PFCOUNT h", "PFCOUNT h none", "PFCOUNT none");
  expect([pending.length, client.transport.sent()]).toEqual([0, ":2\r\n:2\r\n:0\r\n"]);
});

test("connection: PFCOUNT after a pending write of its client sees that write", () => {
  const server = new FakeServer();
  const client = server.connect();
  expect(client.call("PFADD h a", "PFCOUNT h")).toBe(":1\r\n:1\r\n");
  client.send("PFADD h b", "PFCOUNT h", "PFCOUNT h none", "GET none");
  expect(client.transport.sent()).toBe("");
  client.settle();
  expect(client.transport.sent()).toBe(":1\r\n:2\r\n:2\r\n$-1\r\n");
});

test("connection: a PFCOUNT that fails is not part of the log", () => {
  const server = new FakeServer();
  const client = server.connect();
  client.call("SET s x");
  client.send("PFCOUNT s");
  expect(client.transport.sent()).toContain("-WRONGTYPE");
});
