// Goal: kills, pauses, lost disks, handovers, a lost quorum and late requests never lose, repeat or
// move an acknowledged write, and no client reads stale data.
// Method: three nodes and three etcd members as processes, and clients that write and read.
// STRONGROOM_FAULT_SECONDS sets the duration, STRONGROOM_SEED the order of the faults.
// @module-tag etcd

import { afterAll, beforeAll, expect, test } from "vitest";
import { runSeed, sized } from "../../src/platform/testing/sized.ts";
import { pause, until } from "../../src/platform/testing/wait.ts";
import { EtcdCluster } from "../support/etcd.ts";
import { History } from "./faults/history.ts";
import { NodeSet } from "./faults/nodes.ts";
import type { Row } from "./faults/state.ts";

const seconds = Number(process.env.STRONGROOM_FAULT_SECONDS ?? sized(5, 120));
let seed = runSeed();

/** A random integer below `count`, from the seed. */
function draw(count: number): number {
  seed = (Math.imul(seed, 1_103_515_245) + 12_345) & 0x7fffffff;
  return (seed >> 8) % count;
}

let etcd: EtcdCluster;
let nodes: NodeSet;
beforeAll(async () => {
  etcd = await EtcdCluster.start({ members: 3 });
});
afterAll(async () => {
  nodes?.end();
  await etcd.stop();
});

async function freezeMembers(members: readonly number[], ms: number): Promise<void> {
  for (const member of members) etcd.signal(member, "SIGSTOP");
  await pause(ms);
  for (const member of members) etcd.signal(member, "SIGCONT");
}

const faults: readonly [weight: number, name: string, run: (history: History) => Promise<void>][] =
  [
    [4, "pause the leader", () => nodes.freeze(nodes.leader, 500 + draw(4000))],
    [3, "kill the leader", ({ newest }) => nodes.kill(nodes.leader, draw(1000), newest)],
    [2, "pause a node", () => nodes.freeze(draw(3), 500 + draw(4000))],
    [1, "kill a node", ({ newest }) => nodes.kill(draw(3), draw(4000), newest)],
    [
      3,
      "wipe a node",
      async ({ newest }) => {
        const n = draw(2) === 0 ? nodes.leader : draw(3);
        if (await nodes.mayWipe()) await nodes.kill(n, draw(1000), newest, true);
      },
    ],
    [2, "pause a member", () => freezeMembers([draw(3)], 500 + draw(4000))],
    [
      2,
      "kill a member",
      async () => {
        const n = draw(3);
        await etcd.kill(n);
        await pause(1000);
        etcd.startMember(n);
        await pause(1000);
      },
    ],
    [1, "pause two members", () => freezeMembers([0, 1], 1000 + draw(6000))],
    [
      1,
      "pause the leader and a member",
      async () => {
        const ms = 500 + draw(4000);
        await Promise.all([nodes.freeze(nodes.leader, ms), freezeMembers([draw(3)], ms)]);
      },
    ],
    [2, "hand over", async () => void nodes.nodes[nodes.leader]?.talk.ask("resign")],
  ];

async function causeFaults(history: History): Promise<void> {
  const endMs = performance.now() + seconds * 1000;
  const all = faults.flatMap((fault) => Array.from({ length: fault[0] }, () => fault));
  while (performance.now() < endMs && nodes.halted.length === 0) {
    await pause(300 + draw(1500));
    const [, name, run] = all[draw(all.length)];
    nodes.note(name);
    await run(history);
  }
}

/** Clients write through the last known leader, and read from every node. */
function startClients(history: History): () => Promise<void> {
  let busy = true;
  const write = async (client: number): Promise<void> => {
    for (let n = 0; busy; n++) {
      const name = `${client}-${n}`;
      const answer = nodes.nodes[nodes.leader]?.talk.ask("append", name) ?? Promise.resolve(null);
      // A late answer still counts.
      void answer.then((found) => history.wrote(name, found));
      await Promise.race([answer, pause(1000)]);
      await pause(5);
    }
  };
  const read = async (n: number): Promise<void> => {
    while (busy) {
      const check = history.beginRead(n);
      const answer = nodes.nodes[n]?.talk.ask("read") ?? Promise.resolve(null);
      await Promise.race([answer.then(check), pause(8000)]);
      await pause(3);
    }
  };
  const clients = [0, 1, 2, 3, 4, 5].map(write).concat([0, 1, 2, 0, 1, 2].map(read));
  return async () => {
    busy = false;
    await Promise.all(clients);
  };
}

/** Waits until all nodes have the same last entry. */
async function finalStates(): Promise<Row[][]> {
  let states: Row[][] = [];
  for (let round = 0; round < 40; round++) {
    const found = await Promise.all(nodes.nodes.map(({ talk }) => talk.ask("rows")));
    states = found.map((rows) => rows ?? []);
    if (new Set(states.map(({ length }) => length)).size === 1) break;
    await pause(500);
  }
  return states;
}

test(
  "faults: no write is lost, repeated or moved, and no read is stale",
  async () => {
    const first = seed;
    const history = new History();
    nodes = new NodeSet(etcd);
    while (nodes.leader < 0 && nodes.halted.length === 0) await pause(20);
    const stopClients = startClients(history);
    await causeFaults(history);
    const { acknowledged } = history.counts;
    await until(() => history.counts.acknowledged > acknowledged + 100 || nodes.halted.length > 0);
    await stopClients();
    const wrong = [...history.check(await finalStates()), ...nodes.halted];
    const counts = JSON.stringify(history.counts);
    const longest = `${Math.round(history.longestPauseMs)} ms without a write`;
    const title = `seed ${first}, ${seconds} s: ${counts}, ${longest}`;
    const summary = [title, ...nodes.events].join("\n");
    if (process.env.STRONGROOM_FAULT_SECONDS !== undefined) console.info(summary);
    expect([...new Set(wrong)], summary).toEqual([]);
    expect(history.counts.acknowledged).toBeGreaterThan(seconds);
  },
  (seconds + 300) * 1000,
);
