// Goal: the nodes of a group agree on the latest change, also in the middle of a deployment or of
// an upgrade from 1.0.0-rc.4.
// @module-tag virtual-time
// @module-tag slow
import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { closeAll, inStep, leaderOf, TestCluster } from "../../../cluster/testing/nodes.ts";
import type { TestNode } from "../../../node/testing/harness.ts";
import { systemScheduler } from "../../../platform/process/scheduler.ts";
import { pause, until } from "../../../platform/testing/wait.ts";
import {
  accepted,
  type Configuration,
  configSet,
  digestOf,
  fileOf,
  parameterOf,
  startWith,
} from "./testing/starts.ts";

/** The first one is the leader. */
let nodes: TestNode[];
const policy = "maxmemory-policy";
const threshold = "hash-max-listpack-entries";

beforeEach(async () => {
  const cluster = new TestCluster();
  nodes = [];
  for (const name of ["one", "two", "three"]) nodes.push(await cluster.open(name));
  expect(await leaderOf(nodes)).toBe(nodes[0]);
});
afterEach(() => closeAll(nodes));

/** The value that all nodes report. */
async function everywhere(read: (node: TestNode) => string): Promise<string> {
  await pause(1000);
  await inStep(nodes);
  return [...new Set(nodes.map(read))].join(" or ");
}

/** The version `a` of a configuration has the password a, the user a, and limits that encode a. */
function version(letter: string): Configuration {
  const limit = String(letter.charCodeAt(0));
  const parameters = { maxmemory: limit, [threshold]: limit };
  return { password: letter, users: [`${letter} on >x`], parameters };
}

function versionsOf(node: TestNode): string {
  const names = node.node.engine.users.all.filter(({ name }) => name !== "default");
  const limits = ["maxmemory", threshold].map((name) => Number(parameterOf(node, name)));
  const letters = names.map(({ name }) => name).join("");
  return accepted(node, ..."abcd") + letters + String.fromCharCode(...limits);
}

// `1b` starts the second node with version b. With `+`, it is joining.
test.each([
  ["0a 1a 2a 1b", "b"],
  ["0a 1a 2a 1b 2a 0a", "b"],
  ["0a 1a 2a 1b 1a", "a"],
  ["0a 1a 2a 1b 1c 2b", "c"],
  ["0a 1a 2a 1b 1c 2b 1b", "b"],
  ["0a 1a 2a 0b 1b 2b 2a 1b", "a"],
  ["0a 0b 1a+ 1a", "b"],
  ["0a 1d+ 1d", "a"],
  ["0a 1a+ 1b", "b"],
])("group options: %s leaves version %s on all nodes", async (steps, expected) => {
  for (const [number, letter, sign] of steps.split(" ")) {
    await startWith(nodes[Number(number)], { ...version(letter), isJoining: sign === "+" });
    await inStep(nodes);
  }
  expect(await everywhere(versionsOf)).toBe(expected.repeat(4));
});

test("group options: an edit that waits for the leader gives way to a later command", async () => {
  for (const node of nodes) await startWith(node, version("a"));
  const { cluster } = nodes[1].node;
  const cut = vi.spyOn(cluster!, "changeUsers").mockRejectedValue(new Error("unreachable"));
  await startWith(nodes[1], { ...version("a"), password: "b" });
  await configSet(nodes[0], "requirepass", "c");
  cut.mockRestore();
  expect(await everywhere((node) => accepted(node, ..."abc"))).toBe("c");
});

test("upgrade: the options of a follower do not replace those of an older leader", async () => {
  const leaderParameters = async () => new Map([[policy, "noeviction"]]);
  const parameters = { [policy]: "allkeys-lru", "protected-mode": "no" };
  const recorded = vi.fn();
  await startWith(nodes[1], { parameters }, { leaderParameters, recorded });
  expect(recorded).toHaveBeenCalledOnce();
  expect(await everywhere((node) => parameterOf(node, policy))).toBe("noeviction");
  expect(nodes.map((node) => parameterOf(node, "protected-mode"))).toEqual(["yes", "no", "yes"]);
  await startWith(nodes[0], {});
  expect(await everywhere((node) => parameterOf(node, "protected-mode"))).toBe("yes");
});

test("group options: removing a joining node's overruled option changes nothing", async () => {
  await startWith(nodes[0], { parameters: { maxmemory: "7" } });
  await startWith(nodes[1], { parameters: { maxmemory: "1" }, isJoining: true });
  await startWith(nodes[1], {});
  expect(await everywhere((node) => parameterOf(node, "maxmemory"))).toBe("7");
});

test.each([
  ["is upgraded", "5 512"],
  ["does not return", "7 512"],
])("upgrade: if the former leader %s, the group stores %s", async (how, expected) => {
  const hour = Promise.withResolvers<void>();
  const delay = (ms: number, signal?: AbortSignal) =>
    ms > 60_000 ? hour.promise : systemScheduler.delay(ms, signal);
  const parameters = { "lfu-decay-time": "7", [threshold]: "7" };
  await startWith(nodes[1], { parameters }, { scheduler: { ...systemScheduler, delay } });
  await nodes.pop()?.node.close();
  await nodes[0].node.cluster?.stepAside();
  await until(() => nodes[1].node.cluster?.leads === true);
  await pause(1000);
  if (how === "is upgraded") await startWith(nodes[0], { parameters: { "lfu-decay-time": "5" } });
  else hour.resolve();
  const read = (node: TestNode) => ["lfu-decay-time", threshold].map((n) => parameterOf(node, n));
  expect(await everywhere((node) => read(node).join(" "))).toBe(expected);
});

test("upgrade: a file that is not applied leaves the one that an older node may have", async () => {
  const { users } = nodes[0].node.engine;
  const newest = digestOf(fileOf(["leaver on >x"]));
  const rows = [
    { name: "acl file", from: "", to: newest },
    { name: "acl file three", from: "", to: digestOf("an older file") },
  ];
  await users.update(() => ({ rows }));
  await startWith(nodes[1], { users: ["# edited", "leaver on >x"] });
  expect(await everywhere((node) => accepted(node, "leaver x"))).toBe("");
  expect(users.rows.get("acl file")).toBe(newest);
});

test("downgrade: the rows by which rc.4 recognizes outdated credentials are kept", async () => {
  await startWith(nodes[0], version("a"));
  await startWith(nodes[1], version("a"));
  await startWith(nodes[0], version("b"));
  await configSet(nodes[0], "requirepass", "c");
  await startWith(nodes[2], { ...version("d"), prefer: "stored" });
  await inStep(nodes);
  const { rows } = nodes[0].node.engine.users;
  expect(rows.get("replaced passwords")?.split(" ")).toEqual([..."dba"].map(digestOf));
  const files = ["one", "two", "three"].map((id) => rows.get(`acl file ${id}`));
  expect(files).toEqual([..."bad"].map((name) => digestOf(fileOf([`${name} on >x`]))));
});
