// Goal: queries give Redis's answers where a plausible other answer would go unnoticed: for missing
// and multiple values, escapes, loaded values, ties and pages.
// @module-tag virtual-time
// @module-tag slow
import { expect, test } from "vitest";
import { float32, type Plain } from "./testing/client.ts";
import { openSearchNode } from "./testing/rig.ts";

async function open(...lines: string[]) {
  const { client } = await openSearchNode();
  await client.setUp(...lines);
  /** The values of each row, with `|` between the rows. */
  const rows = async (steps: string): Promise<Plain> => {
    const reply = await client.send(`FT.AGGREGATE i * ${steps}`);
    const valuesOf = (row: Plain) => (row as Plain[]).filter((_, n) => n % 2 === 1).map(String);
    return Array.isArray(reply)
      ? reply
          .slice(1)
          .map((row) => valuesOf(row).join(" "))
          .join("|")
      : reply;
  };
  return { client, rows };
}

test("compatibility: a JSON null is a value, and a missing field is not", async () => {
  const { client, rows } = await open(
    "FT.CREATE i ON JSON SCHEMA $n AS n NUMERIC INDEXMISSING",
    "FT.CREATE filtered ON JSON FILTER @n!=3 SCHEMA $.n AS n NUMERIC",
    `JSON.SET one $ '{"n":1.0}'`,
    `JSON.SET three $ '{"n":3}'`,
    "JSON.SET absent $ {}",
    `JSON.SET null $ '{"n":null}'`,
  );
  expect(await client.keys("filtered", "*")).toEqual(["null", "one"]);
  expect(await client.keys("i", "ismissing(@n)")).toEqual(["absent"]);
  expect(await client.keys("i", "@n!=3")).toEqual(["absent", "null", "one"]);
  expect(await client.send("FT.SEARCH i * SORTBY n RETURN 1 n LIMIT 0 2")).toEqual([
    4,
    "null",
    ["n", null],
    "one",
    ["n", "1"],
  ]);
  expect(await rows("LOAD 1 n SORTBY 1 @n")).toBe("null|1|3|");
  expect(await rows("FILTER @n!=3")).toBe("1|null");
  expect(await rows("GROUPBY 1 @n REDUCE SUM 1 @n SORTBY 1 @n")).toBe("null nan|1 1|3 3");
});

test.each([3, 4])(
  "compatibility: dialect %i shows arrays, and uses their first value",
  async (n) => {
    const { rows } = await open(
      "FT.CREATE i ON JSON SCHEMA $.v[*] AS v NUMERIC $.v AS w NUMERIC $.s AS s TAG SORTABLE",
      `JSON.SET a $ '{"v":[10,2],"s":"a"}'`,
      `JSON.SET b $ '{"v":[9],"s":"B"}'`,
      `JSON.SET c $ '{"v":[10],"s":"c"}'`,
    );
    const cases = {
      "LOAD 1 v SORTBY 1 @v": "[9]|[10,2]|[10]",
      "SORTBY 1 @w MAX 1": "[[9]]",
      "LOAD 1 s SORTBY 1 @s": "B|a|c",
      "LOAD 1 v FILTER @v<10 APPLY @v+1 AS x APPLY @v AS y": "[9] 10 [9]",
      "LOAD 1 v GROUPBY 1 @v REDUCE SUM 1 @v SORTBY 1 @v": "[9] 9|[10,2] 20",
      "GROUPBY 0 REDUCE COUNT_DISTINCT 1 @v REDUCE FIRST_VALUE 3 @v BY @w": "2 [9]",
    };
    for (const [steps, expected] of Object.entries(cases))
      expect.soft(await rows(`${steps} DIALECT ${n}`), steps).toBe(expected);
  },
);

test("compatibility: loaded JSON values keep their types and their digits", async () => {
  const { rows } = await open(
    "FT.CREATE i ON JSON SCHEMA $.on AS on TAG $.g AS g TAG",
    `JSON.SET a $ '{"id":10000000000000001,"on":true,"g":["x","y"]}'`,
    `JSON.SET b $ '{"id":9007199254740993,"on":false,"g":["x"]}'`,
  );
  expect(await rows("LOAD 3 $.id AS id SORTBY 1 @id")).toBe("9007199254740993|10000000000000001");
  expect(await rows("LOAD 1 on FILTER @on")).toBe("1");
  expect(await rows("GROUPBY 2 @on @g")).toBe('1 ["x","y"]|0 ["x"]');
});

test("compatibility: a SORTABLE field of a hash is in lower case unless it is loaded", async () => {
  const { rows } = await open(
    "FT.CREATE i SCHEMA s TAG SORTABLE s AS u TAG SORTABLE UNF n NUMERIC",
    "HSET a s Oslo n 9007199254740993",
    "HSET b s OSLO",
    "HSET c s bern",
  );
  expect(await rows("GROUPBY 1 @s REDUCE COUNT 0")).toBe("oslo 2|bern 1");
  expect(await rows("GROUPBY 1 @u")).toBe("Oslo|OSLO|bern");
  expect(await rows("LOAD 1 s SORTBY 1 @s")).toBe("OSLO|Oslo|bern");
  expect(await rows("SORTBY 1 @s LOAD 1 s")).toBe("bern|Oslo|OSLO");
  expect(await rows("LOAD * SORTBY 1 @n MAX 1")).toBe("9007199254740993 Oslo");
});

