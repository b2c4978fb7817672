// Goal: several groups look like a Redis Cluster to its clients, and each group keeps every
// acknowledged write, whatever dies.
// Method: `npm run cluster` with two groups of two nodes, the cluster clients of ioredis and
// node-redis, redis-cli, and kills.
// @module-tag etcd

import { execFileSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { Cluster, Redis } from "ioredis";
import { createCluster } from "redis";
import { afterAll, beforeAll, expect, test } from "vitest";
import { sized } from "../../src/platform/testing/sized.ts";
import { pause, until } from "../../src/platform/testing/wait.ts";
import type { KeyringInfo } from "../../src/replica/api/key-api.ts";
import { settingsInToken } from "../../src/servers/admin/join-token.ts";
import { type ListedProcess, LocalCluster } from "../support/cluster.ts";
import { startPeer } from "../support/peers.ts";
import { commandOf, defaultFailureTimeout } from "../support/program.ts";
import { type Key, QueueLoad, sqsAt } from "../support/queues.ts";
import { Client } from "../support/resp.ts";
import { freePort, Process, runProgram, temporaryFolder } from "../support/server.ts";

const flags = ["--nodes", "2", "--groups", "2"];
const names = Array.from({ length: 40 }, (_, n) => `key:${n}`);
/** Seven processes start, perhaps on a busy machine. */
const startMsMax = 300_000;
/** Without a pause, a writer would use all CPU time while the test waits for something else. */
const writePauseMs = sized(10, 0);
let cluster: LocalCluster;
let client: Cluster;
let sqsPorts: number[] = [];

/** @param once - A write without a reply may have been executed, and is not sent again. */
function connect(once = false): Cluster {
  const nodes = cluster.nodes.map(({ port }) => ({ host: "127.0.0.1", port }));
  const opened = new Cluster(nodes, {
    clusterRetryStrategy: () => 100,
    retryDelayOnClusterDown: 100,
    ...(once
      ? { redisOptions: { autoResendUnfulfilledCommands: false }, retryDelayOnFailover: 0 }
      : {}),
  });
  opened.on("error", () => {});
  return opened;
}

beforeAll(async () => {
  while (sqsPorts.length < 4 || sqsPorts[3] !== sqsPorts[0] + 3)
    sqsPorts = [...sqsPorts.slice(-3), await freePort()];
  flags.push("--sqs-port", `${sqsPorts[0]}`);
  cluster = await LocalCluster.start(undefined, flags, defaultFailureTimeout);
  client = connect();
}, startMsMax);
afterAll(async () => {
  client.disconnect();
  await cluster.stop();
});

test("groups: cluster clients find the leader of each slot", async () => {
  for (const name of names) expect(await client.set(name, name)).toBe("OK");
  const port = cluster.nodes[3]?.port ?? 0;
  const other = createCluster({ rootNodes: [{ url: `redis://127.0.0.1:${port}` }] });
  other.on("error", () => {});
  await other.connect();
  for (const name of names) expect(await other.get(name)).toBe(name);
  await expect(other.sInter(["foo", "bar"])).rejects.toThrow(/CROSSSLOT/);
  expect(await other.multi().set("{a}1", "x").get("{a}1").exec()).toEqual(["OK", "x"]);
  await other.close();
  const sizes = await Promise.all(client.nodes("master").map((node) => node.dbsize()));
  expect(sizes.reduce((sum, size) => sum + size, 0)).toBe(names.length + 1);
  expect(Math.min(...sizes)).toBeGreaterThan(0);
});

test("groups: `strongroom cli` follows redirections, also for a script", async () => {
  for (const { port } of [cluster.nodes[0], cluster.nodes[3]])
    for (const words of [["GET"], ["EVAL", "return redis.call('GET', KEYS[1])", "1"]]) {
      const { output } = await runProgram(["cli", "-p", String(port), ...words, names[0]]);
      expect(output).toBe(`${names[0]}\n`);
    }
});

test("groups: redis-cli finds no problem in the cluster", { tags: "redis" }, () => {
  for (const { port } of cluster.nodes) {
    const check = ["--cluster", "check", `127.0.0.1:${port}`];
    expect(execFileSync("redis-cli", check).toString()).toMatch(/All 16384 slots covered/);
  }
});

test("groups: messages reach the subscribers in all groups", async () => {
  const received: string[] = [];
  const direct = cluster.nodes.map(({ port }) => new Redis({ port }));
  for (const subscriber of direct) {
    subscriber.on("message", (_, message) => received.push(message));
    await subscriber.subscribe("news");
  }
  await client.publish("news", "from a client");
  await client.eval("redis.call('publish', 'news', 'from a script')", 1, "a");
  await until(() => received.length >= 8);
  expect(received.filter((text) => text === "from a script")).toHaveLength(4);
  for (const subscriber of direct) subscriber.disconnect();
});

/** Runs `strongroom …` against this node. */
async function administer({ name, dataDir }: ListedProcess, ...words: string[]): Promise<string> {
  const place = ["--data-dir", dataDir, "--state-dir", join(cluster.folder, "state", name)];
  const { status, output } = await runProgram([...words, ...place]);
  if (status !== 0) throw new Error(output);
  return output;
}

const ask = (node: ListedProcess, ...words: string[]) => administer(node, "cluster", ...words);

test("groups: a key command that fails in one group continues with the others", async () => {
  const failing = administer(cluster.nodes[0], "keys", "retire", "999", "--yes", "--group", "all");
  await expect(failing).rejects.toThrow(/GROUPS_FAILED.*group 0, 1/);
});

test("groups: a lockout replaces the keys of all groups, once the KEK is out of use", async () => {
  const asked = cluster.named("node-2") as ListedProcess;
  const lockout = (kek: string) => administer(asked, "keys", "lockout", "--leaked", kek);
  const inUse = `file:${join(cluster.folder, "state/kek")}`;
  await expect(lockout(inUse)).rejects.toThrow(/LOCKOUT_REFUSED.* wraps key/);
  const [accessKey] =
    /SRAK\w+/.exec(await administer(asked, "access-keys", "create", "default")) ?? [];
  const output = await lockout("local:0123456789abcdef");
  expect(output).toContain(`${accessKey} of default: deleted`);
  expect(await administer(asked, "access-keys", "list")).toContain("there are no access keys");
  expect(output).toContain("local:0123456789abcdef does not appear in the key history");
  const tokens = output.match(/join1\.\S+/g)?.map(settingsInToken);
  expect(tokens).toMatchObject(["0", "1"].map((group) => ({ group, peerKeyMin: "5003" })));
  const { groups } = JSON.parse(await administer(asked, "keys", "status", "--json"));
  for (const { active, keys } of groups as KeyringInfo[]) {
    expect(active).toMatchObject({ log: 4, storage: 5, peer: 5003 });
    expect(keys.find(({ id }) => id === 2)?.state).toBe("fenced");
  }
  for (const name of names) expect(await client.get(name)).toBe(name);
});

test("groups: one command erases a tenant in all groups, with one certificate", async () => {
  const asked = cluster.named("node-1") as ListedProcess;
  const erase = (line: string) => administer(asked, "erase", ...line.split(" "));
  for (const name of names) await client.set(`tenant:${name}`, "v");
  expect(await erase("--prefix tenant: --dry-run")).toContain(`delete ${names.length} keys`);
  const output = await erase("--prefix tenant: --wait");
  expect(output).toContain(`deleted ${names.length} keys`);
  const remains = /not checked: the files and snapshots of etcd.*warning: .*KEKs? local:/s;
  for (const said of [output, await erase("status")]) expect(said).toMatch(remains);
  for (const name of names) expect(await client.exists(`tenant:${name}`)).toBe(0);
  const file = join(temporaryFolder(), "erased.json");
  await erase(`certificate ${/erasure (\w{32})/.exec(output)?.[1]} --out ${file}`);
  const { publicKey } = JSON.parse(await erase("status --json"));
  const check = (key: string) => runProgram(["erase", "check", file, "--public-key", key]);
  expect((await check(publicKey)).output).toMatch(/group 0.*group 1.*is valid/s);
  expect((await check(publicKey.split(",")[0])).status).toBe(1);
});

test("groups: a node joins with a token, and a node of another group removes it", async () => {
  const asked = cluster.named("node-1") as ListedProcess;
  const token = (await ask(asked, "token", "--group", "1")).trim();
  const port = await freePort();
  const command = [
    ...["cluster", "join", token, "--node-id", "joined", "--confirm-reads"],
    ...["--data-dir", temporaryFolder(), "--kek", `file:${join(cluster.folder, "state/kek")}`],
    ...["--port", String(port), "--peer-port", String(await freePort()), "--admin-port", "0"],
  ];
  for (const flag of ["--etcd-root=/mistyped", "--group=0"])
    expect((await runProgram([...command, flag])).output).toContain("CLUSTER_OTHER");
  const ended = runProgram(command);
  const direct = new Redis({ port, maxRetriesPerRequest: null, retryStrategy: () => 100 });
  direct.on("error", () => {});
  await direct.cluster("FAILOVER");
  await expect.poll(async () => (await direct.role())[0]).toBe("master");
  expect(await direct.get("{a}1")).toBe("x");
  direct.disconnect();
  await ask(asked, "remove", "joined");
  expect((await ended).status).toBe(0);
});

test("groups: a blocked client learns of a move, also during CLIENT PAUSE", async () => {
  const leader = await cluster.leader(cluster.nodes.filter(({ name }) => name.startsWith("node")));
  const waiting = new Redis(leader.port);
  const other = new Redis(leader.port);
  const reply = waiting.blpop("bar", 0).catch((error: Error) => error.message);
  await expect.poll(() => other.info("clients")).toMatch(/blocked_clients:1/);
  await other.client("PAUSE", 4000);
  await ask(leader, "move", "--from", "0", "--to", "1", "--slots", "5061");
  expect(await reply).toMatch(/^MOVED 5061 /);
  await ask(leader, "move", "--from", "1", "--to", "0", "--slots", "5061");
  for (const one of [waiting, other]) one.disconnect();
});

test("groups: a moving slot loses no element that is popped for a blocked client", async () => {
  const workers = [1, 2, 3, 4].map(() => connect(true));
  const taken: number[] = [];
  const working = workers.map(async (worker) => {
    const next = async () => Number((await worker.brpop("{bar}jobs", 0))?.[1]);
    for (let job = await next(); job !== -1; job = await next()) taken.push(job);
    worker.disconnect();
  });
  let pushed = 0;
  let isMoving = true;
  const pushing = [1, 2].map(async () => {
    while (isMoving) await client.lpush("{bar}jobs", pushed++);
  });
  for (const [from, to] of ["01", "10"])
    await ask(cluster.nodes[0], "move", "--from", from, "--to", to, "--slots", "5061");
  isMoving = false;
  await Promise.all(pushing);
  await client.lpush("{bar}jobs", ...workers.map(() => -1));
  await Promise.all(working);
  expect(taken.sort((one, other) => one - other)).toEqual([...Array(pushed).keys()]);
});

test("groups: an import gives each group its keys and changes", { tags: "redis8" }, async () => {
  const peer = await startPeer("redis8", ["--repl-diskless-sync-delay", "0"]);
  const source = new Redis({ port: peer.port });
  const to = ["--to", `redis://127.0.0.1:${cluster.nodes[0].port}`];
  const words = commandOf(["import", `redis://127.0.0.1:${peer.port}`, ...to]);
  await Promise.all(names.map((name) => source.set(name, 1, "EX", 9000)));
  const checked = await new Process([...words, "--check"]).ended;
  expect(checked.output).toContain("a standalone server, but the target is in cluster mode");
  const following = new Process([...words, "--flush"]);
  await until(() => !following.alive || following.output.includes("follows the source"));
  await source.multi(names.map((name) => ["incr", name])).exec();
  await source.del(names.slice(0, 10));
  // A group refuses the pattern, so the import reads the result from the source.
  await source.rpush("{k}", 10, 11);
  await source.sort("{k}", "GET", "key:*", "STORE", "{k}");
  const { status, output } = await new Process([...words, "--finish", "--compare"]).ended;
  expect([status, output]).toEqual([0, expect.stringContaining("31 keys: no difference")]);
  await following.ended;
  expect(await client.get(names[39])).toBe("2");
  expect(await client.ttl(names[39])).toBeLessThanOrEqual(9000);
  const scan = [...words, "--method", "scan"];
  const suspended = new Process([...scan, "--flush"]);
  await until(() => !suspended.alive || suspended.output.includes("follows the source"));
  suspended.signal("SIGSTOP");
  await source.multi(names.map((name) => ["incr", name])).exec();
  const replacing = await new Process([...scan, "--finish", "--compare"]).ended;
  await Promise.all(names.map((name) => client.set(name, "new")));
  suspended.signal("SIGCONT");
  expect(replacing.output).toContain("41 keys: no difference");
  expect((await suspended.ended).output).toContain("IMPORT_TAKEN_OVER");
  for (const name of names) expect(await client.get(name)).toBe("new");
  source.disconnect();
  await peer.stop();
});

test("groups: slots move while clients write, also if a leader dies meanwhile", async () => {
  const writer = connect(true);
  const written = new Map(names.map((name) => [`list:${name}`, [] as string[]]));
  const open = new Set<string>();
  let over = false;
  const write = async (): Promise<void> => {
    for (let n = 0; !over; n++)
      for (const [name, values] of written) {
        await pause(writePauseMs);
        await writer.rpush(name, n).then(
          () => values.push(String(n)),
          () => open.add(`${name} ${n}`),
        );
      }
  };
  const writing = write();
  const asked = cluster.nodes.find(({ name }) => name.startsWith("node")) as ListedProcess;
  const others = cluster.nodes.filter(({ name }) => name.startsWith("group-1"));
  expect(await ask(asked, "move", "--from", "0", "--to", "1", "--count", "8192")).toMatch(
    /group 1 now owns the slots 0-8191/,
  );
  const killed = pause(500).then(async () => cluster.kill(await cluster.leader(others)));
  await ask(asked, "balance");
  await killed;
  expect(await ask(asked, "slots")).toMatch(/ 0 .* 8192 .*\n.* 1 .* 8192 /);
  over = true;
  await writing;
  const plan = await ask(asked, "balance", "--by", "bytes", "--dry-run");
  expect(plan).toMatch(/ 0 +8192 +[\d.]+ KiB.*\n +1 +8192 +[\d.]+ KiB/);
  for (const [name, values] of written) {
    const found = (await writer.lrange(name, 0, -1)).filter((n) => !open.has(`${name} ${n}`));
    expect([name, found]).toEqual([name, values]);
  }
  writer.disconnect();
});

test("groups: no acknowledged write is lost when leaders and then all processes die", async () => {
  const counts = new Map(names.map((name) => [`count:${name}`, 0]));
  let over = false;
  const count = async (): Promise<void> => {
    while (!over)
      for (const name of counts.keys()) {
        await pause(writePauseMs);
        await client.incr(name).then(
          (value) => counts.set(name, value),
          () => pause(50),
        );
      }
  };
  const counting = count();
  const progress = (): Promise<void> => {
    const before = new Map(counts);
    return until(() => [...before].every(([name, value]) => counts.get(name)! > value + 1));
  };
  await progress();
  for (const group of [/^node/, /^group-1/]) {
    const nodes = cluster.nodes.filter(({ name }) => group.test(name));
    await cluster.kill(await cluster.leader(nodes));
    await progress();
  }
  over = true;
  await counting;
  client.disconnect();
  await cluster.crash();
  cluster = await LocalCluster.start(cluster.folder, flags, defaultFailureTimeout);
  client = connect();
  for (const [name, value] of counts) {
    expect(value).toBeGreaterThan(0);
    // An increment without a reply may have been executed.
    expect(Number(await client.get(name))).toBeGreaterThanOrEqual(value);
  }
});

test("groups: any node serves any queue, also while the leader of group 0 fails", async () => {
  const far = cluster.nodes[3];
  const key: Key = JSON.parse(await administer(far, "access-keys", "create", "default", "--json"));
  const wrong = sqsAt(sqsPorts[3], { ...key, secret: "wrong" });
  await expect(wrong.listQueues()).rejects.toThrow("does not match");
  const clients = sqsPorts.map((port) => sqsAt(port, key));
  await clients[2].createQueue({ QueueName: "plain" });
  await clients[3].createQueue({ QueueName: "ordered.fifo", Attributes: { FifoQueue: "true" } });
  let turn = 0;
  const any = () => clients[turn++ % clients.length];
  const loads = ["plain", "ordered.fifo"].map((name) => new QueueLoad(any, name, "m"));
  const progress = async (): Promise<void> => {
    const before = loads.map(({ deleted }) => deleted.size);
    await until(() => loads.every(({ deleted }, n) => deleted.size > before[n] + 20));
  };
  for (let kills = sized(1, 10); kills > 0; kills--) {
    await progress();
    await cluster.kill(await cluster.leader(cluster.nodes.slice(0, 2)));
  }
  await progress();
  await until(() => Promise.all(clients.map((one) => one.listQueues())).then(Boolean, () => false));
  expect(await Promise.all(loads.map((load) => load.end()))).toEqual([[], []]);
  expect(await administer(far, "queues", "list")).toMatch(/ordered.fifo +0 +0 +0/);
  await until(() => ask(far, "doctor", "--deep").then(Boolean, () => false));
});

test("groups: a group is removed once an equal one has its slots, and then exits", async () => {
  // Restarts change the order of the nodes, and a removed group still lists itself.
  const [asked] = cluster.nodes.filter(({ name }) => !/^group-1/.test(name));
  const run = (...words: string[]): Promise<string> => ask(asked, ...words).catch(String);
  const leader = await cluster.leader(cluster.nodes.filter(({ name }) => /^group-1/.test(name)));
  const direct = await Client.open({ port: leader.port });
  const library = "#!lua name=l\nredis.register_function('f', function() end)";
  await direct.call("FUNCTION", "LOAD", library);
  await direct.call("ACL", "SETUSER", "ann");
  direct.close();
  const move = ["move", "--from", "1", "--to", "0", "--count", "8192"];
  expect(await run("remove-group", "1")).toMatch(/GROUP_REMOVAL_REFUSED.*owns the slots/);
  expect(await run("remove-group", "1", "--force")).toMatch(/do not own all slots/);
  expect(await run(...move)).toMatch(/SLOTS_GROUPS_DIFFER.*ACL users and functions/);
  expect(await run(...move, "--force")).toMatch(/group 0 now owns/);
  // The command also works through a node that it shuts out.
  let output = "";
  await until(async () => {
    output = await ask(leader, "remove-group", "1").catch(String);
    return !output.includes("GROUP_REMOVAL_REFUSED");
  });
  expect(output).toMatch(/^group 1 has been removed/m);
  await until(() => cluster.nodes.every(({ name }) => !/^group-1/.test(name)));
  const log = readFileSync(join(cluster.folder, `${leader.name}.log`), "utf8");
  expect(log).toContain("[GROUP_REMOVED]");
  await until(async () => !/^ +1 /m.test(await run("slots")));
  expect(await run("move", "--from", "0", "--to", "1", "--count", "1")).toMatch(/GROUP_UNKNOWN/);
  expect(await run("remove-group", "1")).toMatch(/has been removed/);
});
