// Goal: ACL users are part of the replicated state. They survive a crash and a restart, from the
// log and from the store, and two changes at the same time do not undo each other.
// @module-tag virtual-time

import { expect, test } from "vitest";
import { openTestNode, type TestNode } from "../../node/testing/harness.ts";
import { MemoryDisk } from "../../platform/testing/memory-disk.ts";
import type { Replica } from "../replica.ts";
import { ReplicatedUsers } from "./replicated-users.ts";

const rules = "on nopass ~* resetchannels -@all +get";

function usersOf({ node }: TestNode): ReplicatedUsers {
  const { databases, proposer } = (node as unknown as { replica: Replica }).replica;
  return new ReplicatedUsers(databases.users, proposer);
}

test("users: a change is durable, and no command reaches it", async () => {
  const disk = new MemoryDisk();
  const node = await openTestNode(disk, { flushIntervalMs: 1e9, flushBytes: 1 << 20 });
  const users = usersOf(node);
  const changed: string[] = [];
  users.onChange = (name) => changed.push(name);
  expect(await users.change([{ name: "ann", from: "", to: rules }])).toBe(true);
  expect(await users.change([{ name: "bob", from: "", to: `off ${rules}` }])).toBe(true);
  expect(await users.change([{ name: "bob", from: `off ${rules}`, to: "" }])).toBe(true);
  expect(changed).toEqual(["ann", "bob", "bob"]);
  await node.run("flushall");
  expect(await node.run("dbsize")).toBe(":0\r\n");
  const crashed = disk.fork({ kind: "kept" });
  await node.node.close();
  for (const copy of [crashed, disk, disk]) {
    const again = await openTestNode(copy);
    expect([...usersOf(again).all]).toEqual([["ann", rules]]);
    await again.node.close();
  }
});

test("users: a change of rules that others have changed is refused as a whole", async () => {
  const node = await openTestNode(new MemoryDisk());
  const users = usersOf(node);
  const same = Promise.all([
    users.change([{ name: "ann", from: "", to: rules }]),
    users.change([
      { name: "bob", from: "", to: rules },
      { name: "ann", from: "", to: `off ${rules}` },
    ]),
  ]);
  expect(await same).toEqual([true, false]);
  expect([...users.all]).toEqual([["ann", rules]]);
  await node.node.close();
});
