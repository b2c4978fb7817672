// Goal: applications can use JSON documents through a client library, within their ACL rules.
// Method: node-redis talks to a real node, in both protocols.
import { createClient } from "redis";
import { afterAll, beforeAll, expect, onTestFinished, test } from "vitest";
import { Server } from "../support/server.ts";

const server = new Server();

beforeAll(() => server.start());
afterAll(() => server.kill());

async function connect(RESP: 2 | 3 = 2, user = "") {
  const url = `redis://${user}127.0.0.1:${server.port}`;
  const client = createClient({ url, RESP, socket: { reconnectStrategy: false } });
  client.on("error", () => {});
  onTestFinished(() => void (client.isOpen && client.destroy()));
  return client.connect();
}

test.each([2, 3] as const)("json: each method of node-redis works in RESP%i", async (protocol) => {
  const redis = await connect(protocol);
  const { json } = redis;
  const path = "$.list";
  expect(await json.set("k", "$", { n: 1, text: "é", flag: true, list: [1], o: {} })).toBe("OK");
  expect(await json.set("k", "$.n", 5, { condition: "NX" })).toBe(null);
  expect(await json.mSet([{ key: "other", path: "$", value: { n: "x" } }])).toBe("OK");
  expect(await json.merge("k", "$.o", { a: { b: 1 }, c: null })).toBe("OK");
  expect(await json.numIncrBy("k", "$.n", 2)).toEqual([3]);
  expect(await json.numMultBy("k", "$.n", 0.5)).toEqual([1.5]);
  expect(await json.strAppend("k", '"', { path: "$.text" })).toEqual([3]);
  expect(await json.strLen("k", { path: ".text" })).toBe(3);
  expect(await json.toggle("k", "$.flag")).toEqual([0]);
  expect(await json.arrAppend("k", path, "b", null)).toEqual([3]);
  expect(await json.arrInsert("k", path, 0, { x: 1 })).toEqual([4]);
  expect(await json.arrIndex("k", path, "b", { range: { start: 1, stop: 4 } })).toEqual([2]);
  expect(await json.arrPop("k", { path, index: 0 })).toEqual([{ x: 1 }]);
  expect(await json.arrTrim("k", path, 0, 1)).toEqual([2]);
  expect(await json.arrLen("k", { path: "$.*" })).toEqual([null, null, null, 2, null]);
  expect(await json.objKeys("k", { path: "$.o" })).toEqual([["a"]]);
  expect(await json.objLen("k")).toBe(5);
  expect(await json.type("k", { path: "$.n" })).toEqual(["number"]);
  expect(await json.debugMemory("k", { path })).toEqual([7]);
  expect(await json.mGet(["k", "other", "none"], "$.n")).toEqual([[1.5], ["x"], null]);
  expect(await json.clear("k", { path: "$.o" })).toBe(1);
  expect(await json.del("k", { path: "$.flag" })).toBe(1);
  expect(await json.forget("other")).toBe(1);
  expect(await json.get("k")).toEqual({ n: 1.5, text: 'é"', list: [1, "b"], o: {} });
  const script = "return redis.call('JSON.ARRAPPEND', KEYS[1], '$.list', cjson.encode({1}))";
  const transaction = redis.multi().json.set("k", "$.n", 2);
  const replies = await transaction
    .eval(script, { keys: ["k"] })
    .json.get("k", { path })
    .exec();
  expect(replies).toEqual(["OK", [3], [[1, "b", [1]]]]);
  expect(await redis.moduleList()).toContainEqual(expect.objectContaining({ name: "ReJSON" }));
  expect(await redis.info("modules")).toContain("module:name=ReJSON,ver=80800,");
});

test("json: ACL rules apply to every key of a command, and changes send events", async () => {
  const admin = await connect();
  await admin.aclSetUser("shop", ["on", ">pass", "~order:*", "+@json", "+@connection"]);
  await admin.configSet("notify-keyspace-events", "Edn");
  const events: string[] = [];
  await (await connect()).pSubscribe("__keyevent@0__:*", (key, channel) => {
    events.push(`${channel.split(":")[1]} ${key}`);
  });
  const shop = await connect(2, "shop:pass@");
  const run = (line: string) => shop.sendCommand(line.split(" "));
  const forbidden = ["JSON.MGET order:1 k $", "JSON.MSET order:1 $ 1 k $ 1", "JSON.DEBUG MEMORY k"];
  for (const line of [...forbidden, "GET order:1"])
    await expect(run(line)).rejects.toThrow("NOPERM");
  await run("JSON.MSET order:1 $ [1,true]");
  for (const line of ["TOGGLE order:1 $[0]", "TOGGLE order:1 $[1]", "FORGET order:1"])
    await run(`JSON.${line}`);
  const expected = ["new", "json.mset", "json.toggle", "json.del"];
  await expect.poll(() => events).toEqual(expected.map((event) => `${event} order:1`));
});
