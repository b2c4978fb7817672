// Goal: KNN and range queries return exactly what brute force gives, for every metric and element
// type, although the index holds only one byte per dimension.
// Method: vectors with duplicates, zeros and a large common offset, which change between queries.
import { expect, test } from "vitest";
import { nativeEntries } from "../../platform/native/entries.ts";
import { chooser } from "../../platform/testing/chooser.ts";
import { runSeed, sized } from "../../platform/testing/sized.ts";
import { distanceMetrics, vectorTypes } from "../../state/search/schema/definition.ts";
import { portableDotProducts } from "../../state/search/vectors/quantization.ts";
import { fieldsOf, float32, type Plain, type Word } from "./testing/client.ts";
import { openSearchNode } from "./testing/rig.ts";

const random = chooser(runSeed());
const below = (bound: number): number => Math.floor(random() * bound);
const dimensions = 9;

const bytesOf = ({ buffer }: { buffer: ArrayBufferLike }): Buffer => Buffer.from(buffer);
const upperHalves = (vector: number[]) =>
  new Uint16Array(new Float32Array(vector).buffer).filter((_, n) => n % 2);
const encoders: Record<string, (vector: number[]) => Buffer> = {
  FLOAT32: (vector) => float32(...vector),
  FLOAT64: (vector) => bytesOf(new Float64Array(vector)),
  FLOAT16: (vector) => bytesOf(new Float16Array(vector)),
  BFLOAT16: (vector) => bytesOf(upperHalves(vector)),
  INT8: (vector) => bytesOf(new Int8Array(vector)),
  UINT8: (vector) => bytesOf(new Uint8Array(vector)),
};

/** Every element type can represent these numbers exactly. */
function randomVector(type: string): number[] {
  const kind = below(8);
  const min = type === "UINT8" ? 0 : -60;
  const unit = type.includes("INT") ? 1 : 2 ** (below(6) - 4);
  return Array.from({ length: dimensions }, (_, n) => {
    if (kind === 0) return 0;
    if (kind === 1) return n;
    return kind < 5 ? (n === 0 ? 120 : 50) + below(3) : (min + below(120)) * unit;
  });
}

function bruteForce(metric: string, one: number[], other: number[]): number {
  const dot = (a: number[], b: number[]): number => a.reduce((sum, x, n) => sum + x * b[n], 0);
  if (metric === "L2") return one.reduce((sum, x, n) => sum + (x - other[n]) ** 2, 0);
  if (metric === "IP") return 1 - dot(one, other);
  return 1 - (dot(one, other) / Math.sqrt(dot(one, one) * dot(other, other)) || 0);
}

/** The keys and distances in a reply. */
function resultsOf(reply: Plain): [key: string, distance: number][] {
  const rows = Object.entries(fieldsOf((reply as Plain[]).slice(1)));
  return rows.map(([key, attributes]) => [key, Number(fieldsOf(attributes).d)]);
}

const isClose = (one: number, other: number): boolean =>
  Math.abs(one - other) <= 1e-6 * (1 + Math.abs(other));

test.each(["HASH", "JSON"])("vectors: searches on %s equal brute force", async (keyType) => {
  const { client } = await openSearchNode();
  const isJson = keyType === "JSON";
  for (const [type, metric] of vectorTypes.flatMap((t) => distanceMetrics.map((m) => [t, m]))) {
    const fields = isJson ? "$.t AS t TAG $.v[*] AS v" : "t TAG v";
    const options = `TYPE ${type} DIM ${dimensions} DISTANCE_METRIC ${metric}`;
    await client.setUp(
      "FLUSHALL",
      `FT.CREATE i ON ${keyType} SCHEMA ${fields} VECTOR FLAT 6 ${options}`,
    );
    const stored = new Map<string, { t: string; v: number[][] }>();
    const write = (): Word[] => {
      const key = `k${below(sized(80, 2000))}`;
      const v = Array.from({ length: isJson ? 1 + below(3) : 1 }, () => randomVector(type));
      const t = below(3) === 0 ? "a" : "b";
      stored.set(key, { t, v });
      if (isJson) return ["JSON.SET", key, "$", JSON.stringify({ t, v })];
      return ["HSET", key, "t", t, "v", encoders[type](v[0])];
    };
    for (let round = 0; round < sized(2, 30); round++) {
      await client.setUp(...Array.from({ length: sized(40, 300) }, write));
      const query = randomVector(type);
      const filter = round % 2 === 0 ? "*" : "@t:{a}";
      const passing = [...stored].filter(([, { t }]) => filter === "*" || t === "a");
      const distanceOf = (v: number[][]) =>
        Math.min(...v.map((each) => bruteForce(metric, query, each)));
      const distances = new Map(passing.map(([key, { v }]) => [key, distanceOf(v)]));
      const sorted = [...distances.values()].sort((one, other) => one - other);
      const k = 1 + below(12);
      const radius = Math.max(0, sorted[sorted.length >> 1]) * 1.0001 + 1e-5;
      const searches: [string, number][] = [
        [`${filter}=>[KNN ${k} @v $q AS d]`, Math.min(k, sorted.length)],
        [
          `${filter} @v:[VECTOR_RANGE ${radius} $q]=>{$yield_distance_as: d}`,
          sorted.filter((distance) => distance <= radius).length,
        ],
      ];
      for (const [text, count] of searches) {
        const more = ["PARAMS", 2, "q", encoders[type](query), "RETURN", 1, "d", "SORTBY", "d"];
        const reply = await client.send("FT.SEARCH i", text, ...more, "LIMIT", 0, 20, "DIALECT", 2);
        const label = `seed ${runSeed()}, ${type} ${metric} ${text}`;
        expect((reply as Plain[])[0], label).toBe(count);
        const results = resultsOf(reply);
        expect(results, label).toHaveLength(Math.min(count, 20));
        for (const [n, [key, distance]] of results.entries())
          expect(
            isClose(distance, sorted[n]) && isClose(distance, distances.get(key) ?? NaN),
            label,
          ).toBe(true);
      }
    }
  }
});

