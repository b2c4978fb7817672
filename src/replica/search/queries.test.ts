// Goal: the query language and the options of FT.CREATE and FT.SEARCH behave as Redis documents
// them, and an unsupported option is refused by name.
// @module-tag virtual-time
// @module-tag slow
import { expect, test } from "vitest";
import { replicaOf } from "../../node/restore/testing/rig.ts";
import { IndexCatalog } from "../../state/search/schema/catalog.ts";
import { fieldsOf, float32, type Plain } from "./testing/client.ts";
import { openSearchNode } from "./testing/rig.ts";

async function openCatalog() {
  const { client } = await openSearchNode();
  await client.setUp(
    "FT.CREATE i SCHEMA title TEXT SORTABLE body TEXT INDEXEMPTY tag TAG INDEXEMPTY " +
      "code TAG SEPARATOR ; CASESENSITIVE n NUMERIC place GEO rank NUMERIC SORTABLE NOINDEX",
    "HSET a title 'Red apples' body 'sweet and fresh fruit' tag 'x-1, new york' n 1 rank 3",
    "HSET b title 'green Apple pie' body 'covid-19 mail\\@example' tag ''",
    "HSET b code 'A,b;c' n 2.5 rank 1",
    "HSET c title 'Über fruit' body '' n -3 place 13.4,52.5 rank 2",
  );
  return client;
}

test("queries: syntax of dialects 1 and 2", async () => {
  const client = await openCatalog();
  const cases: [query: string, dialect1: string, dialect2?: string][] = [
    ["apple", "a b"],
    ["ÜBER", "c"],
    ["@title|body:fruit", "a c"],
    ["@title:red fresh", "", "a"],
    ["@title:red|fruit", "a c"],
    ["@body:sweet|pie", "a", "a b"],
    ["(red) | (green) (pie)", "b", "a b"],
    ["-(@n:[1 1]) @n:[0 +inf]", "b c", "b"],
    ["'apples'", "a b", "a"],
    ['"sweet and fresh"', "a"],
    ['@body:""', "c"],
    ["covid-19", "b"],
    ["mail\\@example", "b"],
    ["the", ""],
    ["", ""],
    ["*ppl*", "a b"],
    ["%%fruta%%", "a c"],
    ["@tag:{ NEW York }", "a"],
    ["@tag:{x\\-1}", "a"],
    ['@tag:{"x-1" | none}', "a"],
    ['@tag:{""}', "b"],
    ["@tag:{*york}", "a"],
    ["@code:{A\\,b}", "b"],
    ["@code:{C}", ""],
    ["@n:[-inf (1]", "c"],
    ["@n:[2.5]", "b"],
    ["@n >= 1 @n<2", "a"],
    ["@place:[13.41 52.5 1 km]", "c"],
    ["@place:[13.41 52.5 600 m]", ""],
    ["(fruit sweet)=>{$slop: 1}", "a"],
    ["(fruit sweet)=>{$slop: 0}", ""],
    ["(fruit sweet)=>{$inorder: true}", ""],
  ];
  for (const [query, ...expected] of cases)
    for (const dialect of [1, 2]) {
      const found = String(await client.keys("i", query, "DIALECT", dialect)).replaceAll(",", " ");
      expect
        .soft(found, `${query} in dialect ${dialect}`)
        .toBe(expected[dialect - 1] ?? expected[0]);
    }
});

test("queries: parameters are values, never syntax", async () => {
  const client = await openCatalog();
  const find = (query: string, value: string) => client.keys("i", query, "PARAMS", 2, "p", value);
  expect(await find("@tag:{$p}", "new york")).toEqual(["a"]);
  expect(await find("@tag:{$p}", "*")).toEqual([]);
  expect(await find("@title:$p", "red|green")).toEqual([]);
  expect(await find("@title:$p*", "gre")).toEqual(["b"]);
  expect(await find("@n:[-$p ($p]", "3")).toEqual(["a", "b", "c"]);
});

test("queries: options of FT.SEARCH", async () => {
  const client = await openCatalog();
  const search = (rest: string) => client.send(`FT.SEARCH i ${rest}`);
  expect(await search("fruit NOCONTENT INFIELDS 1 title")).toEqual([1, "c"]);
  expect(await search("* NOCONTENT INKEYS 2 b none")).toEqual([1, "b"]);
  expect(await search("* NOCONTENT FILTER n (1 +inf")).toEqual([1, "b"]);
  expect(await search("* NOCONTENT GEOFILTER place 13.4 52.5 1 mi")).toEqual([1, "c"]);
  expect(await search("'fruit sweet' NOCONTENT SLOP 1")).toEqual([1, "a"]);
  expect(await search("'fruit sweet' NOCONTENT SLOP 1 INORDER")).toEqual([0]);
  expect(await search("* RETURN 0 SORTBY title")).toEqual([3, "b", "a", "c"]);
  expect(await search("* RETURN 0 SORTBY code DESC")).toEqual([3, "b", "c", "a"]);
  expect(await search("* RETURN 4 n AS m none SORTBY rank WITHSORTKEYS LIMIT 1 1")).toEqual([
    3,
    "c",
    "#2",
    ["m", "-3"],
  ]);
  expect(await client.send("FT.EXPLAIN i", "@title:pies -@n:[1 (2]", "DIALECT", 2)).toBe(
    "INTERSECT {\n  @title:pies +pie(expanded)\n  NOT {\n    NUMERIC {1 <= @n < 2}\n  }\n}\n",
  );
});

