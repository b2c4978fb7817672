import { expect, test } from "vitest";
import { AssertionError } from "../../../base/assert.ts";
import { FakeServer } from "../testing/fake.ts";
import type { WaitingCommand } from "./reply-queue.ts";
import { WaitState } from "./wait-state.ts";

const command = {} as WaitingCommand;

test("wait state: a waiting command cannot be displaced, and resumes exactly once", () => {
  const wait = new WaitState();
  wait.enter("order", command);
  expect(() => wait.enter("output")).toThrow("from order to output");
  expect(() => wait.enter("disk", { ...command })).toThrow(AssertionError);
  expect(wait.resume()).toBe(command);
  expect(() => wait.resume()).toThrow(AssertionError);
});

test("wait state: only a barrier can confirm a read", () => {
  const wait = new WaitState();
  expect(() => wait.enter("confirmed")).toThrow(AssertionError);
  wait.enter("promise");
  expect(() => wait.enter("confirmed")).toThrow(AssertionError);
});

test.for(["end", "close"] as const)("wait state: nothing revives a connection after %s", (how) => {
  const wait = new WaitState();
  wait.enter("barrier", command);
  wait[how]();
  wait.enter("confirmed");
  wait.enter("disk", command);
  expect([wait.hasEnded, wait.command]).toEqual([true, null]);
  expect(() => wait.resume()).toThrow(AssertionError);
});

test("wait state: an earlier deferred read does not use up the barrier of a later one", () => {
  const client = new FakeServer().connect();
  const { engine } = client.server;
  client.send("set a 1", "get a");
  engine.barrier = true;
  client.send("strlen a");
  expect(engine.barred).toHaveLength(1);
  engine.barred.shift()?.readReady();
  client.settle();
  expect(client.transport.sent()).toBe("+OK\r\n$1\r\n1\r\n:1\r\n");
});