test("vectors: a search reads few documents, despite a large common offset", async () => {
  const { client, replica } = await openSearchNode();
  const embedding = (): Buffer =>
    float32(...Array.from({ length: 512 }, (_, n) => (n === 0 ? 40 : 1) + random() - 0.5));
  await client.send(
    "FT.CREATE i SCHEMA v VECTOR HNSW 6 TYPE FLOAT32 DIM 512 DISTANCE_METRIC COSINE",
  );
  await client.setUp(
    ...Array.from({ length: 1000 }, (_, n) => ["HSET", `k${n}`, "v", embedding()]),
  );
  await client.keys("i", "*");
  const { resident } = replica().databases;
  const lookup = resident.lookup.bind(resident);
  const read = new Set<string>();
  resident.lookup = (keyspace, key, start, end, nowMs) => {
    if (keyspace === replica().databases.ids[0]) read.add(key.toString("latin1", start, end));
    return lookup(keyspace, key, start, end, nowMs);
  };
  expect(await client.keys("i", "*=>[KNN 10 @v $q]", "PARAMS", 2, "q", embedding())).toHaveLength(
    10,
  );
  expect(read.size).toBeLessThan(150);
});

test("vectors: invalid vectors are not indexed, and are refused in queries", async () => {
  const { client } = await openSearchNode();
  await client.setUp(
    "FT.CREATE i SCHEMA v VECTOR FLAT 6 TYPE FLOAT32 DIM 2 DISTANCE_METRIC L2",
    ["HSET", "good", "v", float32(3e38, -3e38)],
    ["HSET", "short", "v", float32(1)],
    ["HSET", "nan", "v", float32(1, Number.NaN)],
    ["HSET", "infinite", "v", float32(Infinity, 1)],
  );
  const search = (blob: Buffer) => client.keys("i", "*=>[KNN 9 @v $q]", "PARAMS", 2, "q", blob);
  expect(await search(float32(-3e38, 1e-45))).toEqual(["good"]);
  expect(await search(float32(Number.NaN, 0))).toMatch(/not finite/);
  expect(await client.info("i")).toMatchObject({ num_docs: 1, hash_indexing_failures: 3 });
});

test("vectors: the addon computes the same products, and checks its bounds", {
  tags: "addon",
}, () => {
  const native = nativeEntries?.dotProducts as typeof portableDotProducts;
  const query = Int16Array.from({ length: 37 }, () => below(65_536));
  const codes = Int8Array.from({ length: 37 * 5 }, () => below(256));
  const rows = Int32Array.of(4, 0, 2);
  const [fast, portable] = [native, portableDotProducts].map((multiply) => {
    const products = new Int32Array(3);
    multiply(query, codes, rows, 3, products);
    return products;
  });
  expect(fast).toEqual(portable);
  for (const row of [5, -1])
    expect(() => native(query, codes, Int32Array.of(row), 1, fast)).toThrow(RangeError);
  expect(() => native(query, codes, rows, 4, new Int32Array(4))).toThrow(RangeError);
  expect(() => native(query, codes, rows, 3, new Int32Array(2))).toThrow(RangeError);
  expect(() => native(new Int16Array(0), codes, rows, 1, fast)).toThrow(RangeError);
});
