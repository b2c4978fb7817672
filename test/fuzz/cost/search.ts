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

async function openIndexed(keyType: string, shape: Shape): Promise<TestNode> {
  const sizes = { flushBytes: 32 << 20, segmentBytes: 64 << 20, logFileBytes: 64 << 20 };
  const node = await openTestNode(new MemoryDisk(), {
    ...sizes,
    ...smallNode,
    cacheBytes: 256 << 20,
  });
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
