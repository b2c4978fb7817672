/**
 * The share of an aggregation that one group of a cluster computes. The group runs the steps up to
 * the first LIMIT, SORTBY or GROUPBY, and sends the documents that pass, or the states of its
 * reducers. The asking node then runs the whole pipeline on them (gathered-rows.ts).
 * @module
 */
import { price } from "../../keyspace/budget.ts";
import type { IndexView } from "../query/index-view.ts";
import type { PartWriter } from "../query/parts.ts";
import type { QueryResults } from "../query/results.ts";
import type { KnnClause } from "../query/syntax-tree.ts";
import { absent } from "../structures/dictionary.ts";
import { Pipeline, type PipelineOptions } from "./pipeline.ts";
import { type Attribute, documentLoader, LocalRows } from "./row-source.ts";
import type { Step } from "./steps.ts";

/** The first value of a part. Each further value is a document's attributes, or a partial group. */
export type ShareHeader = readonly [
  kind: "documents" | "groups",
  attributes: readonly Attribute[],
  distanceNames: readonly string[],
  /** See `RowSource.omitted`. */
  omitted: number,
  knn: readonly [k: number, distance: Attribute] | null,
];

interface ShareOptions extends PipelineOptions {
  readonly allMatches: boolean;
  readonly knn: KnnClause | null;
  /** True for a cursor, which fetches most attributes only when their page is due. */
  readonly isPaged: boolean;
}

const readsDocument = (attribute: Attribute): boolean => /^(all|stored:)/.test(attribute);

/** The steps that a group can run on its own. A LIMIT keeps the rows before its offset too. */
function leadingSteps(steps: readonly Step[]): Step[] {
  const at = steps.findIndex(({ kind }) => ["limit", "sort", "group"].includes(kind));
  if (at < 0) return [...steps];
  const isSortedPage = steps[at].kind === "sort" && steps[at + 1]?.kind === "limit";
  return steps
    .slice(0, at + (isSortedPage ? 2 : 1))
    .map((step) =>
      step.kind === "limit" ? { ...step, offset: 0, count: step.offset + step.count } : step,
    );
}

/** Compiles all steps without any input, to find out which attributes must be sent. */
function attributesToSend(results: QueryResults, options: ShareOptions): Attribute[] {
  const { steps, addsScores, allMatches, isPaged } = options;
  const { attributes } = new Pipeline(new LocalRows(results, allMatches, Int32Array.of()), options);
  const showsDocuments = !isPaged && !steps.some(({ kind }) => kind === "group");
  const sent = new Set<Attribute>([
    ...(isPaged ? (["key"] as const) : []),
    ...(addsScores ? (["score"] as const) : []),
    ...results.distanceNames.map((name) => `distance:${name}` as const),
    ...(showsDocuments ? attributes.all : attributes.immediate),
  ]);
  return [...sent];
}

/** Writes a group's part of FT.AGGREGATE. @throws CommandError */
export function writeShare(results: QueryResults, options: ShareOptions, out: PartWriter): void {
  const { knn, allMatches } = options;
  const attributes = attributesToSend(results, options);
  const source = new LocalRows(results, allMatches);
  // Only the asking node knows which neighbours are among the nearest of all groups.
  const steps = knn === null ? leadingSteps(options.steps) : [];
  const last = steps.at(-1);
  if (last?.kind === "group") {
    const pipeline = new Pipeline(source, { ...options, steps: steps.slice(0, -1) });
    out.write(["groups", [], source.distanceNames, 0, null] satisfies ShareHeader);
    for (const group of pipeline.partialGroups(last)) out.write(group);
    return;
  }
  const { docs, omitted } = new Pipeline(source, { ...options, steps }).remainingDocuments();
  const nearest = knn && ([knn.k, `distance:${knn.distanceName}`] as const);
  const { distanceNames } = source;
  out.write(["documents", attributes, distanceNames, omitted, nearest] satisfies ShareHeader);
  const loaders = attributes.map((attribute) => source.loader(attribute));
  if (attributes.some(readsDocument)) source.prefetch(docs);
  for (const doc of docs) out.write(loaders.map((load) => load(doc)));
}

/** The request for the attributes of a cursor's next documents. */
export type DocumentsRequest = readonly [
  keys: readonly string[],
  attributes: readonly Attribute[],
  allMatches: 0 | 1,
];

/** Writes `[key, ...attributes]` for each requested key that this group has in its index. */
export function writeDocuments(view: IndexView, request: DocumentsRequest, out: PartWriter): void {
  const [keys, attributes, allMatches] = request;
  const { visible, documents, budget } = view;
  budget.pay(keys.length * price.search);
  const found = keys.map((key) => documents.keys.findText(key));
  const docs = found.filter((doc) => doc !== absent && visible.has(doc));
  const loaders = (["key", ...attributes] as const).map((attribute) =>
    documentLoader(view, attribute, allMatches === 1),
  );
  if (attributes.some(readsDocument)) view.prefetch(docs);
  for (const doc of docs) out.write(loaders.map((load) => load(doc)));
}
