/**
 * The input of FT.HYBRID's steps: the best results of a text query and of a vector query, fused
 * into one ranking. Hazard: a rank within one group of a cluster says nothing about the overall
 * rank, so the groups provide only scores and distances, and the ranks are assigned here.
 * @module
 */
import { type Budget, price } from "../../keyspace/budget.ts";
import type { HashSecret } from "../../keyspace/pages/hash.ts";
import { bytesOfValue, type Value } from "../expressions/values.ts";
import type { VectorOptions } from "../schema/definition.ts";
import type { Schema } from "../schema/schema.ts";
import { TopK } from "../structures/top-k.ts";
import type { Attribute, Loader, PartialGroup, RowSource } from "./row-source.ts";

/** A result of either query. The other query's number is null unless it has the document too. */
export type Candidate = readonly [
  textScore: number | null,
  distance: number | null,
  attributes: readonly Value[],
];

/** The heap memory of a candidate and its scores, without its attributes. */
export const candidateBytes = 320;

export type ScoreKind = "text" | "vector" | "combined";

export interface Fusion {
  /** Reciprocal rank fusion (Cormack et al., SIGIR 2009), or a weighted sum of the scores. */
  readonly method: "RRF" | "LINEAR";
  /** RRF adds it to each rank. */
  readonly constant: number;
  /** LINEAR's weights for the text and for the vector. */
  readonly alpha: number;
  readonly beta: number;
  /** The number of results that each query contributes. */
  readonly window: number;
  /** The same for the vector query, which K may limit further. */
  readonly vectorWindow: number;
  /** The properties under which rows have their scores. */
  readonly scoreNames: ReadonlyMap<string, ScoreKind>;
}

interface FusionContext {
  readonly schema: Schema;
  /** Provides the budget of the current read. */
  readonly keyspace: { readonly budget: Budget };
  readonly secret: HashSecret;
  readonly metric: VectorOptions["metric"];
  readonly fusion: Fusion;
}

export class FusedRows implements RowSource {
  readonly schema: Schema;
  readonly secret: HashSecret;
  /** A pipeline treats the scores as it treats the distances of other queries. */
  readonly distanceNames: readonly string[];
  readonly docs: Int32Array;
  readonly omitted = 0;
  /** The attributes that a pipeline has asked for, in the order in which candidates have them. */
  readonly attributes = new Map<Attribute, number>();
  private readonly candidates: readonly Candidate[];
  private readonly keyspace: FusionContext["keyspace"];
  private readonly fusion: Fusion;
  private readonly scores: Record<ScoreKind, Map<number, number>> = {
    text: new Map(),
    vector: new Map(),
    combined: new Map(),
  };

  /** @param candidates - Their order breaks ties. @throws OverBudget */
  constructor(candidates: readonly Candidate[], context: FusionContext) {
    const { fusion, metric } = context;
    this.schema = context.schema;
    this.keyspace = context.keyspace;
    this.secret = context.secret;
    this.candidates = candidates;
    this.fusion = fusion;
    this.distanceNames = [...fusion.scoreNames.keys()];
    const byText = this.best(fusion.window, -1, (doc) => candidates[doc][0]);
    const byVector = this.best(fusion.vectorWindow, 1, (doc) => candidates[doc][1]);
    this.add("text", byText, fusion.alpha, (doc) => candidates[doc][0] as number);
    this.add("vector", byVector, fusion.beta, (doc) => {
      const distance = candidates[doc][1] as number;
      return metric === "L2" ? 1 / (1 + distance) : 1 - distance / 2;
    });
    const { combined } = this.scores;
    this.docs = Int32Array.from(this.best(Infinity, -1, (doc) => combined.get(doc) ?? null));
  }

  get budget(): Budget {
    return this.keyspace.budget;
  }

  get bytes(): number {
    return this.candidates.reduce(
      (sum, [, , values]) =>
        values.reduce<number>((all, value) => all + bytesOfValue(value), sum + candidateBytes),
      0,
    );
  }

  /** The first of the candidates that have a key, in ascending (1) or descending (-1) order. */
  private best(count: number, sign: 1 | -1, keyOf: (doc: number) => number | null): number[] {
    this.budget.pay(this.candidates.length * price.kept);
    const keys = this.candidates.map((_, doc) => keyOf(doc));
    const compare = (one: number, other: number): number =>
      sign * ((keys[one] as number) - (keys[other] as number)) || 0;
    const best = new TopK(count, compare, this.budget);
    for (const [doc, key] of keys.entries()) if (key !== null) best.add(doc);
    return best.sorted();
  }

  private add(kind: ScoreKind, ranked: number[], weight: number, scoreOf: (doc: number) => number) {
    const { scores, fusion } = this;
    for (const [n, doc] of ranked.entries()) {
      const score = scoreOf(doc);
      const share = fusion.method === "RRF" ? 1 / (fusion.constant + n + 1) : weight * score;
      scores[kind].set(doc, score);
      scores.combined.set(doc, (scores.combined.get(doc) ?? 0) + share);
    }
  }

  loader(attribute: Attribute): Loader {
    const { attributes, candidates, scores } = this;
    for (const [name, kind] of this.fusion.scoreNames)
      if (attribute === `distance:${name}`) return (doc) => scores[kind].get(doc) ?? null;
    const at = attributes.getOrInsert(attribute, attributes.size);
    return (doc) => candidates[doc][2][at];
  }

  partialGroups(): Iterable<PartialGroup> {
    return [];
  }

  exists(): boolean {
    return true;
  }

  compare(one: number, other: number): number {
    return one - other;
  }

  prefetch(): void {}
}