test("queries: scores follow BM25, with the weights of fields, clauses and documents", async () => {
  const { client } = await openSearchNode();
  await client.setUp(
    "FT.CREATE i SCORE_FIELD boost PAYLOAD_FIELD p SCHEMA title TEXT WEIGHT 2 body TEXT",
    "HSET a title cat body 'cat dog'",
    "HSET b body 'cat bird' boost 0.5 p extra",
    "HSET c body fish",
    "HSET deleted body 'cat cat'",
    "DEL deleted",
  );
  const scores = async (query: string, scorer = "BM25STD") => {
    const reply = await client.send(
      "FT.SEARCH i",
      query,
      "NOCONTENT",
      "WITHSCORES",
      "SCORER",
      scorer,
      "DIALECT",
      2,
    );
    return (reply as Plain[]).slice(1);
  };
  const bm25 = (documents: number, frequency: number, length: number): number =>
    (Math.log(1 + (3.5 - documents) / (documents + 0.5)) * frequency * 2.2) /
    (frequency + 1.2 * (0.25 + (0.75 * length) / (7 / 3)));
  const near = (score: number) => expect.closeTo(score, 5);
  expect(await scores("cat")).toEqual(["a", near(bm25(2, 3, 4)), "b", near(bm25(2, 1, 2) / 2)]);
  const boosted = (bm25(2, 1, 2) + 9 * bm25(1, 1, 2)) / 2;
  expect(await scores("cat ~(bird=>{$weight: 9})")).toEqual([
    "b",
    near(boosted),
    "a",
    near(bm25(2, 3, 4)),
  ]);
  expect(await scores("(cat fish) | dog")).toEqual(["a", near(bm25(1, 1, 4))]);
  expect(await scores("cat|dog", "DISMAX")).toEqual(["a", 3, "b", 1]);
  expect(await scores("bird", "TFIDF")).toEqual(["b", 1]);
  expect(await scores("*", "DOCSCORE")).toEqual(["a", 1, "c", 1, "b", 0.5]);
  expect(await client.send("FT.SEARCH i bird WITHPAYLOADS")).toEqual([
    1,
    "b",
    "extra",
    ["body", "cat bird"],
  ]);
});

test("queries: JSON arrays are multi-valued, and a phrase does not span two values", async () => {
  const { client } = await openSearchNode();
  await client.setUp(
    "FT.CREATE i ON JSON FILTER '!(@kind == \"draft\")' STOPWORDS 1 Nor SCHEMA " +
      "$.kind AS kind TAG $.lines AS lines TEXT $..price AS price NUMERIC $.at[*] AS at GEO",
    [
      "JSON.SET",
      "a",
      "$",
      '{"lines":["the end","start nor stop"],"x":[{"price":1},{"price":[7,9]}],"at":["1,1","9,9"]}',
    ],
    ["JSON.SET", "b", "$", '{"kind":"draft","lines":"the end start"}'],
  );
  for (const query of ["the", "end start", '"start stop"', "@price:[8 10]", "@at:[9 9 1 m]"])
    expect(await client.keys("i", query), query).toEqual(["a"]);
  for (const query of ["nor", '"end start"', "@price:[2 6]"])
    expect(await client.keys("i", query), query).toEqual([]);
  expect(await client.send("FT.SEARCH i * RETURN 1 price DIALECT 3")).toEqual([
    1,
    "a",
    ["price", "[1,[7,9]]"],
  ]);
});

test("queries: ALTER indexes existing documents, and aliases follow their index", async () => {
  const { client, restart } = await openSearchNode();
  await client.setUp("HSET k g a n 1", "FT.CREATE i SCHEMA g TAG", "FT.CREATE j SCHEMA x TAG");
  await client.setUp("FT.ALIASADD live i", "FT.ALTER live SCHEMA ADD n NUMERIC SORTABLE");
  await restart();
  expect(await client.keys("live", "@n:[1 1] @g:{a}")).toEqual(["k"]);
  expect((await client.info("live")).attributes).toEqual([
    ["identifier", "g", "attribute", "g", "type", "TAG", "SEPARATOR", ","],
    ["identifier", "n", "attribute", "n", "type", "NUMERIC", "SORTABLE"],
  ]);
  expect(await client.send("FT.ALIASADD live j")).toBe("-Alias already exists");
  expect(await client.send("FT.CREATE live SCHEMA g TAG")).toBe("-Index already exists");
  expect(await client.send("FT.ALTER i SCHEMA ADD g TEXT")).toBe("-Duplicate field in schema - g");
  await client.send("FT.ALIASUPDATE live j");
  expect([await client.send("FT.ALIASLIST i"), await client.send("FT.ALIASLIST j")]).toEqual([
    [],
    ["live"],
  ]);
  expect(fieldsOf((await client.info("live")).index_definition)).toMatchObject({ prefixes: [""] });
  await client.send("FT.DROPINDEX j");
  expect(await client.send("FT.ALIASDEL live")).toBe("-Alias does not exist");
});

