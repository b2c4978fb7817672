/**
 * The trials of the search commands. Changes of definitions run on the bench. Queries need indexes,
 * so they run on a node in memory, with documents that are numerous, long, or full of terms.
 * @module
 */

import { replicaOf } from "../../../src/backup/write/testing/rig.ts";
import { openTestNode, type TestNode } from "../../../src/node/testing/harness.ts";
import { MemoryDisk } from "../../../src/platform/testing/memory-disk.ts";
import { float32, SearchClient, type Word } from "../../../src/replica/search/testing/client.ts";
import { Args } from "../../../src/state/commands/args.ts";
import type { CommandSpec } from "../../../src/state/commands/command.ts";
import { commandNamed } from "../../../src/state/commands/table.ts";
import { budgetMax } from "../../../src/state/keyspace/budget.ts";
import { CommandError } from "../../../src/state/keyspace/errors.ts";
import { discardReply } from "../../../src/state/machine/discard.ts";
import { searchLimits } from "../../../src/state/search/schema/definition.ts";
import { benchWith, type Cost, measure, smallNode } from "./bench.ts";
import { describe } from "./commands.ts";
import type { Line } from "./data.ts";
import {
  dimensions,
  foreignTexts,
  fullCatalog,
  indexedData,
  largeDefinitions,
  many,
  readLines,
  times,
  writeLines,
} from "./search-calls.ts";
import type { Trial } from "./trial.ts";

const budget = 8_000_000;

interface Shape {
  readonly name: string;
  readonly documents: number;
  /** The words of a document, which are also its tags. */
  words(document: number): string[];
}

const shapes: readonly Shape[] = [
  { name: "many documents", documents: 5 * many, words: (n) => ["common", `w${n}`] },
  { name: "many terms", documents: 20, words: (n) => times(many, (at) => `w${n * many + at}`) },
  { name: "repeated words", documents: 20, words: () => times(10 * many, () => "common") },
  { name: "other scripts", documents: foreignTexts.length, words: (n) => [foreignTexts[n]] },
  { name: "long words", documents: 20, words: (n) => ["common", `${"a".repeat(200_000)}${n}`] },
];

const vectorField = `VECTOR FLAT 6 TYPE FLOAT32 DIM ${dimensions} DISTANCE_METRIC L2`;
const fieldTypes = { w: "TEXT", t: "TAG INDEXMISSING", n: "NUMERIC", g: "GEO", v: vectorField };

/** All vectors are equal, so that their bounds exclude none of them. */
function documentOf(keyType: string, shape: Shape, n: number): Word[] {
  const words = ["common", ...shape.words(n)];
  const v = times(dimensions, () => 0.5);
  const common = { w: words.join(" "), n, g: "1,1" };
  if (keyType === "JSON")
    return ["JSON.SET", `k:${n}`, "$", JSON.stringify({ ...common, t: words, v })];
  return [
    "HSET",
    `k:${n}`,
    ...Object.entries({ ...common, t: `${words}`, v: float32(...v) }).flat(),
  ];
}

function openNode(): Promise<TestNode> {
  const sizes = { flushBytes: 32 << 20, segmentBytes: 64 << 20, logFileBytes: 64 << 20 };
  return openTestNode(new MemoryDisk(), { ...sizes, ...smallNode, cacheBytes: 256 << 20 });
}

async function openIndexed(keyType: string, shape: Shape): Promise<TestNode> {
  const node = await openNode();
  const client = new SearchClient(node);
  const schema = Object.entries(fieldTypes).map(
    ([name, type]) => `${keyType === "JSON" ? `$.${name} AS ` : ""}${name} ${type}`,
  );
  await client.setUp(`FT.CREATE i ON ${keyType} SCHEMA ${schema.join(" ")}`);
  await client.setUp(...times(shape.documents, (n) => documentOf(keyType, shape, n)));
  while ((await client.info("i")).num_docs !== shape.documents)
    if (replicaOf(node).search.metrics().failures > 0) throw new Error("a document is invalid");
  node.node.engine.settings.set("search-timeout", "1000");
  return node;
}

