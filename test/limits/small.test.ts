// Goal: a node with 192 MiB and an almost full key index survives requests and loads at its own
// limits and far above them, and starts again afterwards.
// Method: the short run takes a sample of the requests that are sized for 1 GiB.
import { readFileSync } from "node:fs";
import { expect, onTestFinished, test } from "vitest";
import { sized } from "../../src/platform/testing/sized.ts";
import { startProgram } from "../support/program.ts";
import { Server } from "../support/server.ts";
import { shownMemory } from "../support/shown-memory.ts";
import { bytes, type Container, limitsIn, mebibyte, times } from "./container.ts";
import { clientLoads, dataLoads, searchLoads } from "./loads.ts";
import { requests } from "./requests.ts";
import { fillAll, openContainer, restart, run } from "./steps.ts";

const longRun = { timeout: sized(900_000, 3_600_000) };

async function openFull(): Promise<Container> {
  const node = await openContainer(192);
  for (let first = 0; first < 260_000; first += 10_000) {
    const writes = times(10_000, (n) => ["SET", `key:${first + n}`, "v".repeat(100)]);
    expect(await node.send(writes)).not.toMatch(/-|closed/);
  }
  await node.check("the keys");
  return node;
}

const megabyte = "local s = ('x'):rep(1e3):rep(1e3) local t = {} for n = 1, 60 do t[n] = s end";
const greedyScripts = [
  "local t = {} for n = 1, 1e7 do t[n] = 'x' .. n end",
  "local s = 'x' for n = 1, 27 do s = s .. s end",
  `${megabyte} return #table.concat(t)`,
  `${megabyte} return #cjson.encode(t)`,
  `${megabyte} return #cmsgpack.pack(t)`,
  `${megabyte} return t`,
];

test("192 MiB: each request fits or is refused", longRun, async () => {
  const node = await openFull();
  for (const [n, request] of requests.entries()) {
    expect.soft(await run(node, request), request.name).not.toContain("closed");
    await node.check(request.name);
    if (sized(n > 3, false)) continue;
    expect.soft(await run(node, request, "k", limitsIn(1024))).not.toContain("closed");
    await node.check(`${request.name} of a larger node`);
  }
  for (const source of greedyScripts) {
    const reply = await node.send([["EVAL", source, 1, "key:0"]]);
    expect.soft(reply, source).toMatch(/SCRIPT_TOO_LARGE.*the limit is 8 MiB/);
    await node.check(source);
  }
  const library = "#!lua name=greedy\nlocal s = 'x' for n = 1, 27 do s = s .. s end";
  expect(await node.send([["FUNCTION", "LOAD", library]])).toContain("SCRIPT_TOO_LARGE");
  await node.send([["EVAL", `local t = {${"{},".repeat(600_000)}}`, 1, "key:0"]]);
  await node.check("loading large code");
  await node.send(times(1000, (n) => ["EVAL", `return ${n}`, 1, "key:0"]));
  await node.check("many scripts");
  await restart(node, "the requests");
});

test("192 MiB: each load fits, and so does the largest value beside it", longRun, async () => {
  const node = await openFull();
  await fillAll(node, { "a full cache": dataLoads["a full cache"] });
  for (const [name, fill] of Object.entries(clientLoads)) {
    await fillAll(node, { [name]: fill });
    await node.send([["SET", "k", bytes(2 * mebibyte)]]);
    await node.check(`a value beside ${name}`);
    node.disconnect();
  }
  await restart(node, "the loads");
});

test("192 MiB: full search indexes fit beside a full cache", longRun, async () => {
  // The definitions alone can fill the memory for search.
  for (const names of [["a full catalog"], ["full indexes", "the most cursors"]]) {
    const node = await openContainer(192);
    await fillAll(node, { "a full cache": dataLoads["a full cache"] });
    for (const name of names) await fillAll(node, { [name]: searchLoads[name] });
    await restart(node, names[0]);
    await node.kill();
  }
});

test("192 MiB: the error for a large value names the memory that it needs", async () => {
  const node = await openContainer(192);
  const large = ["SET", "k", bytes(3 * mebibyte)];
  const replies = await node.send([
    large,
    ["MULTI"],
    ["SET", "k", 1],
    large,
    ["EXEC"],
    ["GET", "k"],
  ]);
  expect(replies).toMatch(
    /^-ERR .COMMAND_TOO_LARGE.*2 MiB for a value.*216 MiB.*EXECABORT.* .-1 $/,
  );
});

test("192 MiB: a Redis replica that reads nothing is disconnected in time", longRun, async () => {
  const node = await openContainer(192, ["--redis-replicas", "redis-7.4"]);
  await node.send([["CONFIG", "SET", "repl-backlog-size", "256mb"]]);
  node.connect().write([["PSYNC", "?", -1]]);
  const isAttached = async (): Promise<boolean> =>
    (await node.send([["INFO", "replication"]])).includes("redis_replica0");
  await expect.poll(isAttached, { timeout: 60_000 }).toBe(true);
  for (let round = 0; round < 10; round++)
    await node.send(times(100, (n) => ["SET", `k${n}`, bytes(100_000)]));
  await node.check("a stalled replica");
  await expect.poll(isAttached, { timeout: 60_000 }).toBe(false);
});

test("192 MiB: the kernel would kill a command before it kills the node", async () => {
  const environment = shownMemory(192);
  const server = new Server({ environment });
  onTestFinished(() => server.kill());
  await server.start();
  const scoreOf = (pid: unknown) => Number(readFileSync(`/proc/${pid}/oom_score_adj`, "latin1"));
  const words = ["cli", "--port", String(server.port), "BLPOP", "none", "0"];
  const beside = startProgram(words, { environment });
  const elsewhere = startProgram(words);
  onTestFinished(() => [beside, elsewhere].forEach((one) => void one.signal("SIGKILL")));
  const client = await server.client();
  await expect.poll(() => client.call("INFO", "clients")).toContain("blocked_clients:2");
  const scores = [beside, elsewhere, server.process].map((one) => scoreOf(one?.child.pid));
  expect(scores).toEqual([1000, scoreOf("self"), scoreOf("self")]);
});

test("128 MiB: a new database is refused, whereas an existing one starts with a risk", async () => {
  const options = { environment: shownMemory(128) };
  const server = new Server(options);
  onTestFinished(() => server.kill());
  await server.refused();
  expect(server.process?.output).toMatch(/MEMORY_TOO_SMALL.*128 MiB.*192 MiB/s);
  options.environment = shownMemory(183);
  await server.start();
  await server.untilPrinted("memory    183 MiB, for 249036 keys and values of up to 1 MiB");
  expect(server.process?.output).not.toContain("little-memory");
  await server.kill();
  options.environment = shownMemory(128);
  await server.start();
  await server.untilPrinted("little-memory");
});
