// Goal: an import without PSYNC never reports success if it may have missed a change, whatever the
// service hides and whatever happens to the source or to the import's process.
// Method: real servers whose ACL hides commands.
// @module-tag redis8
// @module-tag valkey

import { expect, test } from "vitest";
import { ScanSource } from "../../src/import/scan/source.ts";
import { readStream } from "../../src/import/scan/stream-by-type.ts";
import { until } from "../../src/platform/testing/wait.ts";
import { RawClient } from "../differential/client.ts";
import {
  closers,
  ends,
  following,
  importer,
  noStatistics,
  noTracking,
  notifying,
  type Source,
  say,
  startHosted,
  target,
} from "../support/import.ts";
import { startPeer } from "../support/peers.ts";
import { freePort, Server } from "../support/server.ts";

test.each([
  ["disabled", "", ""],
  ["enabled only for strings", "E$g", ""],
  ["testable only for strings", "E$g", "-@write +set +del"],
])("hosted import: notifications that are %s are no feed", async (_, events, rights) => {
  const rules = `${noTracking} ${rights}`;
  const source = await startHosted("redis8", rules, "--notify-keyspace-events", events);
  await source.run("HSET a b c");
  await say(target, "SET own 1");
  expect(await ends(1, source.url, "--flush")).toContain("IMPORT_NO_CHANGE_FEED");
  expect(await say(target, "EXISTS own")).toBe(":1");
  expect(await ends(0, source.url, "--flush", "--finish", "--compare")).toContain("whole copy");
  expect(await say(source.client, "DBSIZE")).toBe(":1");
});

test("hosted import: notifications that end are noticed", async () => {
  const source = await startHosted("redis8", `${noTracking} ${noStatistics}`, ...notifying);
  const first = await following(source.url, "--flush");
  await source.client.call("CONFIG", "SET", "notify-keyspace-events", "");
  expect((await first.ended).output).toContain("IMPORT_NO_CHANGE_FEED");
});

test.each([
  ["a flush", ["--databases", "1"], "FLUSHALL"],
  ["a swap", [], "SWAPDB 0 1"],
])("hosted import: without statistics, %s is not missed", async (_, flags, command) => {
  const source = await startHosted(
    "redis8",
    `${noTracking} ${noStatistics}`,
    ...notifying,
    ...flags,
  );
  await source.run("SET a 0", "SELECT 1", "SET a 1", "SELECT 0");
  await following(source.url, "--flush");
  await source.run(command);
  await ends(0, source.url, "--finish", "--compare");
});

test("hosted import: the target's idle timeout causes no second copy", async () => {
  const flags = [...notifying, "--databases", "1"];
  const source = await startHosted("redis8", `${noTracking} ${noStatistics}`, ...flags);
  await source.run("SET a 1");
  const first = await following(source.url, "--flush");
  await say(target, "CONFIG SET timeout 11");
  closers.push(() => say(target, "CONFIG SET timeout 0"));
  // A blocked client does not time out.
  await say(target, "BLPOP absent 13");
  await ends(0, source.url, "--finish");
  expect((await first.ended).output).not.toContain("copied again");
});

test("hosted import: without a feed or statistics, a writer is noticed", async () => {
  const source = await startHosted(
    "redis8",
    `${noTracking} ${noStatistics} -psubscribe -pexpiretime`,
  );
  await source.run("SET timed 1 EX 9000");
  const timer = source.repeat("INCR a", 20);
  expect(await ends(1, source.url, "--flush", "--finish")).toContain("IMPORT_SOURCE_CHANGES");
  clearInterval(timer);
  await ends(0, source.url, "--finish", "--compare");
});

test("hosted import: a process that takes over deletes what the source has deleted", async () => {
  const source = await startHosted("valkey");
  await source.run("SET gone 1", "SET kept 1");
  const first = await following(source.url, "--flush");
  expect(await ends(1, source.url)).toContain("IMPORT_TAKEN_OVER");
  first.signal("SIGSTOP");
  await source.run("DEL gone", "SET kept 2");
  await ends(0, source.url, "--finish", "--compare");
  await say(target, "SET kept new");
  first.signal("SIGCONT");
  expect((await first.ended).output).toContain("IMPORT_TAKEN_OVER");
  expect(await say(target, "GET kept")).toBe("$3\r\nnew");
});

test("hosted import: large values are read in pages, also during a write pause", async () => {
  const source = await startHosted("redis8");
  const fill = (command: string) =>
    source.client.call(
      "EVAL",
      `for n = 1, 70000 do local v = string.rep('x', 130) .. n; redis.call(${command}) end`,
      "0",
    );
  for (const command of [
    "'rpush', 'l', v",
    "'sadd', 's', v",
    "'zadd', 'z', n / 3, v",
    "'hset', 'h', n, v",
  ])
    await fill(command);
  await source.run("HPEXPIREAT h 4000000000000 FIELDS 1 7");
  await following(source.url, "--flush");
  await source.run("LPOP l", "CLIENT PAUSE 300000 WRITE");
  await ends(0, source.url, "--finish");
  expect(await say(source.client, "INFO commandstats")).not.toContain("cmdstat_dump");
  await source.run("CLIENT UNPAUSE", "ACL SETUSER default +@all");
  await ends(0, source.url, "--compare", "--method", "psync");
});

