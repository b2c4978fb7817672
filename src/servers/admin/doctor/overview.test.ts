// Goal: the health of a cluster includes the alarms and risks of the nodes that were not asked.
// Method: two nodes in memory, of which only the leader has a critical risk and a full disk.
// @module-tag virtual-time

import { expect, onTestFinished, test, vi } from "vitest";
import { movableClock, replicaOf } from "../../../backup/write/testing/rig.ts";
import { StrongroomError } from "../../../base/errors.ts";
import { closeAll, TestCluster } from "../../../cluster/testing/nodes.ts";
import { openTestNode } from "../../../node/testing/harness.ts";
import { MemoryDisk } from "../../../platform/testing/memory-disk.ts";
import { until } from "../../../platform/testing/wait.ts";
import { Overview } from "./overview.ts";
import type { Risk } from "./risks.ts";

test("overview: a node reports the alarms and risks of the other nodes in its group", async () => {
  const cluster = new TestCluster();
  const nodes = [await cluster.open("a"), await cluster.open("b")];
  onTestFinished(() => closeAll(nodes));
  const shared: Risk = { name: "single-kek", level: "advisory", what: "one KEK", todo: "add one" };
  const own: Risk = { name: "kek-with-data", level: "critical", what: "a KEK", todo: "move it" };
  const overviews = [[shared, own], [shared]].map(
    (risks, n) =>
      new Overview(
        nodes[n].node,
        () => null,
        null,
        () => risks,
      ),
  );
  for (const overview of overviews) onTestFinished(() => overview.close());
  await until(() => nodes[1].node.cluster?.members.filter(({ alive }) => alive).length === 2);
  const full = { ...nodes[0].node.metrics(), disk: { freeBytes: 1, reserveBytes: 1 } };
  vi.spyOn(nodes[0].node, "metrics").mockReturnValue(full);
  const { alarms } = await overviews[1].health(null);
  expect(alarms.map(({ what }) => what).join()).toContain("node a: the disk is almost full");
  expect(alarms.filter(({ risk }) => risk !== "")).toMatchObject([
    { risk: "kek-with-data", isCritical: true, what: "node a: a KEK" },
    { risk: "single-kek", isCritical: false, what: "one KEK" },
  ]);
});

test("overview: a job without an alarm of its own is reported after a minute", async () => {
  const { clock, pass } = movableClock();
  const opened = await openTestNode(new MemoryDisk(), {}, { clock });
  const overview = new Overview(opened.node, () => null);
  onTestFinished(() => overview.close());
  onTestFinished(() => opened.node.close());
  const fail = () => Promise.reject(new StrongroomError("PEER_UNREACHABLE"));
  const job = replicaOf(opened).jobs.whileServing("errand", {}, fail);
  await until(() => job.failures > 0);
  const report = async () => (await overview.health(null)).alarms.map(({ what }) => what).join();
  expect(await report()).not.toContain("errand");
  pass(60_000);
  expect(await report()).toContain("the background job errand keeps failing");
});
