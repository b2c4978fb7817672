// Goal: the Sentinel clients of several languages find the leader through the sentinel ports,
// before and after a failover.
// Method: a real cluster whose data has a password and whose sentinel ports have none. Each client
// knows the sentinel of one follower, and increments a counter at the address that it is given.
// @module-tag etcd
import { execFile } from "node:child_process";
import { promisify } from "node:util";
import { Redis } from "ioredis";
import { createSentinel } from "redis";
import { afterAll, beforeAll, expect, onTestFinished, test } from "vitest";
import { type ListedProcess, LocalCluster } from "../support/cluster.ts";
import { python } from "../support/python.ts";
import { Client } from "../support/resp.ts";
import { temporaryFolder } from "../support/server.ts";

const host = "127.0.0.1";
const password = "of the data";
/** Above the ports that `freePort` assigns. */
const firstSentinelPort = 26_479;
let cluster: LocalCluster;

const sentinelPortOf = ({ port }: ListedProcess): number =>
  firstSentinelPort + port - cluster.nodes[0].port;

async function callAt(port: number, ...words: string[]): Promise<string> {
  const client = await Client.open({ port });
  await client.send("AUTH", password);
  return String(await client.call(...words).finally(() => client.close()));
}

beforeAll(async () => {
  cluster = await LocalCluster.start(temporaryFolder(), [
    "--sentinel-port",
    `${firstSentinelPort}`,
  ]);
  await callAt(cluster.nodes[0].port, "CONFIG", "SET", "requirepass", password);
});
afterAll(() => cluster.stop());

async function roles(): Promise<{ leader: ListedProcess; follower: ListedProcess }> {
  const replies = await Promise.all(cluster.nodes.map(({ port }) => callAt(port, "ROLE")));
  const at = replies.findIndex((reply) => reply.startsWith("master"));
  return { leader: cluster.nodes[at], follower: cluster.nodes[(at + 1) % replies.length] };
}

/** Makes a follower the leader. @returns its port. */
async function failOver(): Promise<number> {
  const { follower } = await roles();
  await callAt(follower.port, "CLUSTER", "FAILOVER");
  await cluster.ready();
  expect((await roles()).leader.port).toBe(follower.port);
  return follower.port;
}

/** Each program takes a sentinel's port, writes a key, and prints the port that it has used. */
const programs: Record<string, string[]> = {
  Predis: [
    "php",
    "-r",
    `require "Predis/Autoloader.php"; Predis\\Autoloader::register();
    $redis = new Predis\\Client(["tcp://${host}:$argv[1]"], ["replication" => "sentinel",
      "service" => "mymaster", "parameters" => ["password" => "${password}"]]);
    $redis->getConnection()->setUpdateSentinels(true);
    $redis->get("n");
    $redis->incr("n");
    echo $redis->config("GET", "port")["port"];`,
  ],
  "Perl's Redis": [
    "perl",
    "-MRedis",
    "-e",
    `my $redis = Redis->new(sentinels => ["${host}:$ARGV[0]"], service => "mymaster",
      password => "${password}");
    $redis->incr("n");
    print +($redis->config_get("port"))[1];`,
  ],
  "redis-py": [
    python,
    "-c",
    `import sys, redis.sentinel
sentinel = redis.sentinel.Sentinel([("${host}", int(sys.argv[1]))], 2, password="${password}")
sentinel.slave_for("mymaster").get("n")
master = sentinel.master_for("mymaster")
master.incr("n")
print(master.config_get("port")["port"])`,
  ],
};

for (const [name, [program, ...words]] of Object.entries(programs))
  test(`sentinel: ${name} finds each leader`, { tags: "sentinelClients" }, async () => {
    const usedPort = async (): Promise<number> => {
      const port = sentinelPortOf((await roles()).follower);
      return Number((await promisify(execFile)(program, [...words, `${port}`])).stdout);
    };
    expect(await usedPort()).toBe((await roles()).leader.port);
    const next = await failOver();
    expect(await usedPort()).toBe(next);
  });

test("sentinel: ioredis and node-redis follow a failover while they are connected", async () => {
  const { leader, follower } = await roles();
  const sentinels = [{ host, port: sentinelPortOf(follower) }];
  const io = new Redis({ sentinels, name: "any", password, failoverDetector: true });
  const options = { sentinelRootNodes: sentinels, nodeClientOptions: { password } };
  const nodeRedis = createSentinel({ name: "mymaster", ...options });
  for (const client of [io, nodeRedis]) client.on("error", () => {});
  await nodeRedis.connect();
  onTestFinished(() => {
    io.disconnect();
    return nodeRedis.destroy();
  });
  const usedPorts = async (): Promise<number[]> => [
    Number(((await io.config("GET", "port")) as string[])[1]),
    Number((await nodeRedis.configGet("port")).port),
  ];
  expect(await usedPorts()).toEqual([leader.port, leader.port]);
  const next = await failOver();
  await expect.poll(usedPorts).toEqual([next, next]);
});

test("sentinel: the loss and the return of a follower are published", async () => {
  const { leader, follower } = await roles();
  const listener = new Redis({ port: sentinelPortOf(leader) });
  onTestFinished(() => listener.disconnect());
  const heard: string[] = [];
  listener.on("pmessage", (_, channel, text) => heard.push(`${channel} ${text}`));
  await listener.psubscribe("*");
  const { port } = follower;
  const text = `slave ${host}:${port} ${host} ${port} @ mymaster ${host} ${leader.port}`;
  process.kill(follower.pid, "SIGSTOP");
  try {
    await expect.poll(() => heard).toContain(`+sdown ${text}`);
  } finally {
    process.kill(follower.pid, "SIGCONT");
  }
  await expect.poll(() => heard).toContain(`+slave ${text}`);
});

test("sentinel: a sentinel lists the sentinel ports of the other nodes", async () => {
  const [own, ...others] = cluster.nodes.map(sentinelPortOf);
  const listed = await callAt(own, "SENTINEL", "SENTINELS", "mymaster");
  const ports = [...listed.matchAll(/,port,(\d+)/g)].map(([, port]) => Number(port));
  expect(ports.sort()).toEqual(others);
});
