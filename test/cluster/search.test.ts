// Goal: the cluster clients of node-redis, redis-py and RedisVL search all groups, also while slots
// migrate and after a failover, and the nodes never send each other a document in plaintext.
// Method: `npm run cluster` with two groups of two nodes.
// @module-tag etcd
// @module-tag searchClients
import { join } from "node:path";
import { createCluster } from "redis";
import { expect, onTestFinished, test } from "vitest";
import { pause, until } from "../../src/platform/testing/wait.ts";
import { LocalCluster } from "../support/cluster.ts";
import { Client } from "../support/resp.ts";
import { Process, root, runProgram } from "../support/server.ts";

const count = 300;
const flags = ["--nodes", "2", "--groups", "2"];
const python = join(root, ".search-clients/bin/python");

async function runPython(port: number, phase: "write" | "read"): Promise<void> {
  const script = join(root, "test/clients/search/cluster_clients.py");
  const argv = [python, script, `${port}`, phase];
  const { status, output } = await new Process(argv).ended;
  expect(status, output).toBe(0);
}

async function connect(cluster: LocalCluster) {
  const rootNodes = cluster.nodes.map(({ port }) => ({ url: `redis://127.0.0.1:${port}` }));
  const client = createCluster({ rootNodes });
  client.on("error", () => {});
  await client.connect();
  onTestFinished(() => client.destroy());
  return client;
}

/** node-redis sends each of these commands to a random node. */
async function expectAll({ ft }: Awaited<ReturnType<typeof connect>>): Promise<void> {
  const options = { SORTBY: { BY: "n", DIRECTION: "DESC" }, LIMIT: { from: 1, size: 2 } } as const;
  const { total, documents } = await ft.search("node", "@text:words", options);
  expect([total, documents.map(({ value }) => value.n)]).toEqual([count, [298, 297]]);
  expect(Number((await ft.info("node")).num_docs)).toBe(count);
  let page = await ft.aggregateWithCursor("node", "*", { LOAD: "@n", COUNT: 70 });
  const rows = [...page.results];
  while (Number(page.cursor) !== 0) {
    page = await ft.cursorRead("node", page.cursor);
    rows.push(...page.results);
  }
  expect([rows.length, new Set(rows.map(({ n }) => n)).size]).toEqual([count, count]);
}

/** A follower relays these commands, so the pipeline's order must survive two hops. */
async function expectRawCommands(cluster: LocalCluster): Promise<void> {
  for (const { port } of cluster.nodes) {
    const monitor = await Client.open({ port });
    const client = await Client.open({ port });
    await monitor.call("MONITOR");
    const lines = ["FT.ALIASUPDATE a node", "FT.SEARCH a * LIMIT 0 0", "FT.ALIASDEL a", "PING"];
    const replies = await Promise.all(client.sendAll(lines.map((line) => line.split(" "))));
    expect(replies.map(String)).toEqual(["OK", `${count}`, "OK", "PONG"]);
    await client.call("MULTI");
    await client.call("FT.SEARCH", "node", "*");
    expect(String(await client.send("EXEC"))).toMatch(/not allowed in a transaction/);
    for (const each of [monitor, client]) each.close();
  }
}

async function moveSlots({ nodes: [{ name, dataDir }], folder }: LocalCluster): Promise<string> {
  const place = ["--data-dir", dataDir, "--state-dir", join(folder, "state", name)];
  const words = ["cluster", "move", "--from", "0", "--to", "1", "--count", "4000"];
  return (await runProgram([...words, ...place])).output;
}

test("search: cluster clients get the answers of all groups", async () => {
  const cluster = await LocalCluster.start(undefined, flags);
  onTestFinished(() => cluster.crash());
  const client = await connect(cluster);
  const schema = { "$.n": { type: "NUMERIC", AS: "n" }, "$.text": { type: "TEXT", AS: "text" } };
  await client.ft.create("node", schema as never, { ON: "JSON", PREFIX: "node:" });
  const store = (n: number) => client.json.set(`node:${n}`, "$", { n, text: "some words" });
  await Promise.all(Array.from({ length: count }, (_, n) => store(n)));
  await runPython(cluster.nodes[0].port, "write");
  await expectAll(client);
  await expectRawCommands(cluster);

  let isMoving = true;
  const moved = moveSlots(cluster).finally(() => {
    isMoving = false;
  });
  for (; isMoving; await pause(200)) await expectAll(client);
  expect(await moved).toMatch(/group 1 now owns/);

  const others = cluster.nodes.filter(({ name }) => name.startsWith("group-1"));
  await cluster.kill(await cluster.leader(others));
  await expectAll(await connect(cluster));
  await runPython(cluster.nodes[0].port, "read");
});

test("search: only the clients' own packets contain plaintext", { tags: "root" }, async () => {
  const marker = `plaintext${process.pid}x`;
  const script = join(root, "test/clients/search/watch_packets.py");
  const watcher = new Process([python, script, marker]);
  onTestFinished(() => void watcher.signal("SIGKILL"));
  await until(() => watcher.output.includes("watching"));
  const cluster = await LocalCluster.start(undefined, flags);
  onTestFinished(() => cluster.crash());
  const client = await connect(cluster);
  await client.ft.create(marker, { [marker]: "TEXT" }, { PREFIX: marker });
  for (let n = 0; n < 20; n++) await client.hSet(`${marker}${n}`, marker, `${marker} ${n}`);
  expect(await moveSlots(cluster)).toMatch(/group 1 now owns/);
  for (let n = 0; n < 20; n++) expect((await client.ft.search(marker, marker)).total).toBe(20);
  // The watcher reports packets in order, so it has seen all others once it reports this one.
  const last = await Client.open({ port: cluster.nodes[0].port });
  const before = watcher.output.length;
  await last.call("ECHO", marker);
  last.close();
  await until(() => watcher.output.length > before);
  const clientPorts = cluster.nodes.map(({ port }) => `${port}`);
  const seen = [...watcher.output.matchAll(/^ports (\d+) (\d+)$/gm)].map((row) => row.slice(1));
  expect(seen.length).toBeGreaterThan(2);
  expect(seen.filter((ports) => !ports.some((port) => clientPorts.includes(port)))).toEqual([]);
});