function read(node: TestNode, [name, ...words]: Line, units: number): Cost {
  node.node.engine.settings.set("work-budget", String(units));
  const { engine } = replicaOf(node);
  const spec = commandNamed(String(name)) as CommandSpec;
  const args = Args.from(words.map((word) => Buffer.from(word as string)));
  const before = engine.reads.turnUnits;
  let error = "";
  const measured = measure(() => {
    try {
      engine.read(spec, 0, args, discardReply);
    } catch (thrown) {
      if (!(thrown instanceof CommandError)) throw thrown;
      error = thrown.message;
    }
  });
  return { ...measured, units: engine.reads.turnUnits - before, error };
}

/** Each trial fills the catalog with copies of one definition. */
export function* catalogTrials(): Generator<Trial> {
  const { indexesMax, catalogBytesMax } = searchLimits;
  for (const words of largeDefinitions) {
    const count = Math.min(indexesMax, Math.floor(catalogBytesMax / JSON.stringify(words).length));
    const lines = times(count, (n) => ["ft.create", `i${n}`, ...words]);
    const run = () => benchWith("one hash", indexedData).runAll(lines, budgetMax);
    yield { name: `${describe(lines[0])}, for ${count} indexes`, unitsMax: budgetMax, run };
  }
}

const labelQueries = [
  "ts.queryindex a=1",
  `ts.queryindex a=1 ${times(many, (n) => `b!=${n}x`).join(" ")}`,
  `ts.mget latest withlabels filter a=1 b=(${times(many, String)})`,
  "ts.mrange - + withlabels filter a=1",
  "ts.mrevrange - + aggregation twa 1 empty filter a=1",
  `ts.mrange - + filter_by_ts ${times(many, String).join(" ")} filter a=1`,
  "ts.mrange - + aggregation avg 1 filter a=1 groupby a reduce std.s",
  "ts.mrange - + withlabels filter a=1 groupby b reduce max",
].map((line) => line.split(" "));

/** The numbers of series, and of the samples and further labels of each. */
const labeledShapes = [
  [5 * many, 2, 1],
  [20, 5 * many, 1],
  [20, 2, 3 * many],
];

export async function* labelTrials(): AsyncGenerator<Trial> {
  for (const [count, samples, labels] of labeledShapes) {
    const node = await openNode();
    const client = new SearchClient(node);
    const more = times(labels, (n) => [`l${n}`, n]).flat();
    const seriesOf = (n: number): Word[][] => [
      ["TS.CREATE", `t${n}`, "LABELS", "a", 1, "b", n, ...more],
      ["TS.MADD", ...times(samples, (at) => [`t${n}`, 7 * at + n, at / 7]).flat()],
    ];
    try {
      for (let n = 0; n < count; n += 10)
        await client.setUp(...times(10, (at) => seriesOf(n + at)).flat());
      await client.send("TS.QUERYINDEX a=0");
      for (const line of labelQueries) {
        const name = `${describe(line)}, on ${count} series of ${samples} with ${labels} labels`;
        yield { name, unitsMax: budget, run: (units = budget) => read(node, line, units) };
      }
    } finally {
      await node.node.close();
    }
  }
}

/** A trial is valid only until the next one is requested. */
export async function* searchTrials(): AsyncGenerator<Trial> {
  for (const line of writeLines)
    for (const repeats of line.length > 100 ? [1] : [1, many]) {
      const run = (units = budget) =>
        benchWith("a full catalog", fullCatalog).run(line, units, repeats);
      yield { name: `${describe(line)}, ${repeats} times`, unitsMax: budget, run };
    }
  for (const keyType of ["HASH", "JSON"])
    for (const shape of shapes) {
      const node = await openIndexed(keyType, shape);
      try {
        for (const line of readLines()) {
          const name = `${describe(line)}, on ${shape.name} (${keyType})`;
          yield { name, unitsMax: budget, run: (units = budget) => read(node, line, units) };
        }
      } finally {
        await node.node.close();
      }
    }
}
