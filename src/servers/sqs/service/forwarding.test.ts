// Goal: a request that a follower forwards adds its message once, even if the reply is lost.
// Method: two nodes in memory. The leader runs the request, and then the call fails.
// @module-tag virtual-time

import { expect, onTestFinished, test, vi } from "vitest";
import { replicaOf } from "../../../backup/write/testing/rig.ts";
import { StrongroomError } from "../../../base/errors.ts";
import { closeAll, TestCluster } from "../../../cluster/testing/nodes.ts";
import { TestQueues, urlOf } from "../testing/harness.ts";

test("forwarding: a send whose reply is lost is not repeated", async () => {
  const cluster = new TestCluster();
  const nodes = [await cluster.open("a"), await cluster.open("b")];
  onTestFinished(() => closeAll(nodes));
  const [leader, follower] = nodes.map((one) => new TestQueues().serve(one, one.node.cluster));
  await follower.create("q");
  const loseReply = (): never => {
    throw new StrongroomError("PEER_UNREACHABLE");
  };
  const { service } = leader;
  const answerHere = service.answerHere.bind(service);
  vi.spyOn(service, "answerHere").mockImplementationOnce((...given) =>
    answerHere(...given).then(loseReply),
  );
  const sent = await follower.ask("SendMessage", { QueueUrl: urlOf("q"), MessageBody: "client" });
  expect(sent.message).toContain("QUEUE_OUTCOME_UNKNOWN");
  const { send } = service.own;
  vi.spyOn(service.own, "send").mockImplementationOnce((...given) =>
    send(...given).then(loseReply),
  );
  const asked = { queue: "q", body: "operator", group: "", token: "" };
  await expect(follower.service.operations.send(null, asked)).rejects.toThrow("OUTCOME_UNKNOWN");
  expect(await leader.bodies("q")).toEqual(["client", "operator"]);
});

test("forwarding: a leader without a lease checks credentials after a barrier", async () => {
  const leader = await new TestCluster().open("a");
  onTestFinished(() => leader.node.close());
  const queues = new TestQueues().serve(leader, leader.node.cluster);
  await leader.node.engine.users.set("default", [">secret"]);
  const { log } = replicaOf(leader);
  vi.spyOn(log, "mayRead", "get").mockReturnValue(false);
  expect((await queues.ask("ListQueues")).error).toMatch(/^403/);
  vi.spyOn(log, "barrier").mockRejectedValue(new StrongroomError("NODE_NOT_LEADER"));
  expect((await queues.ask("ListQueues")).error).toMatch(/^503/);
});
