// Goal: a script gets the answers that a client gets, although it runs on every replica.
// Method: the same calls to Redis 8.8 and to a node, with subscribers and a monitor on both.
// @module-tag redis8
import { Redis } from "ioredis";
import { expect, onTestFinished, test } from "vitest";
import { until } from "../../src/platform/testing/wait.ts";
import { nodeOfTests, redisOfTests } from "./redis.ts";

const servers = [redisOfTests(), nodeOfTests()];

/** Runs the steps on both servers, and compares their results. @returns the node's. */
async function both<Result>(steps: (open: () => Redis) => Promise<Result>): Promise<Result> {
  const results: Result[] = [];
  for (const { port } of servers) {
    const open = (): Redis => {
      const client = new Redis({ port, disableClientInfo: true, enableReadyCheck: false });
      onTestFinished(() => client.disconnect());
      return client;
    };
    await open().flushall();
    results.push(await steps(open));
  }
  expect(results[1]).toEqual(results[0]);
  return results[1];
}

test("script answers: PUBLISH and PUBSUB NUMSUB count the subscribers", async () => {
  const counts = await both(async (open) => {
    await open().subscribe("news");
    await open().subscribe("news", "fixed");
    await open().psubscribe("n*");
    const client = open();
    const publish = "return redis.call('publish', ARGV[1], 'm')";
    const few = [await client.eval("return redis.call('publish', 'fixed', 'm')", 0)];
    await open().subscribe(...Array.from({ length: 50 }, (_, n) => `many${n}`));
    for (const name of ["news", "many7", "nobody", "other"])
      few.push(await client.eval(publish, 0, name));
    return [
      ...few,
      await client.eval_ro("return redis.call('pubsub', 'numsub', ARGV[1])", 0, "news"),
    ];
  });
  expect(counts).toEqual([1, 3, 1, 1, 0, ["news", 2]]);
});

test("script answers: a script counts the subscribers of a channel that it computes", async () => {
  const counts = await both(async (open) => {
    await open().subscribe(...Array.from({ length: 300 }, (_, n) => `room:${n}`));
    await open().psubscribe("room:2*");
    const client = open();
    await client.set("id", 299);
    const channel = "'room:' .. redis.call('get', 'id')";
    const publish = `return redis.call('publish', ${channel}, 'm')`;
    const library = `#!lua name=rooms\nredis.register_function('tell', function() ${publish} end)`;
    await client.call("function", "load", "replace", library);
    return [
      await client.eval(publish, 0),
      await client.evalsha(String(await client.script("LOAD", publish)), 0),
      await client.fcall("tell", 0),
      (await client.multi().eval(publish, 0).exec())?.[0][1],
      await client.eval_ro(`return redis.call('pubsub', 'numsub', ${channel})[2]`, 0),
    ];
  });
  expect(counts).toEqual([2, 2, 2, 2, 1]);
});

test("script answers: SCAN returns pages, and its cursor survives tonumber", async () => {
  const step = `local page = redis.call('scan', tonumber(ARGV[1]), 'count', 50)
    if #page[2] > 0 then redis.call('unlink', unpack(page[2])) end return {page[1], #page[2]}`;
  await both(async (open) => {
    const client = open();
    await client.mset(Array.from({ length: 1000 }, (_, n) => [`k${n}`, "v"]).flat());
    let cursor = "0";
    let count = 0;
    let most = 0;
    do {
      [cursor, count] = (await client.eval(step, 0, cursor)) as [string, number];
      most = Math.max(most, count);
    } while (cursor !== "0");
    return [most < 70, await client.dbsize()];
  });
});

test("script answers: MEMORY USAGE, INFO, SORT and the names of functions", async () => {
  await both(async (open) => {
    const client = open();
    await client.sadd("set", "c", "a", "b");
    await client.call("acl", "setuser", "ann", "reset", "on", "nopass", "~mine", "+@all");
    const library = "#!lua name=cased\nredis.register_function('MyFn', function() return 7 end)";
    await client.call("function", "load", "replace", library);
    const usage = "return redis.call('memory', 'usage', ARGV[1])";
    const ann = open();
    await ann.auth("ann", "any");
    return [
      (await client.eval(usage, 0, "set")) === (await client.call("memory", "usage", "set")),
      await ann.eval(usage, 0, "set").catch((error: Error) => /No permissions/.test(error.message)),
      await client.eval("return redis.call('info'):match('redis_version:(%d+%.%d+)')", 0),
      await client.eval("return redis.call('sort', 'set', 'by', 'nosort')", 0),
      await client.call("fcall", "myfN", 0),
    ];
  });
});

test("script answers: MONITOR shows their commands, and errorstats their errors", async () => {
  await both(async (open) => {
    const client = open();
    const monitor = await client.monitor();
    const seen: string[] = [];
    monitor.on("monitor", (_time, args: string[], source) => seen.push(`${source} ${args}`));
    await client.config("RESETSTAT");
    const scripts = [
      "redis.call('set', 's', 'x') return redis.call('lpush', 's', 'y')",
      "return redis.error_reply('MINE no')",
      "return missing()",
      "#!lua flags=no-writes\nredis.call('get', 's') return redis.error_reply('MINE again')",
    ];
    for (const script of scripts) await client.eval(script, 0).catch(() => {});
    await until(() => seen.includes("lua get,s"));
    monitor.disconnect();
    const errors = (await client.info("errorstats")).split("\r\n").sort();
    return [errors, seen.filter((line) => line.startsWith("lua"))];
  });
});
