// Goal: a request that makes all nodes of a cluster fail costs each at most two restarts and no
// acknowledged write, and the replicas agree afterwards.
// Method: three supervised nodes of the test build, and a real etcd.
// @module-tag etcd
import { expect, test } from "vitest";
import { sized } from "../../src/platform/testing/sized.ts";
import { until } from "../../src/platform/testing/wait.ts";
import { EtcdCluster } from "../support/etcd.ts";
import { allCases, requests, restartsMax, startThree, type TestBuild } from "./requests.ts";

const someCases: typeof allCases = [["segfault", "transaction"]];

async function leaderOf(nodes: readonly TestBuild[]): Promise<TestBuild> {
  for (;;)
    for (const node of nodes)
      if (((await node.eventually("ROLE")) as string[])[0] === "master") return node;
}

test.each(sized(someCases, allCases))("%s in a %s heals unattended", async (fault, place) => {
  const etcd = await EtcdCluster.start();
  const nodes = await startThree(etcd);
  const [first] = nodes;
  await first.eventually("SET", "kept", "1");
  expect(await requests[place].send(await leaderOf(nodes), fault)).toBe(false);
  const isDropped = ({ output }: TestBuild): boolean => output.includes('"entry-dropped"');
  await until(() => nodes.some(isDropped));
  for (const node of nodes) {
    expect(await node.eventually("KEYS", "*")).toEqual(["kept"]);
    await until(async () => (await node.status()).state === "serving");
    expect(node.restarts).toBeLessThanOrEqual(restartsMax[fault]);
  }
  const leader = await leaderOf(nodes);
  const follower = await (nodes.find((node) => node !== leader) as TestBuild).client();
  expect(await follower.call("ACL", "UNBLOCK")).toBe(1);
  follower.close();
  const { output } = await first.run("cluster", "doctor", "--deep");
  expect(output).toMatch(/3 nodes have the same .*\nno problem was found/);
  await Promise.all(nodes.map((node) => node.stop()));
  await etcd.stop();
});
