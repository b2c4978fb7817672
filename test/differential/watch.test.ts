// Goal: EXEC fails after the same commands as in Redis, through any node of a cluster.
// Method: random commands on interleaved connections, while another client deletes unrelated keys.
// @module-tag redis8
// @module-tag etcd
import { afterAll, beforeAll, onTestFinished, test } from "vitest";
import { sized } from "../../src/platform/testing/sized.ts";
import { LocalCluster } from "../support/cluster.ts";
import { RawClient } from "./client.ts";
import { seeds } from "./random.ts";
import { redisOfTests } from "./redis.ts";
import { judgeTransactions, judgeWatches } from "./transactions.ts";

const redis = redisOfTests();
let cluster: LocalCluster;

beforeAll(async () => {
  cluster = await LocalCluster.start();
});
afterAll(() => cluster.stop());

async function connect(ports: readonly number[]): Promise<RawClient[]> {
  const clients = await Promise.all(ports.map((port) => RawClient.open(port)));
  onTestFinished(() => {
    for (const client of clients) client.close();
  });
  return clients;
}

/** Fills the deletion filter, without leaving a key that other clients could see. */
const noise =
  "for n = 1, 100 do local k = ARGV[1] .. n redis.call('set', k, 1) redis.call('del', k) end";

for (const seed of seeds(21))
  for (const judge of [judgeTransactions, judgeWatches])
    test(`watch: a cluster agrees with Redis in ${judge.name}, seed ${seed}`, async () => {
      const leader = (await cluster.leader()).port;
      const followers = cluster.nodes.map(({ port }) => port).filter((port) => port !== leader);
      const [other, ...clients] = await connect([leader, ...followers, leader]);
      const peers = await connect(clients.map(() => redis.port));
      let isOver = false;
      const disturb = async (): Promise<void> => {
        for (let n = 0; !isOver; n++) await other.call("EVAL", noise, "0", `noise:${n}:`);
      };
      const trial = { seed, resp3: false, commands: sized(250, 10_000) };
      const judged = judge(peers, clients, trial).finally(() => {
        isOver = true;
      });
      await Promise.all([judged, disturb()]);
    });
