// Goal: the search API of node-redis works in both protocols, and queries behave correctly on real
// connections: in pipelines and transactions, and for ACL users.
import { createClient } from "redis";
import { afterAll, beforeAll, expect, onTestFinished, test } from "vitest";
import { Client } from "../support/resp.ts";
import { Server } from "../support/server.ts";

let server: Server;

beforeAll(async () => {
  server = await new Server().start();
});
afterAll(() => server.kill());

async function connect(): Promise<Client> {
  const client = await Client.open({ port: server.port });
  onTestFinished(() => client.close());
  await client.send("FLUSHALL");
  return client;
}

const vector = (...numbers: number[]): Buffer => Buffer.from(new Float32Array(numbers).buffer);

test.each([2, 3] as const)("search: node-redis with RESP%i", async (RESP) => {
  const client = await createClient({ url: `redis://127.0.0.1:${server.port}`, RESP }).connect();
  onTestFinished(() => client.close());
  await client.flushAll();
  const { ft } = client;
  await ft.create(
    "users",
    {
      "$.name": { type: "TEXT", AS: "name", SORTABLE: true },
      "$.city": { type: "TAG", AS: "city" },
      "$.v": {
        type: "VECTOR",
        AS: "v",
        ALGORITHM: "HNSW",
        TYPE: "FLOAT32",
        DIM: 2,
        DISTANCE_METRIC: "L2",
      },
    },
    { ON: "JSON", PREFIX: "u:" },
  );
  await ft.alter("users", { "$.age": { type: "NUMERIC", AS: "age" } });
  await ft.aliasAdd("people", "users");
  const paul = { name: "Paul John", city: "London", age: 42, v: [0, 1] };
  await client.json.set("u:1", "$", paul);
  await client.json.set("u:2", "$", { name: "Eden Zamir", city: "Tel Aviv", age: 29, v: [2, 2] });
  await client.json.set("u:3", "$", { name: "Paul Zamir", city: "Tel Aviv", age: 35, v: [9, 9] });

  expect(await ft.search("people", "paul @age:[40 50]")).toMatchObject({
    total: 1,
    documents: [{ id: "u:1", value: paul }],
  });
  const nearest = { PARAMS: { q: vector(2, 0) }, RETURN: ["d"], SORTBY: "d" };
  expect((await ft.search("users", "*=>[KNN 2 @v $q AS d]", nearest)).documents).toMatchObject([
    { id: "u:2", value: { d: "4" } },
    { id: "u:1", value: { d: "5" } },
  ]);
  const byName = await ft.searchNoContent("users", "zamir", {
    SORTBY: { BY: "name", DIRECTION: "DESC" },
  });
  expect(byName.documents).toEqual(["u:3", "u:2"]);
  const page = await ft.aggregateWithCursor("users", "*", {
    STEPS: [
      {
        type: "GROUPBY",
        properties: "@city",
        REDUCE: { type: "AVG", property: "@age", AS: "age" },
      },
      { type: "SORTBY", BY: "@age" },
    ],
    COUNT: 1,
  });
  expect(page.results).toMatchObject([{ city: "Tel Aviv", age: "32" }]);
  expect(await ft.cursorRead("users", page.cursor)).toMatchObject({
    results: [{ city: "London" }],
    cursor: 0,
  });
  expect(await ft.info("users")).toMatchObject({
    num_docs: 3,
    percent_indexed: 1,
    index_definition: { key_type: "JSON", prefixes: ["u:"] },
    attributes: [{ attribute: "name" }, { type: "TAG" }, { dim: 2 }, { attribute: "age" }],
  });
  expect([...(await ft.tagVals("users", "city"))]).toEqual(["london", "tel aviv"]);
  expect(await ft.explain("users", "a|paul zamir")).toContain("INTERSECT");
  await ft.configSet("TIMEOUT", `60${RESP}`);
  expect(await ft.configGet("TIMEOUT")).toEqual({ TIMEOUT: `60${RESP}` });
  await ft.dropIndex("users", { DD: true });
  expect([[...(await ft._list())], await client.dbSize()]).toEqual([[], 0]);
});

test("search: a pipelined query sees exactly the writes before it", async () => {
  const client = await connect();
  const count = ["FT.SEARCH", "i", "*", "LIMIT", 0, 0];
  // There are more of these writes than a query indexes without waiting.
  const writes = Array.from({ length: 3000 }, (_, n) => ["HSET", `k:${n}`, "t", `word${n}`]);
  const create = ["FT.CREATE", "i", "SCHEMA", "t", "TEXT"];
  const rest = [count, ["DEL", "k:1"], count, ["FT.DROPINDEX", "i", "DD"], ["DBSIZE"]];
  const replies = await Promise.all(client.sendAll([create, count, ...writes, ...rest]));
  expect([replies[1], ...replies.slice(-5)]).toEqual([[0], [3000], 1, [2999], "OK", 0]);
});

test("search: ACL rules apply in transactions, and refusals are logged", async () => {
  const client = await connect();
  const rules = ["on", "nopass", "~a:*", "+@search", "+@transaction", "+acl|log", "+info"];
  await client.send("FT.CREATE", "secret", "PREFIX", 1, "b:", "SCHEMA", "t", "TEXT");
  await client.send("ACL", "SETUSER", "ann", ...rules);
  await client.send("AUTH", "ann", "any");
  const own = ["FT.CREATE", "own", "PREFIX", 1, "a:", "SCHEMA", "t", "TEXT"];
  const commands = [own, ["FT.SEARCH", "secret", "*"], ["FT.DROPINDEX", "secret"], ["FT._LIST"]];
  const replies = await Promise.all(client.sendAll([["MULTI"], ...commands, ["EXEC"]]));
  const denied = expect.objectContaining({ message: expect.stringMatching(/^NOPERM/) });
  expect(replies.at(-1)).toEqual(["OK", denied, denied, ["own"]]);
  expect(String(await client.send("ACL", "LOG", 1))).toMatch(
    /count,2,.*object,secret,username,ann/,
  );
  await client.send("FT.SEARCH", "private-name", "*");
  expect(await client.send("INFO", "errorstats")).not.toContain("private-name");
});
