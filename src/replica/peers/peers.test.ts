// Goal: a call reaches the right nodes, and only an idempotent one can run twice.
// Method: nodes that consist of `Peers` alone, on an in-memory network with a manual clock.
import { expect, test } from "vitest";
import { StrongroomError } from "../../base/errors.ts";
import { LocalPeers } from "../../node/testing/local-peers.ts";
import { ManualTime } from "../../platform/testing/manual-time.ts";
import type { Member } from "../../storage/log/cluster-log.ts";
import { definePeerCall } from "./peer-call.ts";
import type { LocalPeer } from "./peer-network.ts";
import { errorAtNode, Peers, type Topology } from "./peers.ts";

type Handler = (signal: AbortSignal) => Promise<string>;
const once = definePeerCall("once", { idempotent: false }, (run: Handler, _, signal) =>
  run(signal),
);
const again = definePeerCall("again", { idempotent: true }, once.run);

const groupKeys = { active: 1, secrets: new Map([[1, Buffer.alloc(32)]]) };

/** Nodes a, b and c form group 0, which b leads. Node d leads group 1. */
class Rig {
  readonly time = new ManualTime();
  readonly network = new LocalPeers(this.time);
  readonly members = ["a", "b", "c", "d"].map(
    (nodeId) => ({ nodeId, incarnation: nodeId, peerAddress: nodeId, alive: true }) as Member,
  );
  /** The node that accepts writes in group 0, and the node that the others take for it. */
  leader = "b";
  announced: string | null = "b";
  /** The nodes on which a handler has started. */
  readonly runs: string[] = [];
  readonly signals: AbortSignal[] = [];
  /** What the handlers do before they return. */
  work: (nodeId: string) => unknown = () => {};
  readonly nodes = this.members.map((member) => this.open(member));
  readonly a = this.nodes[0];

  private open(self: Member): Peers {
    const { nodeId } = self;
    const peers = this.network.at(nodeId);
    const local = { nodeId, keys: { keysOf: () => groupKeys } } as unknown as LocalPeer;
    void peers.open(local, this.topologyOf(self));
    const handler: Handler = async (signal) => {
      this.runs.push(nodeId);
      this.signals.push(signal);
      await this.work(nodeId);
      return nodeId;
    };
    peers.serve(handler, [once, again]);
    return peers;
  }

  private topologyOf(self: Member): Topology {
    const rig = this;
    const own = self.nodeId === "d" ? 1 : 0;
    const groups = { own, all: [{ group: 1, leader: this.members[3] }] } as never;
    return {
      self,
      groups,
      members: this.members.slice(0, 3),
      get leader() {
        return rig.members.find(({ nodeId }) => nodeId === rig.announced) ?? null;
      },
      get leads() {
        return own === 1 || self.nodeId === rig.leader;
      },
    };
  }

  elect(nodeId: string): void {
    this.leader = nodeId;
    this.announced = nodeId;
  }

  /** Node b runs the handler and is cut off before it replies. Node c takes over. */
  failAfterRun(): void {
    this.work = (nodeId) => {
      if (nodeId !== "b") return;
      this.network.unreachable.add("b");
      this.elect("c");
    };
  }

  /** Lets time pass. @returns the result or error code of the call, or "pending". */
  async after(ms: number, call: Promise<unknown>): Promise<unknown> {
    let outcome: unknown = "pending";
    void call.catch((error) => error.code ?? error).then((value) => (outcome = value));
    await this.time.advance(ms);
    return outcome;
  }
}

test("peers: a call runs on the nodes that it is addressed to", async () => {
  const { a, members, time } = new Rig();
  expect(await a.atNode(members[2], once)).toBe("c");
  expect(await a.atNode(members[0], once)).toBe("a");
  expect(await a.atLeader(once)).toBe("b");
  expect(await a.atGroup(1, once)).toBe("d");
  expect(await a.atEveryNode(once, null)).toEqual(["a", "b", "c"]);
  expect(time.pendingTimers).toBe(0);
});

test("peers: a node without a cluster runs every call itself, and never retries", async () => {
  const peers = new Peers(new ManualTime(), null);
  peers.serve(async () => "self", [again]);
  expect(await peers.atLeader(again)).toBe("self");
  expect(await peers.atEveryNode(again, null)).toEqual(["self"]);
  peers.serve(() => Promise.reject(new StrongroomError("NODE_STOPPING")), [again]);
  await expect(peers.atLeader(again)).rejects.toThrow("NODE_STOPPING");
});

