// Goal: while the shared log cannot be reached, nobody waits for ever: neither the client of a
// write, nor an operator who stops the node.
// Method: a leader whose log gives no answers, and a clock that the test sets forward.
// @module-tag virtual-time

import { expect, test } from "vitest";
import { testClient } from "../node/testing/harness.ts";
import { pause, until } from "../platform/testing/wait.ts";
import { call, errorIn } from "../replica/api/call.ts";
import { RespWriter } from "../resp/writer.ts";
import { Args } from "../state/commands/args.ts";
import type { CommandSpec } from "../state/commands/command.ts";
import { set } from "../state/commands/strings/set.ts";
import type { SharedLog } from "../storage/log/testing/shared-log.ts";
import { leaderOf, TestCluster } from "./testing/nodes.ts";

test("unreachable: a write without an outcome ends its client; the node can stop", {
  tags: "slow",
}, async () => {
  const cluster = new TestCluster();
  const { node } = await leaderOf([await cluster.open("a")]);
  let appended = 0;
  const silent = { append: () => appended++, resign: () => new Promise(() => {}) };
  Object.assign(cluster.group.leader as SharedLog, silent);
  const reply = new RespWriter();
  const client = testClient(reply, () => {});
  Object.assign(client, {
    abandon: () => {
      client.closed = true;
    },
  });
  node.engine.write(client, set as CommandSpec, 0, Args.of("k", "v"));
  // Only a few batches are appended at a time. The later ones stay in the node.
  const later = [];
  for (let n = 0; n < 8; n++) {
    await pause(10);
    const late = () => new Error("unknown outcome");
    const result = call(node.engine, set as CommandSpec, 0, Args.of("k", "w"), { late });
    later.push(result.then(errorIn, (error: Error) => error.message));
  }
  await pause(220);
  expect(client.closed).toBe(false);
  await until(() => client.closed);
  const outcomes = await Promise.all(later);
  const unknown = outcomes.filter((text) => text === "unknown outcome");
  expect(unknown).toHaveLength(appended - 1);
  expect(outcomes.at(-1)).toMatch(/^CLUSTERDOWN .*not executed/);
  // It could still serve reads. But it would close the client of each new write in the same way.
  expect([cluster.group.leader?.mayRead, node.cluster?.leads]).toEqual([true, false]);
  await node.close();
  expect(reply.take().length).toBe(0);
});
