// Goal: the console of any node reaches the data of all groups, also after their leaders fail.
// Method: Chromium drives the pages of a follower, in a real cluster with two groups.
// @module-tag chromium
// @module-tag etcd
import { join } from "node:path";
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

test("data: a follower shows and changes the keys of all groups, under their rules", async () => {
  const cluster = await LocalCluster.start(undefined, ["--groups", "2", "--nodes", "2"]);
  onTestFinished(async () => void (await cluster.stop()));
  const groups = [cluster.nodes.slice(0, 2), cluster.nodes.slice(2)];
  const leaders = await Promise.all(groups.map((nodes) => cluster.leader(nodes)));
  const follower = groups[0].find((node) => node !== leaders[0]) as ListedProcess;
  // The slots of b and c belong to the first group, those of a and d to the second.
  for (const line of ["acl setuser ann on >secret ~* +@all -sqs", "set b 1", "set c 2"])
    await call(leaders[0], line);
  for (const line of ["acl setuser ann on >other ~a ~e +@all", "set a 3", "set d 4"])
    await call(leaders[1], line);
  const stateDir = join(cluster.folder, "state", follower.name);
  const visitor = await Visitor.at(findNode(new NodeDisk(), stateDir, follower.dataDir).url);
  const data = new DataPage(visitor);
  await visitor.logIn("ann", "secret");
  await visitor.go("Data");
  await visitor.sees("group 1 has no such user or password");
  await visitor.sees("So far: 2 keys");

  await call(leaders[1], "acl setuser ann >secret");
  await visitor.press("Refresh keys");
  await visitor.sees("Found: 3 keys");
  expect(await data.run("get d")).toContain("NOPERM");
  await data.choose("b");
  await data.save("1", "one");
  await visitor.press("Rename");
  await data.submit({ Name: "e" }, "Rename");
  expect([await call(leaders[0], "get b"), await call(leaders[1], "get e")]).toEqual([null, "one"]);

  const elsewhere = { "strongroom-group": "1" };
  const purged = await data.call("AdminService/PurgeQueue", { queue: "q" }, elsewhere);
  expect(purged).toContain("QUEUE_FORBIDDEN");

  await visitor.go("Activity");
  await visitor.page
    .getByLabel("Node")
    .selectOption(`127.0.0.1:${leaders[1].port}, group 1, leader`);
  for (const name of ["Users", "New user"]) await visitor.press(name);
  await data.submit({ Name: "bot", "New password": "secret" }, "Save");
  for (const leader of leaders) expect(await call(leader, "acl users")).toContain("bot");
  await visitor.sees("~a ~e");

  await visitor.go("Data");
  await Promise.all(leaders.map((leader) => cluster.kill(leader)));
  // A call waits for a new leader, but a slow machine may need longer.
  await expect.poll(() => data.run("mget a")).toBe('1) "3"');
  await expect.poll(() => data.run("get c")).toBe('"2"');
  expect([await data.run("incr a"), await data.run("incr c")]).toEqual([
    "(integer) 4",
    "(integer) 3",
  ]);
  expect(visitor.faults).toEqual([]);
});