test("peers: after a lost reply, only an idempotent call is retried", async () => {
  const first = new Rig();
  first.failAfterRun();
  expect(await first.after(6000, first.a.atLeader(once))).toBe("PEER_UNREACHABLE");
  expect(first.runs).toEqual(["b"]);

  const second = new Rig();
  second.failAfterRun();
  expect(await second.after(100, second.a.atLeader(again))).toBe("c");
  expect(second.runs).toEqual(["b", "c"]);
});

test("peers: a handler that loses the leadership halfway is not run again", async () => {
  const rig = new Rig();
  rig.work = () => Promise.reject(new StrongroomError("NODE_NOT_LEADER"));
  expect(await rig.after(6000, rig.a.atLeader(once))).toBe("NODE_NOT_LEADER");
  expect(rig.runs).toEqual(["b"]);
});

test("peers: a timeout is an unknown outcome, and aborts the handler", async () => {
  const rig = new Rig();
  rig.work = () => new Promise(() => {});
  const call = rig.a.atLeader(once, null, { timeoutMs: 100 });
  expect(await rig.after(6000, call)).toBe("PEER_UNREACHABLE");
  expect(rig.signals.map(({ aborted }) => aborted)).toEqual([true]);
});

test("peers: a long idempotent call still waits for the next leader", async () => {
  const rig = new Rig();
  rig.work = async (nodeId) => {
    if (nodeId !== "b") return;
    await rig.time.scheduler.delay(20_000);
    rig.network.unreachable.add("b");
  };
  const call = rig.a.atLeader(again);
  expect(await rig.after(23_000, call)).toBe("pending");
  rig.elect("c");
  expect(await rig.after(100, call)).toBe("c");
});

test.each([
  ["there is no leader", (rig: Rig) => (rig.announced = null)],
  ["the leader is unreachable", (rig: Rig) => rig.network.unreachable.add("b")],
  ["the leader has been deposed", (rig: Rig) => (rig.leader = "")],
])("peers: while %s, any call waits for up to 5 seconds", async (_, fail) => {
  const rig = new Rig();
  fail(rig);
  expect(await rig.after(0, rig.a.atLeader(once, null, { waitMs: 0 }))).toBe("CLUSTER_NO_LEADER");
  expect(await rig.after(5100, rig.a.atLeader(once))).toBe("CLUSTER_NO_LEADER");
  const call = rig.a.atLeader(once);
  expect(await rig.after(4800, call)).toBe("pending");
  rig.elect("a");
  expect(await rig.after(100, call)).toBe("a");
  expect(rig.runs).toEqual(["a"]);
});

test("peers: a call is not sent once its caller has given up", async () => {
  const rig = new Rig();
  const caller = new AbortController();
  const call = rig.a.atLeader(once, null, { signal: caller.signal });
  caller.abort("gone");
  expect(await rig.after(100, call)).toBe("gone");
  expect(rig.runs).toEqual([]);
});

test("peers: keepOpen delays the handler's signal until the caller aborts", async () => {
  const { a, signals } = new Rig();
  const caller = new AbortController();
  await a.atLeader(once, null, { signal: caller.signal });
  await a.atLeader(once, null, { signal: caller.signal, keepOpen: true });
  expect(signals.map(({ aborted }) => aborted)).toEqual([true, false]);
  caller.abort();
  expect(signals[1].aborted).toBe(true);
});

test("peers: atEveryNode names the node that has failed", async () => {
  const { a, network } = new Rig();
  network.unreachable.add("c");
  await expect(a.atEveryNode(again, null)).rejects.toThrow("[PEER_UNREACHABLE] node c:");
  expect(await a.atEveryNode(again, null, () => null)).toEqual(["a", "b", null]);
});

test("peers: only registered calls run, and their names are unique", async () => {
  const { a, members } = new Rig();
  const unknown = definePeerCall("constructor", { idempotent: true }, once.run);
  await expect(a.atNode(members[1], unknown)).rejects.toThrow('does not serve "constructor"');
  const duplicate = definePeerCall("once", { idempotent: true }, async () => {});
  expect(() => a.serve(null, [duplicate])).toThrow('two peer calls are named "once"');
});

test("an error from another node names that node, and gives its text once", () => {
  const own = new StrongroomError("KEK_NOT_CONFIGURED");
  const told = errorAtNode(own, "b") as StrongroomError;
  expect(told.message).toBe(`[KEK_NOT_CONFIGURED] node b: ${own.detail}`);
  expect(told.explain()).toBe(own.explain().replace(";", " (node b);"));
});