test.each(["", "-info"])("hosted import: a replica ends in no success (%s)", async (rules) => {
  const source = await startHosted("redis8", rules);
  await source.run("SET a 1");
  const first = await following(source.url, "--flush");
  await source.run(`REPLICAOF 127.0.0.1 ${await freePort()}`);
  expect(await ends(1, source.url, "--finish")).toContain("it is a replica");
  first.signal("SIGKILL");
  await source.run("REPLICAOF NO ONE", "INCR a");
  await ends(0, source.url, "--finish", "--compare");
});

test("hosted import: a source that has lost its data does not empty the target", async () => {
  const source = await startHosted("redis8");
  await source.run("MSET a 1 b 1 c 1");
  const first = await following(source.url, "--flush");
  first.signal("SIGSTOP");
  await source.stop();
  const hiding = ["--rename-command", "PSYNC", ""];
  closers.push((await startPeer("redis8", hiding, source.port)).stop);
  // The application is faster than the import.
  const client = await RawClient.open(source.port);
  closers.push(() => client.close());
  await say(client, "MSET a 2 d 1 e 1 f 1");
  first.signal("SIGCONT");
  await until(() => !first.alive || first.output.split("follows the source").length > 2);
  expect(first.output).toContain("IMPORT_CHANGES_MISSING");
  expect(await say(target, "EXISTS a b c")).toBe(":3");
});

test("hosted import: a writer of commands that Strongroom lacks is noticed", async () => {
  const source = await startHosted("redis8");
  source.repeat("ARSET array 0 x", 20);
  const output = await ends(1, source.url, "--flush", "--finish", "--skip-unsupported");
  expect(output).toContain("IMPORT_SOURCE_CHANGES");
});

test("hosted import: a writer that was noticed cannot hide in its own pauses", async () => {
  const source = await startHosted("redis8");
  await source.run("SET a 1");
  const timer = source.repeat("INCR a", 20);
  const child = importer(source.url, "--flush", "--finish");
  await until(() => child.output.includes("checking that the writes have stopped"));
  // Each check of the counters opens a connection. After three more, the cut-over has seen a write.
  const connections = async () =>
    Number(/connections_received:(\d+)/.exec(await say(source.client, "INFO stats"))?.[1]);
  const before = await connections();
  await expect.poll(connections).toBeGreaterThan(before + 2);
  clearInterval(timer);
  source.repeat("INCR a", 3000);
  expect((await child.ended).output).toContain("IMPORT_SOURCE_CHANGES");
});

test("hosted import: the request of a --finish that was killed lapses", async () => {
  const source = await startHosted("redis8");
  const first = await following(source.url, "--flush");
  const timer = source.repeat("INCR a", 20);
  const record = () => say(target, "GET strongroom:import");
  const finisher = importer(source.url, "--finish");
  await expect.poll(record).toContain('"finisher":');
  finisher.signal("SIGKILL");
  clearInterval(timer);
  // Now the import cannot answer the request, as during a long copy.
  await source.run("CLIENT PAUSE 300000 ALL");
  await expect.poll(record).not.toContain('"finisher":');
  expect(first.alive).toBe(true);
});

test("hosted import: a key named like the progress record is reported", async () => {
  const source = await startHosted("redis8");
  await source.run("SET strongroom:import own", "SELECT 1", "SET strongroom:import other");
  expect(await ends(1, source.url, "--flush", "--finish")).toContain("IMPORT_DATA_UNSUPPORTED");
  const output = await ends(
    0,
    source.url,
    "--flush",
    "--finish",
    "--skip-unsupported",
    "--compare",
  );
  expect(output).toContain('skipped: key "strongroom:import" in database 0');
  expect(output).toContain("compared 1 keys");
});

test("hosted import: a stream is not lost if a group is destroyed while it is read", async () => {
  const { port, run } = await startHosted("redis8");
  await run("XADD jobs 1-1 a b", "XGROUP CREATE jobs gone 0", "XGROUP CREATE jobs kept 0");
  const source = await ScanSource.open({ host: "127.0.0.1", port, tls: null, login: [] });
  closers.push(() => source.client.close());
  const exchange = source.client.exchange.bind(source.client);
  source.client.exchange = async (commands) => {
    if (commands[0][0] === "XPENDING") await run("XGROUP DESTROY jobs gone");
    return exchange(commands);
  };
  const { parts } = await readStream(source, Buffer.from("jobs"), () => {});
  expect(String(Buffer.concat(parts)).match(/gone|kept/g)).toEqual(["kept"]);
});

