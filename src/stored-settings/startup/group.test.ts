// Goal: the nodes of a group agree on their settings, also in the middle of a deployment.
// @module-tag virtual-time
// @module-tag slow
import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { closeAll, inStep, leaderOf, TestCluster } from "../../cluster/testing/nodes.ts";
import type { TestNode } from "../../node/testing/harness.ts";
import { pause } from "../../platform/testing/wait.ts";
import { parseFile } from "../../state/acl/file.ts";
import {
  accepted,
  type Configuration,
  configSet,
  digestOf,
  fileOf,
  parameterOf,
  startWith,
} from "../testing/starts.ts";
import { loadUsers } from "./load.ts";

/** The first one is the leader. */
let nodes: TestNode[];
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
  // A threshold is no grant, so a late node brings it back.
  ["0a 1a 2a 1b 1c 2b", "cccb"],
  ["0a 1a 2a 1b 1c 2b 1b", "b"],
  ["0a 1a 2a 0b 1b 2b 2a 1b 0a", "a"],
  ["0a 0b 1a+ 1a", "b"],
  ["0a 1d+ 1d", "a"],
  ["0a 1a+ 1b", "b"],
])("group options: %s leaves version %s on all nodes", async (steps, expected) => {
  for (const [number, letter, sign] of steps.split(" ")) {
    await startWith(nodes[Number(number)], { ...version(letter), isJoining: sign === "+" });
    await inStep(nodes);
  }
  expect(await everywhere(versionsOf)).toBe(expected.padEnd(4, expected));
});

// The steps are as above, and `=c` is CONFIG SET.
test.each([
  ["0a =c 1c+ 1c 1a", "c"],
  ["0a 1a 0b =c 1a 1b", "c"],
  ["0a 0b 1b+ 1a 0a", "a"],
  ["0a 1a 1b 1b 1a", "a"],
])("group options: %s leaves the password %s", async (steps, expected) => {
  for (const [number, password, sign] of steps.split(" ")) {
    if (number === "=") await configSet(nodes[0], "requirepass", password);
    else await startWith(nodes[Number(number)], { password, isJoining: sign === "+" });
    await inStep(nodes);
  }
  expect(await everywhere((node) => accepted(node, ..."abc"))).toBe(expected);
});

// All nodes start with the first line. Only one reads the second, and that one gets the third last.
test.each([
  ["on >x", "on >y", "on >x >y", "app x,app y"],
  ["on >x", "on >y", "on >x +get", "app x"],
  ["on >x", "on nopass", "on >x +get", "app x"],
  ["on >x", "off >x", "on >x +get", "app x"],
  ["off >x", "on >x", "off >x +get", ""],
  ["on >x", "", "on >x", "app x"],
  ["on >x", "", "on >x +get", "app x"],
])("group options: the lines %j, %j and %j leave the logins %j", async (...row) => {
  for (const [version, readers] of ["012", "0", "120"].entries()) {
    const line = row[version] === "" ? [] : [`app ${row[version]}`];
    for (const reader of readers) {
      await startWith(nodes[Number(reader)], { users: [`other on ~${version}`, ...line] });
      await inStep(nodes);
    }
  }
  expect(await everywhere((node) => accepted(node, "app x", "app y"))).toBe(row[3]);
});

test("upgrade: an upgraded node applies the edit that an upgrading one cannot judge", async () => {
  const { users } = nodes[0].node.engine;
  const lines = ["app on >x", "leaver on >x", "deleted on >x"];
  for (const name of ["app", "leaver"]) await users.set(name, ["on", ">x"]);
  await users.update(() => ({
    rows: [{ name: "acl file", from: "", to: digestOf(fileOf(lines)) }],
  }));
  await startWith(nodes[0], { users: lines });
  for (const number of [1, 0]) {
    await inStep(nodes);
    await startWith(nodes[number], { users: ["app on >y", "deleted on >x +get"] });
  }
  const logins = ["app x", "app y", "leaver x", "deleted x"];
  expect(await everywhere((node) => accepted(node, ...logins))).toBe("app y");
});

/** Starts all nodes with one file, and then loads another one only through the leader. */
async function loadAtLeader(started: string[], loaded: string[]) {
  for (const node of nodes) await startWith(node, { users: started });
  const { users } = nodes[0].node.engine;
  const text = fileOf(loaded);
  await loadUsers(users, parseFile("", text, users.options, users.host.sha256).users, text);
  return users;
}

