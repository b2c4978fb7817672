// Goal: a real Redis follows a node, also across a restart, and can take over.
// redis-cli --rdb works.
// Method: the system's Redis, and a node whose snapshots are encoded by the worker thread.
// test/differential/replicas.test.ts compares random commands on three kinds of servers.
// @module-tag redis
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { until } from "../../src/platform/testing/wait.ts";
import { expectSameData, infoOf, startFollower } from "../support/redis-replicas.ts";
import { Process, Server } from "../support/server.ts";

const library = "#!lua name=lib\nredis.register_function('f', function() return 1 end)";

test("redis replica: it follows, reconnects, resynchronizes and takes over", async () => {
  const server = await new Server({ flags: ["--redis-replicas", "redis-7.0"] }).start();
  let node = await server.client();
  await node.call("FUNCTION", "LOAD", library);
  await node.call("DEBUG", "POPULATE", 300, "key", 2000);
  await node.call("SADD", "set", "a", "b");
  const follower = await startFollower("redis", server.port);
  await expectSameData(node, [follower]);

  await node.call("CLIENT", "KILL", "TYPE", "replica");
  await node.call("XADD", "stream", "*", "field", "value");
  await node.call("SET", "session", "value", "EX", 1000);
  await expectSameData(node, [follower]);
  expect(await infoOf(node, "stats")).toMatchObject({ sync_full: "1", sync_partial_ok: "1" });

  const file = join(server.folder, "dump.rdb");
  const dump = async (flag: string): Promise<string> => {
    const { ended } = new Process(["redis-cli", "-p", `${server.port}`, flag, file]);
    expect(await ended).toMatchObject({ status: 0 });
    const checked = await new Process(["redis-check-rdb", file]).ended;
    expect(checked.output).toContain("RDB looks OK");
    return readFileSync(file, "latin1");
  };
  expect(await dump("--rdb")).toContain("session");
  expect((await dump("--functions-rdb")).match(/name=lib|session/g)).toEqual(["name=lib"]);

  await server.kill();
  await server.start();
  node = await server.client();
  await node.call("DEL", "set");
  await follower.client.call("REPLICAOF", "127.0.0.1", server.port);
  await expectSameData(node, [follower]);
  await follower.client.call("REPLICAOF", "NO", "ONE");
  expect(await follower.client.call("FCALL", "f", 0)).toBe(1);
  await until(async () => (await infoOf(node, "replication")).connected_redis_replicas === "0");
  expect(await server.stop()).toMatchObject({ status: 0 });
  await follower.stop();
});