test("queries: unsupported options are refused by name, and mistakes change nothing", async () => {
  const client = await openCatalog();
  await client.send("FT.CREATE v SCHEMA v VECTOR FLAT 6 TYPE FLOAT32 DIM 1 DISTANCE_METRIC L2");
  const refused = {
    SKIPINITIALSCAN: "FT.CREATE x SKIPINITIALSCAN SCHEMA t TEXT",
    TEMPORARY: "FT.CREATE x TEMPORARY 5 SCHEMA t TEXT",
    "LANGUAGE klingon": "FT.CREATE x LANGUAGE klingon SCHEMA t TEXT",
    PHONETIC: "FT.CREATE x SCHEMA t TEXT PHONETIC dm:en",
    GEOSHAPE: "FT.CREATE x SCHEMA s GEOSHAPE",
    "SCORER HAMMING": "FT.SEARCH i * SCORER HAMMING",
    "DIALECT 5": "FT.SEARCH i * DIALECT 5",
    "The reducer COLLECT": "FT.AGGREGATE i * GROUPBY 0 REDUCE COLLECT 0",
    "The vector parameter PROBES":
      "FT.SEARCH v '*=>[KNN 1 @v $q PROBES 5]' DIALECT 2 PARAMS 2 q aaaa",
  };
  for (const [name, line] of Object.entries(refused))
    expect.soft(await client.send(line)).toMatch(`-ERR ${name} is not supported`);
  for (const line of [
    "FT.CREATE x ON SET SCHEMA t TEXT",
    "FT.CREATE x PREFIX 9 a SCHEMA t TEXT",
    "FT.CREATE x ON JSON SCHEMA $.[ TEXT",
    "FT.CREATE x FILTER '@a >' SCHEMA t TEXT",
    "FT.CREATE x SCHEMA t NUMERIC NOSTEM",
    "FT.CREATE x SCHEMA v VECTOR FLAT 4 TYPE FLOAT32 DIM 2",
    "FT.SEARCH i * LIMIT -1 5",
    "FT.SEARCH i * SORTBY none",
    "FT.SEARCH i * SURPRISE",
  ])
    expect.soft(await client.send(line), line).toMatch(/^-/);
  for (const query of [
    "(a",
    "a)",
    "@n:[1",
    "@n:{a}",
    "@none:a",
    "$p",
    '@title:""',
    "ismissing(@n)",
    "a|",
    "a=>[KNN]",
  ])
    expect.soft(await client.keys("i", query), query).toMatch(/^-/);
  expect(
    await client.send("FT.SEARCH v '*=>[KNN 1 @v $q]' DIALECT 1 PARAMS 2 q", float32(1)),
  ).toMatch(/DIALECT 2/);
  expect(await client.send("FT._LIST")).toEqual(["i", "v"]);
});

test("queries: a repeated field name counts once", async () => {
  const { client } = await openSearchNode();
  await client.setUp("FT.CREATE i SCHEMA t TEXT", "HSET k t word");
  const scored = (query: string) => client.send("FT.SEARCH i", query, "WITHSCORES");
  expect(await scored("@t|t|t:word")).toEqual(await scored("@t:word"));
});

test("queries: SLOP also applies inside unions, negations and weights", async () => {
  const { client } = await openSearchNode();
  await client.setUp("FT.CREATE i SCHEMA t TEXT", "HSET near t 'x z'", "HSET far t 'x y z'");
  for (const query of ["(x z) | other", "(x z)=>{$weight: 2}", "x -(-(x z))"])
    expect(await client.keys("i", query, "SLOP", 0), query).toEqual(["near"]);
});

test("queries: FT.INFO has the positions on which go-redis and node-redis 4 rely", async () => {
  const { client } = await openSearchNode();
  await client.send("FT.CREATE i STOPWORDS 1 the SCHEMA t TEXT");
  const info = (await client.send("FT.INFO i")) as Plain[];
  const names = [8, 38, 40, 42, 44, 46, 48].map((at) => info[at]).join(" ");
  expect(names).toBe(
    "num_docs hash_indexing_failures indexing percent_indexed gc_stats cursor_stats stopwords_list",
  );
  expect(info[47]).toHaveLength(8);
});

test("queries: stop words match in any case, but are stored as given", async () => {
  const { client } = await openSearchNode();
  await client.setUp("FT.CREATE i STOPWORDS 1 ÜBER SCHEMA t TEXT", "HSET k t 'Über alles'");
  const bytesOf = (text: string): string => Buffer.from(text).toString("latin1");
  const { indexes } = replicaOf(client.node).databases;
  expect(new IndexCatalog(indexes).definitionOf("i").stopWords).toEqual([bytesOf("ÜBER")]);
  expect((await client.info("i")).stopwords_list).toEqual([bytesOf("über")]);
  expect(await client.keys("i", "über")).toEqual([]);
  expect(await client.keys("i", "üBER alles")).toEqual(["k"]);
});