test.each(["", "-dump -memory"])(
  "hosted import: JSON documents and search indexes move (%s)",
  async (rules) => {
    // These builds of Redis and Valkey have no modules, so another node is the source.
    const source = await new Server().start();
    const client = await RawClient.open(source.port);
    closers.push(
      () => source.kill(),
      () => client.close(),
    );
    await say(client, 'JSON.SET doc $ {"a":[1.5,1e300,9007199254740993],"b":"\\u00e9"}');
    await say(client, "FT.CREATE people ON JSON SCHEMA $.b AS b TAG");
    expect(await say(client, `ACL SETUSER default ${rules}`.trim())).toBe("+OK");
    const words = [`redis://127.0.0.1:${source.port}`, "--method", "scan"];
    const first = await following(...words, "--flush");
    await say(client, "JSON.ARRAPPEND doc $.a null");
    await say(client, "EXPIRE doc 9000");
    await say(client, "FT.ALTER people SCHEMA ADD $.a[0] AS a NUMERIC");
    await say(client, "FT.ALIASADD everyone people");
    await ends(0, ...words, "--finish", "--compare");
    expect(await say(target, "JSON.GET doc")).toBe(await say(client, "JSON.GET doc"));
    expect((await first.ended).output).toContain('created the search index "people"');
    expect(await say(target, "FT.SEARCH everyone @a>1 NOCONTENT DIALECT 2")).toMatch(/^\*2\s+:1\s/);
  },
);

test("hosted import: all masters of a cluster are found without INFO", async () => {
  const nodes: Source[] = [];
  for (const range of ["0 8000", "8001 16383"]) {
    const bus = `${await freePort()}`;
    const flags = ["--cluster-enabled", "yes", "--cluster-port", bus];
    const one = await startHosted("redis8", "-info", ...flags);
    await one.run(`CLUSTER ADDSLOTSRANGE ${range}`);
    await nodes[0]?.run(`CLUSTER MEET 127.0.0.1 ${one.port} ${bus}`);
    nodes.push(one);
  }
  for (const { client } of nodes)
    await expect.poll(() => say(client, "CLUSTER INFO")).toContain("state:ok");
  await nodes[0].run("SET b 1");
  await nodes[1].run("SET a 1");
  await ends(0, nodes[0].url, "--flush", "--finish");
  expect(await say(target, "EXISTS a b")).toBe(":2");
});

test("hosted import: a cluster moves through a failover and a slot migration", async () => {
  const nodes: Source[] = [];
  const ids: string[] = [];
  for (const range of ["0 8000", "8001 16383", ""]) {
    const bus = `${await freePort()}`;
    const one = await startHosted(
      "redis8",
      "",
      "--cluster-enabled",
      "yes",
      "--cluster-port",
      bus,
      "--masteruser",
      "admin",
      "--masterauth",
      "any",
    );
    // A master refuses its vote if the replica has missed the resolution of equal epochs.
    await one.run(`CLUSTER SET-CONFIG-EPOCH ${nodes.length + 1}`);
    if (range !== "") await one.run(`CLUSTER ADDSLOTSRANGE ${range}`);
    await nodes[0]?.run(`CLUSTER MEET 127.0.0.1 ${one.port} ${bus}`);
    nodes.push(one);
    ids.push((await say(one.client, "CLUSTER MYID")).slice(-40));
  }
  const [low, high, spare] = nodes;
  await expect.poll(() => say(spare.client, `CLUSTER REPLICATE ${ids[1]}`)).toBe("+OK");
  for (const { client } of nodes) {
    await expect.poll(() => say(client, "CLUSTER INFO")).toContain("state:ok");
    // Masters ignore the failover of a node until gossip has told them that it is a replica.
    await expect.poll(() => say(client, "CLUSTER NODES")).toContain(`slave ${ids[1]}`);
  }
  await low.run("SET b 1");
  await high.run("SET a 1");
  await expect.poll(() => say(spare.client, "INFO replication")).toContain("link_status:up");
  const first = await following(high.url, "--flush");
  await spare.run("CLUSTER FAILOVER");
  await expect.poll(() => say(spare.client, "INCR a")).toBe(":2");
  // The key "b" is in slot 3300.
  await expect.poll(() => say(low.client, `CLUSTER SETSLOT 3300 MIGRATING ${ids[2]}`)).toBe("+OK");
  await spare.run(`CLUSTER SETSLOT 3300 IMPORTING ${ids[0]}`);
  await low.run(`MIGRATE 127.0.0.1 ${spare.port} b 0 60000`);
  for (const one of [spare, low]) await one.run(`CLUSTER SETSLOT 3300 NODE ${ids[2]}`);
  await spare.run("INCR b");
  await expect.poll(() => say(target, "GET b")).toBe("$1\r\n2");
  await ends(0, high.url, "--finish", "--compare");
  expect(await say(target, "GET a")).toBe("$1\r\n2");
  expect((await first.ended).status).toBe(0);
});