test("group options: a line that a node has never read undoes no revocation", async () => {
  const lines = ["leaver on >x", "guest on nopass", "certified on", "closed on nopass"];
  const users = await loadAtLeader([], lines);
  await users.set("leaver", ["off"]);
  await users.set("closed", [">y"]);
  await users.delete(["guest", "certified"]);
  await startWith(nodes[1], { users: [...lines, "new on nopass"].map((line) => `${line} +get`) });
  const logins = ["leaver x", "guest x", "closed x", "closed y", "new x"];
  expect(await everywhere((node) => accepted(node, ...logins))).toBe("closed y,new x");
  expect(users.get("certified")).toBeUndefined();
});

test("group options: a forgotten revocation holds for a line that a node lacked", async () => {
  const users = await loadAtLeader([], ["leaver on >x", "edited on >x", "app on >x"]);
  await users.delete(["leaver", "edited"]);
  // Each round is later than the revocation, so the latter is the first to be forgotten.
  for (const round of ["first", "second"]) {
    const names = Array.from({ length: 400 }, (_, n) => `${round}${n}`);
    const text = fileOf(names.map((name) => `${name} on >x`));
    const found = parseFile("", text, users.options, users.host.sha256).users;
    await users.update(() => ({ users: found }));
    await users.delete(names);
  }
  await inStep(nodes);
  await startWith(nodes[1], { users: ["leaver on >x", "edited on >x +get", "app on >y"] });
  const logins = ["leaver x", "edited x", "app x", "app y"];
  expect(await everywhere((node) => accepted(node, ...logins))).toBe("app y");
});

test("group options: a rolling restart removes what only one node has loaded", async () => {
  const loaded = ["app on >x >y", "guest on >x", "changed on >x"];
  const users = await loadAtLeader(["app on >x"], loaded);
  await users.set("changed", ["+get"]);
  const edited = { users: ["app on >x", "new on >x"] };
  await startWith(nodes[1], edited);
  await startWith(nodes[0], edited);
  const logins = ["app x", "app y", "guest x", "changed x", "new x"];
  expect(await everywhere((node) => accepted(node, ...logins))).toBe("app x,new x");
});

test("group options: a removed line deletes a user whom a command has created again", async () => {
  for (const node of nodes) await startWith(node, { users: ["app on >x"] });
  await startWith(nodes[0], { users: [] });
  await nodes[0].node.engine.users.set("app", ["on", ">y"]);
  await startWith(nodes[1], { users: ["app on >x"] });
  await startWith(nodes[1], { users: [] });
  expect(await everywhere((node) => accepted(node, "app x", "app y"))).toBe("");
});

test("group options: an option that another node has removed can be added again", async () => {
  for (const node of nodes) await startWith(node, { parameters: { maxmemory: "1" } });
  await startWith(nodes[0], { parameters: { maxmemory: "2" } });
  await startWith(nodes[1], {});
  await startWith(nodes[1], { parameters: { maxmemory: "2" } });
  expect(await everywhere((node) => parameterOf(node, "maxmemory"))).toBe("2");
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

test("group options: removing a joining node's overruled option changes nothing", async () => {
  await startWith(nodes[0], { parameters: { maxmemory: "7" } });
  await startWith(nodes[1], { parameters: { maxmemory: "1" }, isJoining: true });
  await startWith(nodes[1], {});
  expect(await everywhere((node) => parameterOf(node, "maxmemory"))).toBe("7");
});

test.each(["012", "102", "210"])("rollback over two versions, in the order %s", async (last) => {
  const deploy = async (order: string, ...users: string[]) => {
    for (const number of order) {
      await startWith(nodes[Number(number)], { users });
      await inStep(nodes);
    }
  };
  await deploy("012", "app on >p1 ~* +@all");
  await deploy("012", "app on >p2 ~* +get");
  await deploy("120");
  await deploy(last[0], "app on >p1 ~* +@all");
  expect(await everywhere((node) => accepted(node, "app p1", "app p2"))).toBe("");
  await deploy(last.slice(1), "app on >p1 ~* +@all");
  expect(await everywhere((node) => accepted(node, "app p1", "app p2"))).toBe("app p1");
  expect(String(nodes[0].node.engine.users.get("app"))).toMatch(/~\* .*\+@all/);
});

test("group options: closing channels returns nothing that another file has revoked", async () => {
  const wide = ["app on >x +get +set"];
  const parameters = { "acl-pubsub-default": "allchannels" };
  for (const node of nodes) await startWith(node, { users: wide, parameters });
  await startWith(nodes[0], { users: ["app on >x +get"], parameters });
  await inStep(nodes);
  await startWith(nodes[1], { users: wide });
  const rules = await everywhere(({ node }) => String(node.engine.users.get("app")));
  expect(rules).toMatch(/ resetchannels -@all \+get$/);
});
