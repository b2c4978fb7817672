// Goal: the steps, reducers and cursors of FT.AGGREGATE behave as Redis documents them.
// @module-tag virtual-time
import { expect, test } from "vitest";
import { fieldsOf, type Plain, type SearchClient } from "./testing/client.ts";
import { openSearchNode } from "./testing/rig.ts";

async function openSales() {
  const rig = await openSearchNode();
  await rig.client.setUp(
    "FT.CREATE i SCHEMA city TAG labels TAG price NUMERIC note TEXT",
    "HSET a city Oslo labels x,y price 10 note first extra 5",
    "HSET b city Rome labels y price 9 note second",
    "HSET c city Oslo price 30",
    "HSET d price 2",
  );
  return rig;
}

async function rowsOf(client: SearchClient, steps: string): Promise<unknown> {
  const reply = await client.send(`FT.AGGREGATE i * ${steps}`);
  return Array.isArray(reply) ? reply.slice(1).map(fieldsOf) : reply;
}

test("aggregation: reducers", async () => {
  const { client } = await openSales();
  const reducers = {
    "COUNT 0": "4",
    "COUNT_DISTINCT 1 @city": "2",
    "SUM 1 @price": "51",
    "MIN 1 @price": "2",
    "MAX 1 @price": "30",
    "AVG 1 @price": "12.75",
    "STDDEV 1 @price": "12.0381338532",
    "QUANTILE 2 @price 0.5": "9",
    "TOLIST 1 @city": ["Oslo", "Rome"],
    "FIRST_VALUE 1 @note": "first",
    "FIRST_VALUE 4 @city BY @price DESC": "Oslo",
    "RANDOM_SAMPLE 2 @note 5": ["first", "second"],
  };
  for (const [reducer, r] of Object.entries(reducers))
    expect.soft(await rowsOf(client, `GROUPBY 0 REDUCE ${reducer} AS r`), reducer).toEqual([{ r }]);
});

test("aggregation: steps run in order, and load the fields that they use", async () => {
  const { client } = await openSales();
  expect(await rowsOf(client, "GROUPBY 1 @city REDUCE SUM 1 @price SORTBY 2 @city DESC")).toEqual([
    { city: "Rome", __generated_aliassumprice: "9" },
    { city: "Oslo", __generated_aliassumprice: "40" },
    { city: null, __generated_aliassumprice: "2" },
  ]);
  expect(
    await rowsOf(client, "APPLY split(@labels) AS l GROUPBY 1 @l REDUCE COUNT 0 AS n FILTER @n>1"),
  ).toEqual([
    { l: "y", n: "2" },
    { l: null, n: "2" },
  ]);
  expect(await rowsOf(client, "LOAD 4 @__key @extra AS e SORTBY 1 @price LIMIT 1 2")).toEqual([
    { __key: "b", price: "9" },
    { __key: "a", e: "5", price: "10" },
  ]);
  expect(await rowsOf(client, "LOAD * FILTER @extra==5 APPLY @price*2 AS price")).toEqual([
    { city: "Oslo", labels: "x,y", price: "20", note: "first", extra: "5" },
  ]);
  expect(await rowsOf(client, "GROUPBY 1 @city GROUPBY 0 REDUCE COUNT 0 AS n")).toEqual([
    { n: "3" },
  ]);
  expect(await rowsOf(client, "GROUPBY 1 @city SORTBY 1 @price")).toMatch(/`price` not loaded/);
  expect(await rowsOf(client, "APPLY @note+1 AS x")).toMatch(/^-Error converting/);
});

test("aggregation: a cursor returns every row once, with its current values", async () => {
  const { client } = await openSales();
  const first = await client.send(
    "FT.AGGREGATE i * LOAD 1 @price FILTER @price>2 WITHCURSOR COUNT 1",
  );
  const [page, id] = first as [Plain, number];
  expect(page).toEqual([1, ["price", "10"]]);
  await client.send("HSET c price 31");
  expect(await client.send("FT.CURSOR READ i", id, "COUNT", 2)).toEqual([
    [2, ["price", "9"], ["price", "31"]],
    id,
  ]);
  expect(await client.send("FT.CURSOR READ i", id)).toEqual([[0], 0]);
  expect(await client.send("FT.CURSOR READ i", id)).toMatch(/^-Cursor not found/);
});

test("aggregation: cursors are limited in number, and close when they are idle", async () => {
  const { client, pass } = await openSales();
  const open = () => client.send("FT.AGGREGATE i * WITHCURSOR COUNT 1 MAXIDLE 200000");
  const opened = await Promise.all(Array.from({ length: 128 }, open));
  const [first, second] = opened.map((reply) => (reply as [Plain, number])[1]);
  expect(await open()).toMatch(/^-Too many cursors/);
  expect(await client.send("FT.CURSOR DEL i", first)).toBe("OK");
  expect(await open()).toBeInstanceOf(Array);
  pass(200_001);
  await client.send("SET tick 1");
  expect(await client.send("FT.CURSOR READ i", second)).toMatch(/^-Cursor not found/);
  expect(fieldsOf((await client.info("i")).cursor_stats).index_total).toBe(0);
});
