// Goal: a transfer ends with the chosen leader or an error, and causes few elections.
// Method: a model of a group, in which a view lags and a new leader takes time to register.
import { expect, test } from "vitest";
import { StrongroomError } from "../../base/errors.ts";
import type { NodeStatus } from "../../replica/api/api.ts";
import { fitnessWith } from "../../replica/api/rank.ts";
import type { Peers } from "../../replica/peers/peers.ts";
import type { Member } from "../../storage/log/cluster-log.ts";
import { transferLeadership } from "./transfer.ts";

const member = (nodeId: string) => ({ nodeId, incarnation: nodeId }) as Member;

class Group {
  readonly resigned: string[] = [];
  state: NodeStatus["state"] = "serving";
  refusing: readonly string[] = [];
  private readonly leaders: readonly string[];
  private termMs: number;

  /** @param leaders - The current leader, and the winner of each following election. */
  constructor(leaders: readonly string[], termMs = Infinity) {
    this.leaders = leaders;
    this.termMs = termMs;
  }

  get leader(): Member | null {
    const id = this.leaders[this.resigned.length - (this.termMs < 200 ? 1 : 0)];
    return id === undefined ? null : member(id);
  }

  get writer(): string | undefined {
    return this.termMs < 1000 ? undefined : this.leaders[this.resigned.length];
  }

  readonly peers = {
    atLeader: async (): Promise<void> => {
      if (this.termMs < 200) throw new StrongroomError("CLUSTER_NO_LEADER");
      this.resigned.push(this.leader!.nodeId);
      this.termMs = 0;
    },
  } as unknown as Peers;

  async statusOf({ nodeId }: Member): Promise<NodeStatus> {
    const role = nodeId === this.writer ? "leader" : "follower";
    const refusal = this.refusing.includes(nodeId) && { writesRefused: "its disk is full" };
    const fitness = fitnessWith(
      this.state !== "serving" ? ["detached"] : refusal ? ["refusing"] : [],
    );
    return { state: this.state, cluster: { role, fitness }, ...refusal } as NodeStatus;
  }

  transferTo(nodeId: string): Promise<void> {
    const delay = async (ms: number): Promise<void> => {
      this.termMs += ms;
    };
    return transferLeadership({ scheduler: { delay } }, this, member(nodeId));
  }
}

test("handover: a successor that loses elections gets further chances", async () => {
  const group = new Group(["a", "c", "a", "b"]);
  await group.transferTo("b");
  expect([group.writer, group.resigned]).toEqual(["b", ["a", "c", "a"]]);
});

test("handover: a successor that is already taking over is not asked to resign", async () => {
  const group = new Group(["b", "a"], 500);
  await group.transferTo("b");
  expect([group.writer, group.resigned]).toEqual(["b", []]);
});

test("handover: a successor that never wins causes only three elections", async () => {
  const group = new Group(["a", "c", "a", "c", "a"]);
  await expect(group.transferTo("b")).rejects.toMatchObject({ code: "CLUSTER_HANDOVER_FAILED" });
  expect([group.writer, group.resigned]).toEqual(["c", ["a", "c", "a"]]);
});

test("handover: the leader does not resign for a halted successor", async () => {
  const group = new Group(["a", "c"]);
  group.state = "halted";
  await expect(group.transferTo("b")).rejects.toThrow("node b is halted");
  expect(group.resigned).toEqual([]);
});

test("handover: a successor may refuse writes only if the leader does too", async () => {
  const group = new Group(["a", "b"]);
  group.refusing = ["b"];
  await expect(group.transferTo("b")).rejects.toThrow("its disk is full");
  expect(group.resigned).toEqual([]);
  group.refusing = ["a", "b"];
  await group.transferTo("b");
});

test("handover: it fails if no leader is elected", async () => {
  await expect(new Group(["a"]).transferTo("b")).rejects.toMatchObject({
    code: "CLUSTER_HANDOVER_FAILED",
  });
});
