// Goal: one node answers `audit who` for all groups, also after the key has moved, and names the
// nodes that it cannot search.
// Method: `npm run cluster` with two groups of two nodes, each with a log of its own.
// @module-tag etcd
import { Cluster } from "ioredis";
import { expect, onTestFinished, test } from "vitest";
import type { AuditAnswer } from "../../src/index.ts";
import { slotOf } from "../../src/state/commands/slot.ts";
import { LocalCluster } from "../support/cluster.ts";
import { placeOf, startProgram } from "../support/program.ts";
import { Client } from "../support/resp.ts";
import { runProgram } from "../support/server.ts";

const key = "customer:ada";

test("audit who: it searches all nodes of all groups", { timeout: 600_000 }, async () => {
  const cluster = await LocalCluster.start(undefined, ["--nodes", "2", "--groups", "2"]);
  const { nodes } = cluster;
  const leaders = [await cluster.leader(nodes.slice(0, 2)), await cluster.leader(nodes.slice(2))];
  const followers = nodes.filter(({ name }) => !leaders.some((leader) => leader.name === name));
  const place = placeOf(followers[0]);
  const cli = (line: string) => runProgram([...line.split(" "), ...place]);
  const who = async (): Promise<AuditAnswer> => {
    const search = startProgram(["audit", "who", key, "--json", ...place]);
    await search.ended;
    // A slow search reports its progress on the standard error.
    return JSON.parse(search.printed);
  };
  const client = new Cluster([{ host: "127.0.0.1", port: nodes[0].port }]);
  onTestFinished(() => client.disconnect());

  expect((await cli("audit add customer:*")).output).not.toContain("MISSING");
  await client.set(key, "card");
  const slot = slotOf(Buffer.from(key));
  const target = slot < 8192 ? 1 : 0;
  const moved = await cli(`cluster move --slots ${slot} --from ${1 - target} --to ${target}`);
  expect(moved.status, moved.output).toBe(0);
  await cluster.ready();
  await client.append(key, "!");
  const reader = await Client.open({ port: followers[target].port });
  await reader.call("READONLY");
  await reader.call("STRLEN", key);
  const answer = await who();
  expect(answer.accesses.map(({ command }) => command)).toEqual(["set", "append", "strlen"]);
  expect(answer.isComplete).toBe(true);

  await (await Client.open({ port: leaders[1].port })).call("ACL", "DELUSER", "audit:*");
  expect((await cli("audit rules")).output).toContain("MISSING in group 1");
  process.kill(followers[1].pid, "SIGSTOP");
  try {
    const { isComplete, limits } = await who();
    expect(isComplete).toBe(false);
    expect(limits.filter(({ kind }) => kind === "not-searched")).toHaveLength(1);
  } finally {
    process.kill(followers[1].pid, "SIGCONT");
  }
});
