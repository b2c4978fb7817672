// Goal: the import gives the target the source's search indexes, and names those that it cannot.
// Method: an in-memory node on each side, and replies in the layouts of Redis and Valkey.
// @module-tag virtual-time
import { expect, test } from "vitest";
import { replicaOf } from "../../node/restore/testing/rig.ts";
import type { SearchClient } from "../../replica/search/testing/client.ts";
import { openSearchNode } from "../../replica/search/testing/rig.ts";
import type { Word } from "../../resp/requests.ts";
import { ReplyError, type Value, ValueReply } from "../../resp/values.ts";
import { Findings } from "../findings.ts";
import { createIndexes, indexesOf } from "./copy.ts";
import { commandFromInfo } from "./info.ts";

function connectionTo(client: SearchClient) {
  const send = async (words: readonly Word[]): Promise<Value> => {
    const reply = new ValueReply(false);
    await client.request(reply, words as Buffer[]);
    return reply.take();
  };
  return { exchange: (commands: readonly (readonly Word[])[]) => Promise.all(commands.map(send)) };
}

function newFindings(skips = false) {
  const lines: string[] = [];
  const list = (line: string): void => void lines.push(line);
  const report = { progress() {}, note() {}, list, stopping: false };
  return { findings: new Findings(report, skips), lines };
}

/** The definitions and aliases, without the versions, which depend on the order of the changes. */
function storedIn({ node }: SearchClient): Map<string, string> {
  const rows = [...replicaOf(node).databases.indexes.all].filter(([name]) => name !== "version");
  return new Map(rows.map(([name, text]) => [name, text.replace(/,"version":\d+/, "")]));
}

test("import: indexes and aliases arrive, and later changes replace them", async () => {
  const { client: source } = await openSearchNode();
  const { client: target } = await openSearchNode();
  const { findings, lines } = newFindings();
  const copy = async (): Promise<void> =>
    createIndexes(connectionTo(target), await indexesOf(connectionTo(source), findings), findings);
  const hashes = `FT.CREATE "caf\\xe9" PREFIX 2 a: "b c" FILTER @n>0 SCORE 0.5 SCORE_FIELD s
    PAYLOAD_FIELD p NOHL STOPWORDS 0 SCHEMA SORTABLE AS type TEXT WEIGHT 2.5 NOSTEM SORTABLE UNF
    g TAG SEPARATOR 1 CASESENSITIVE INDEXEMPTY INDEXMISSING n NUMERIC NOINDEX place GEO
    v VECTOR HNSW 12 TYPE FLOAT16 DIM 3 DISTANCE_METRIC IP M 8 EF_CONSTRUCTION 9 EF_RUNTIME 7`;
  const documents = "FT.CREATE j ON JSON SCHEMA $.a[*] AS a TAG";
  await source.setUp(hashes.replace(/\s+/g, " "), documents, "FT.ALIASADD current j");
  await copy();
  expect(storedIn(target)).toEqual(storedIn(source));
  await source.setUp("FT.ALTER j SCHEMA ADD $.b AS b NUMERIC");
  await target.setUp("FT.CREATE own SCHEMA g TAG", "FT.ALIASADD added j");
  await copy();
  await target.setUp("FT.DROPINDEX own", "FT.ALIASDEL added");
  expect(storedIn(target)).toEqual(storedIn(source));
  expect(lines).toEqual([
    'created the search index "caf\\xe9"',
    'created the search index "j"',
    'kept the search index "own", which the source does not have',
  ]);
});

const words = (text: string): Value[] => text.split(" ");
const infoWith = (definition: Value[], ...attributes: Value[]): Value[] => [
  ...["index_name", "i", "index_options", [], "index_definition", definition],
  ...["attributes", attributes, "num_docs", 0],
];
const onHashes = ["key_type", "HASH", "prefixes", ["d:"], "default_score", "1"];

test("import: the layouts of Redis and Valkey give the same command", () => {
  const redis = infoWith(
    [...onHashes, ...words("language_field __language payload_field __payload indexes_all false")],
    words("identifier g attribute g type TAG SEPARATOR ,"),
    words("identifier c attribute C type TAG SEPARATOR ; CASESENSITIVE"),
    words("identifier v attribute v type VECTOR algorithm HNSW data_type FLOAT32 dim 4").concat(
      words("distance_metric COSINE M 12 ef_construction 200"),
    ),
  );
  const algorithm = ["algorithm", words("name HNSW m 12 ef_construction 200")];
  const vector = words("capacity 1024 dimensions 4 distance_metric COSINE data_type FLOAT32");
  const valkey = infoWith(
    onHashes,
    words("identifier g attribute g type TAG SEPARATOR , CASESENSITIVE 0 size 7"),
    words("identifier c attribute C type TAG SEPARATOR ; CASESENSITIVE 1 size 7"),
    [...words("identifier v attribute v type VECTOR index"), [...vector, ...algorithm]],
  );
  const expected =
    "FT.CREATE i ON HASH PREFIX 1 d: SCORE 1 SCHEMA g TAG SEPARATOR , " +
    "c AS C TAG SEPARATOR ; CASESENSITIVE " +
    "v VECTOR HNSW 10 TYPE FLOAT32 DIM 4 DISTANCE_METRIC COSINE M 12 EF_CONSTRUCTION 200";
  for (const info of [redis, valkey]) expect(commandFromInfo("i", info).join(" ")).toBe(expected);
});

test.each([
  ["GEOSHAPE", infoWith(onHashes, words("identifier a attribute a type GEOSHAPE"))],
  ["LANGUAGE klingon", infoWith([...onHashes, "default_language", "klingon"])],
  ["parameters of its vectors", infoWith(onHashes, words("identifier v attribute v type VECTOR"))],
])("import: an index that cannot be created is refused or skipped (%s)", async (reason, info) => {
  const replies: Record<string, Value> = { "FT._LIST": ["i"], "FT.INFO": info };
  const exchange = async ([[name]]: readonly (readonly Word[])[]): Promise<Value[]> => [
    replies[String(name)] ?? new ReplyError("ERR unknown command"),
  ];
  const refused = indexesOf({ exchange }, newFindings().findings);
  await expect(refused).rejects.toThrow("IMPORT_DATA_UNSUPPORTED");
  const { findings, lines } = newFindings(true);
  expect((await indexesOf({ exchange }, findings)).get("i")?.command).toBeNull();
  expect(lines.join("\n")).toMatch(new RegExp(`index "i": .*${reason}[^]*any aliases`));
});

test("import: a target without a leader has not refused an index", async () => {
  const { findings, lines } = newFindings(true);
  const target = { exchange: async () => [new ReplyError("CLUSTERDOWN no leader")] };
  const indexes = new Map([["i", { command: ["FT.CREATE", "i"], aliases: [] }]]);
  await expect(createIndexes(target, indexes, findings)).rejects.toThrow("IMPORT_TARGET_FAILED");
  expect(lines).toEqual([]);
});
