// Goal: KNN and range queries return exactly what brute force gives, for every metric and element
// type, although the index holds only one byte per dimension.
// Method: vectors with duplicates, zeros and a large common offset, which change between queries.
// @module-tag virtual-time
// @module-tag slow
import { expect, test, vi } from "vitest";
import { chooser } from "../../platform/testing/chooser.ts";
import { runSeed, sized } from "../../platform/testing/sized.ts";
import { until } from "../../platform/testing/wait.ts";
import { distanceMetrics, vectorTypes } from "../../state/search/schema/definition.ts";
import { DiskWait } from "../api/disk-wait.ts";
import { ScanQueue } from "./scan-queue.ts";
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

test.each(["HASH", "JSON"])(
  "vectors: searches on %s equal brute force",
  { tags: "slow" },
  async (keyType) => {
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
          const reply = await client.send(
            "FT.SEARCH i",
            text,
            ...more,
            "LIMIT",
            0,
            20,
            "DIALECT",
            2,
          );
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
  },
);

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

/** Creates an index whose scans run in the background: 100 documents with 1,500 points each. */
async function openLargeIndex() {
  const node = await openSearchNode();
  const points = (x: number): string => JSON.stringify(Array(1500).fill([x, 0]));
  const write = (key: string, x: number): Word[] => ["JSON.SET", key, "$", points(x)];
  await node.client.setUp(
    "FT.CREATE i ON JSON SCHEMA $[*] AS v VECTOR HNSW 6 TYPE FLOAT32 DIM 2 DISTANCE_METRIC L2",
    ...Array.from({ length: 100 }, (_, n) => write(`k${n}`, 10 + n)),
  );
  await until(async () => (await node.client.info("i")).indexing === 0);
  const search = (query: string) => node.client.keys("i", query, "PARAMS", 2, "q", float32(0, 0));
  return { ...node, write, search };
}

/** Lets each background scan complete, but holds its client until the returned function is called. */
function holdScans(): () => void {
  const { promise, resolve } = Promise.withResolvers<void>();
  const { add } = ScanQueue.prototype;
  const spy = vi.spyOn(ScanQueue.prototype, "add");
  spy.mockImplementation(function (this: ScanQueue, scan, wait, owner) {
    wait.isWaiting = true;
    const resume = (): void => {
      wait.isWaiting = false;
      wait.resume();
    };
    return add.call(this, scan, new DiskWait(() => void promise.then(resume)), owner);
  });
  return () => {
    expect(spy).toHaveBeenCalled();
    spy.mockRestore();
    resolve();
  };
}

test("vectors: a long scan lets other clients run, and its query sees their writes", {
  tags: "slow",
}, async () => {
  const { client, write, search } = await openLargeIndex();
  const exact = "*=>[KNN 2 @v $q HYBRID_POLICY ADHOC_BF]";
  const range = "@v:[VECTOR_RANGE 150 $q]";
  expect(await search("*=>[KNN 2 @v $q]")).toEqual(["k0", "k1"]);
  const during = async (...writes: (string | Word[])[]): Promise<Plain[]> => {
    const release = holdScans();
    const replies = Promise.all([search(exact), search(range)]);
    await client.setUp(...writes).finally(release);
    return replies;
  };
  expect(await during(write("new", 1))).toEqual([
    ["k0", "new"],
    ["k0", "k1", "k2", "new"],
  ]);
  expect(await during("DEL new", write("k0", 500), "JSON.SET k1 $ []")).toEqual([
    ["k2", "k3"],
    ["k2"],
  ]);
  expect(await during("FT.DROPINDEX i")).toEqual(
    Array(2).fill(expect.stringMatching(/^-.* i: no such index$/)),
  );
});

test("vectors: an overloaded node refuses queries, and a stopping one answers all", {
  tags: "slow",
}, async () => {
  const { client, search } = await openLargeIndex();
  const replies = Array.from({ length: 1500 }, () => search("@v:[VECTOR_RANGE 1 $q]"));
  expect(await replies.at(-1)).toMatch(/SEARCH_OVERLOADED/);
  expect(await replies[0]).toEqual([]);
  await client.node.node.close();
  expect(await Promise.all(replies)).toContainEqual(expect.stringMatching(/NODE_STOPPING/));
});

test("vectors: a JSON null is neither missing nor anyone's neighbour", async () => {
  const { client } = await openSearchNode();
  const field = "$.v AS v VECTOR FLAT 6 TYPE FLOAT32 DIM 2 DISTANCE_METRIC L2 INDEXMISSING";
  await client.setUp(`FT.CREATE i ON JSON SCHEMA ${field}`, "JSON.SET a $ {}", "JSON.SET b $ {}");
  const knn = ["*=>[KNN 5 @v $v]", "PARAMS", 2, "v", float32(1, 2), "DIALECT", 2] as const;
  for (const value of ["null", "[1,2]", "null"]) {
    await client.setUp(`JSON.SET b $.v ${value}`);
    expect(await client.keys("i", "ismissing(@v)", "DIALECT", 2)).toEqual(["a"]);
    expect(await client.keys("i", ...knn)).toEqual(value === "null" ? [] : ["b"]);
  }
});
