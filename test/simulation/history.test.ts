// Goal: the simulation's check of histories refuses each kind of wrong history.
import { expect, test } from "vitest";
import { checkList, type Operation } from "./history.ts";

const strict = { mayBeLost: () => false, isOrdered: true };

function push(token: string, beganMs: number, length: number, fate = "done"): Operation {
  return { kind: "push", token, beganMs, endedMs: beganMs + 5, length, fate: fate as "done" };
}

const read = (token: string, beganMs: number): Operation => {
  return { ...push(token, beganMs, 0), kind: "read" };
};

test("history: operations that overlap take effect in any order, and open writes or not", () => {
  const operations = [push("a", 0, 2), push("b", 3, 1), read("", 4), read("b", 4), read("a", 10)];
  operations.push(push("c", 0, 0, "open"), push("d", 0, 0, "open"), read("c", 20));
  expect(() => checkList(operations, ["b", "a", "c"], strict)).not.toThrow();
});

test.each([
  ["acknowledged write lost", [push("a", 0, 1)], ""],
  ["read write lost", [push("a", 0, 0, "open"), read("a", 10)], ""],
  ["write applied twice", [push("a", 0, 1)], "aa"],
  ["refused write applied", [push("a", 0, 0, "refused")], "a"],
  ["wrong reply", [push("a", 0, 2)], "a"],
  ["forged data", [read("x", 0)], ""],
  ["not linearizable", [push("a", 0, 2), push("b", 10, 1)], "ba"],
  ["not linearizable", [push("a", 0, 1), read("", 10)], "a"],
  ["not linearizable", [read("a", 0), push("a", 10, 1)], "a"],
  ["not linearizable", [push("a", 0, 0, "open"), read("a", 10), read("", 20)], "a"],
])("history: %s (%#)", (kind, operations, list) => {
  expect(() => checkList(operations, [...list], strict)).toThrow(kind);
});
