// Goal: the console reaches the data of all groups after all their leaders have failed, and a
// change that began before the failure is checked against the new leader's data.
// Method: Chromium drives the pages of a follower, in a real cluster with two groups.
// @module-tag chromium
// @module-tag etcd
import { Redis } from "ioredis";
import { expect, onTestFinished, test } from "vitest";
import { NodeDisk } from "../../src/platform/disk/disk.ts";
import { findNode } from "../../src/servers/admin/find.ts";
import { Visitor } from "../support/browser.ts";
import { type ListedProcess, LocalCluster } from "../support/cluster.ts";
import { DataPage } from "../support/data-page.ts";

async function call({ port }: ListedProcess, line: string): Promise<unknown> {
  const [name, ...args] = line.split(" ");
  const redis = new Redis({ port });
  return redis.call(name, ...args).finally(() => redis.disconnect());
}

test("data: a follower finds the new leader of each group", async () => {
  const cluster = await LocalCluster.start(undefined, ["--groups", "2", "--nodes", "2"]);
  onTestFinished(async () => void (await cluster.stop()));
  const groups = [cluster.nodes.slice(0, 2), cluster.nodes.slice(2)];
  const leaders = await Promise.all(groups.map((nodes) => cluster.leader(nodes)));
  const follower = groups[0].find((node) => node !== leaders[0]) as ListedProcess;
  // The slot of c belongs to the first group, that of a to the second.
  for (const leader of leaders) await call(leader, "acl setuser ann on >secret ~* +@all");
  await Promise.all([call(leaders[0], "set c 2"), call(leaders[1], "set a 3")]);
  await expect.poll(() => call(follower, "acl users")).toContain("ann");
  const visitor = await Visitor.at(
    findNode(new NodeDisk(), follower.stateDir, follower.dataDir).url,
  );
  const data = new DataPage(visitor);
  await visitor.logIn("ann", "secret");
  await visitor.go("Data");
  await visitor.sees("Found: 2 keys");
  await data.choose("a");
  await expect.poll(() => data.value.inputValue()).toBe("3");
  await data.value.fill("30");
  await Promise.all(leaders.map((leader) => cluster.kill(leader)));
  // A call waits for a new leader, but a slow machine may need longer.
  await expect.poll(() => data.run("mget a")).toBe('1) "3"');
  await expect.poll(() => data.run("get c")).toBe('"2"');
  await data.save("30", "40");
  expect([await data.run("incr a"), await data.run("incr c")]).toEqual([
    "(integer) 41",
    "(integer) 3",
  ]);
  await expect.poll(() => data.value.inputValue()).toBe("41");
  await visitor.settles();
  await visitor.press("Delete key");
  await call(groups[1].find((node) => node !== leaders[1]) as ListedProcess, "incr a");
  const typed = { "Type “a” to confirm": "a" };
  await data.refused(typed, "Delete", "another client has changed the data");
  // The slot of b belongs to the first group.
  await visitor.press("Rename");
  await data.submit({ Name: "b" }, "Rename");
  expect([await call(follower, "get b"), await data.run("exists a")]).toEqual([
    "42",
    "(integer) 0",
  ]);
  expect(visitor.faults).toEqual([]);
});