test("compatibility: SORTBY and LIMIT are one step, and DESC also reverses ties", async () => {
  const writes = Array.from({ length: 12 }, (_, n) => `HSET ${n} n ${n} same 1`);
  const { client, rows } = await open("FT.CREATE i SCHEMA n NUMERIC same NUMERIC", ...writes);
  const cases = {
    "SORTBY 1 @n": "0|1|2|3|4|5|6|7|8|9",
    "SORTBY 1 @n MAX 2 LIMIT 10 5": "10|11",
    "LIMIT 1 5 SORTBY 1 @n MAX 2": "1|2",
    "LIMIT 0 2 LOAD 1 n SORTBY 2 @n DESC": "11|10",
    "SORTBY 1 @n FILTER @n>0 LIMIT 0 3": "1|2",
    "LOAD 1 n LIMIT 0 1 LIMIT 3 1": "3",
    "SORTBY 1 @n MAX 3 GROUPBY 0 REDUCE COUNT 0 LIMIT 0 9": "3",
    "SORTBY 0 GROUPBY 0 REDUCE COUNT 0": "12",
    "LOAD 1 n SORTBY 2 @same DESC MAX 2": "11 1|10 1",
  };
  for (const [steps, expected] of Object.entries(cases))
    expect.soft(await rows(steps), steps).toBe(expected);
  expect(await client.send("FT.SEARCH i * NOCONTENT SORTBY same DESC LIMIT 0 1")).toEqual([
    12,
    "11",
  ]);
});

test("compatibility: a backslash in a parameter escapes only punctuation", async () => {
  const { client } = await open("FT.CREATE i SCHEMA g TAG t TEXT", "HSET other g x");
  await client.send("HSET k g", "a-b,c:\\dir,new york", "t", "me\\@home \\-7 2\\.5");
  for (const [query, value = ""] of [
    ["@g:{$p}", "a\\-b"],
    ["@g:{$p*}", "a\\-"],
    ["@g:{$p}", "c:\\dir"],
    ["@g:{$p}", "c\\:\\\\dir"],
    ["$p", "me\\@home"],
    ["%$p%", "me\\@hom"],
    ['@g:{"c:\\dir"}'],
    ["@g:{new   york}"],
    ["@g:{new $p}", "york"],
    ["@g:{$p york}", "new"],
    ["-7"],
    ["2.5"],
  ])
    expect.soft(await client.keys("i", query, "PARAMS", 2, "p", value), query).toEqual(["k"]);
});

test("compatibility: positions continue across fields, with a gap between values", async () => {
  const { client } = await open(
    "FT.CREATE i ON JSON SCHEMA $.a AS a TEXT $.b AS b TEXT $.c AS c TEXT",
    `JSON.SET k $ '{"c":["three","four"],"b":"two","a":"one"}'`,
  );
  for (const [query, slop] of [
    ["one three", 1],
    ["three four", 99],
    ["(three one)=>{$inorder: false}", 1],
  ] as const) {
    expect(await client.keys("i", query, "SLOP", slop), query).toEqual(["k"]);
    expect(await client.keys("i", query, "SLOP", slop - 1), query).toEqual([]);
  }
  expect(await client.keys("i", "one one", "SLOP", 5)).toEqual([]);
  expect(await client.keys("i", "(two one)=>{$slop: 5}", "INORDER")).toEqual([]);
});

test("compatibility: hints are accepted, and a NOINDEX field matches nothing", async () => {
  const { client } = await open(
    "FT.CREATE i ASYNC INDEXALL ENABLE SCHEMA t TEXT u TEXT NOINDEX n NUMERIC SORTABLE NOINDEX",
    "HSET k t word u word n 1",
  );
  const hints = "WITHOUTCOUNT FORMAT STRING EXPANDER SBSTEM PAYLOAD x SOMESHARDS INFIELDS 0";
  expect(await client.send(`FT.SEARCH i word NOCONTENT ${hints}`)).toEqual([1, "k"]);
  expect(await client.send("FT.SEARCH i word FORMAT EXPAND")).toMatch(/not supported/);
  expect(await client.keys("i", "@u:word | @n:[1 1]")).toEqual([]);
  expect(await client.keys("i", "@u|t:word -@n:[1 1]")).toEqual(["k"]);
});

test("compatibility: programs for Valkey need neither DIALECT nor SORTBY", async () => {
  const { client } = await open(
    "FT.CREATE i SCHEMA t TEXT g TAG n NUMERIC " +
      "v VECTOR FLAT 6 TYPE FLOAT32 DIM 1 DISTANCE_METRIC L2",
  );
  await client.send("HSET far t short g x n 1 v", float32(9));
  await client.send("HSET near t 'much longer text' g x n 2 v", float32(1));
  const knn = "FT.SEARCH i '@g:{x}=>[KNN 2 @v $q]' NOCONTENT PARAMS 2 q";
  expect(await client.send(knn, float32(0))).toEqual([2, "near", "far"]);
  expect(await client.send("FT.SEARCH i '-@g:{y} @n>1' NOCONTENT")).toEqual([1, "near"]);
});
