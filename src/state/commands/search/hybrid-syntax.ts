/**
 * Parses the clauses of FT.HYBRID. Its vector query is translated into the query language, and its
 * remaining options are those of FT.AGGREGATE.
 * @module
 */

import { CommandError } from "../../keyspace/errors.ts";
import type { CursorOptions } from "../../search/aggregation/cursors.ts";
import type { Fusion, ScoreKind } from "../../search/aggregation/fused-rows.ts";
import type { Step } from "../../search/aggregation/steps.ts";
import { defaultScorer, type Scorer } from "../../search/query/scorers.ts";
import { quote, unsupported } from "../../search/text/scanner.ts";
import { AggregateOptions } from "./aggregate-syntax.ts";
import { type ArgumentReader, badArguments } from "./arguments.ts";
import { escapeName, parseScorer, QueryRequest } from "./query-request.ts";

/**
 * FT.HYBRID is translated into a text query and a vector query. The vector query yields its
 * distance under this name. It also names the parameter for a vector that was not given in PARAMS.
 */
export const internalName = "__hybrid_vector";
export const scoreName = "__score";

const defaultLimit: Step = { kind: "limit", offset: 0, count: 10 };
const defaultLoad: Step = { kind: "load", projections: [{ name: "__key", alias: "__key" }] };
/** HAMMING compares payloads. FT.HYBRID has none, so every document scores 0, as in Redis. */
const hamming: Scorer = { ...defaultScorer, finish: () => 0 };
const numberMax = Number.MAX_VALUE;
const clauseWordsMax = 32;

/** Reads a count, and then that many words in pairs. @param parsePair - False if none is next. */
function parsePairs(reader: ArgumentReader, clause: string, parsePair: () => boolean): void {
  const count = reader.integer(clause, 0, clauseWordsMax);
  if (count % 2 !== 0) throw badArguments(clause, "Expected an even number of arguments");
  for (let left = count; left > 0; left -= 2) if (!parsePair()) throw reader.unexpected();
}

export class HybridOptions implements Fusion {
  /** Has the text query. */
  readonly request: QueryRequest;
  readonly steps: readonly Step[];
  /** True if rows have `__score`. An alias replaces it, and with LOAD it must be requested. */
  readonly showsScore: boolean;
  readonly cursor: CursorOptions | null;
  /** The memory of the compiled steps. */
  readonly memory: { readonly bytes: number };
  readonly vectorField: string;
  /** The query that restricts the vector query. */
  vectorFilter = "*";
  method: Fusion["method"] = "RRF";
  constant = 60;
  alpha = 0.3;
  beta = 0.7;
  window = 20;
  readonly scoreNames = new Map<string, ScoreKind>([[scoreName, "combined"]]);
  private readonly named = new Set<ScoreKind>();
  private vector: string;
  private k: number | null = null;
  private radius: number | null = null;
  private readonly tuning = new Map<string, string | number>();

  constructor(reader: ArgumentReader) {
    const request = new QueryRequest(reader, "SEARCH");
    this.request = request;
    request.dialect = 2;
    while (!reader.take("VSIM"))
      if (reader.take("SCORER"))
        request.namedScorer = reader.take("HAMMING") ? hamming : parseScorer(reader);
      else if (!this.parseName(reader, "text")) throw reader.unexpected();
    this.vectorField = reader.name("VSIM").replace(/^@/, "");
    this.vector = reader.text("VSIM");
    if (!/^\$\w+$/.test(this.vector)) {
      request.parameters.set(internalName, this.vector);
      this.vector = `$${internalName}`;
    }
    this.parseVectorMethod(reader);
    this.parseName(reader, "vector");
    if (reader.take("FILTER")) this.parseVectorFilter(reader);
    this.parseName(reader, "vector");
    const { steps, cursor, memory } = new AggregateOptions(reader, request, () =>
      this.parseOption(reader),
    );
    this.cursor = cursor;
    this.memory = memory;
    if (steps.some((step) => step.kind === "limit" && step.count === 0 && step.offset > 0))
      throw badArguments("LIMIT", "The offset must be 0 if the count is 0");
    const loads = steps.filter((step) => step.kind === "load");
    const hasLimit = steps.some(({ kind }) => kind === "limit");
    const hasAlias = [...this.scoreNames].some(
      ([name, kind]) => kind === "combined" && name !== scoreName,
    );
    const names = loads.flatMap(({ projections }) => (projections === "all" ? [] : projections));
    this.showsScore =
      (loads.length === 0 && !hasAlias) || names.some(({ alias }) => alias === scoreName);
    this.steps = [
      ...(loads.length === 0 ? [defaultLoad] : []),
      ...steps,
      ...(hasLimit || cursor !== null ? [] : [defaultLimit]),
    ];
  }

  get vectorWindow(): number {
    return this.radius === null ? Math.min(this.k ?? 10, this.window) : this.window;
  }

  /** The vector query without its filter. */
  get vectorQuery(): string {
    const { vector, radius } = this;
    const field = `@${escapeName(this.vectorField)}`;
    const tuning = [...this.tuning].map(([name, value]) => `$${name}: ${value}; `).join("");
    const attributes = `=>{${tuning}$yield_distance_as: ${internalName}}`;
    if (radius !== null) return `${field}:[VECTOR_RANGE ${radius} ${vector}]${attributes}`;
    return `*=>[KNN ${this.vectorWindow} ${field} ${vector}]${attributes}`;
  }

  private parseName(reader: ArgumentReader, kind: ScoreKind): boolean {
    if (!reader.take("YIELD_SCORE_AS")) return false;
    const name = reader.name("YIELD_SCORE_AS");
    if (this.named.has(kind)) throw badArguments("YIELD_SCORE_AS", "The score already has a name");
    if ((this.scoreNames.get(name) ?? kind) !== kind)
      throw new CommandError(`Property \`${quote(name)}\` specified more than once`);
    this.named.add(kind);
    this.scoreNames.set(name, kind);
    return true;
  }

  private parseTuning(reader: ArgumentReader, names: readonly string[]): boolean {
    const name = reader.takeOneOf(names);
    if (name !== undefined) this.tuning.set(name, reader.number(name, 0, numberMax));
    return name !== undefined;
  }

  private parseVectorMethod(reader: ArgumentReader): void {
    const method = reader.takeOneOf(["KNN", "RANGE"]);
    if (method === undefined) return;
    const isKnn = method === "KNN";
    const required = isKnn ? "K" : "RADIUS";
    const tuning = isKnn ? ["EF_RUNTIME", "SEARCH_WINDOW_SIZE", "SHARD_K_RATIO"] : ["EPSILON"];
    parsePairs(reader, method, () => {
      if (!reader.take(required))
        return this.parseTuning(reader, tuning) || this.parseName(reader, "vector");
      if (isKnn) this.k = reader.integer(required, 1);
      else this.radius = reader.number(required, 0, Infinity);
      return true;
    });
    if ((this.k ?? this.radius) === null) throw badArguments(method, `${required} is missing`);
  }

  /** Reads `[count] query [POLICY policy] [BATCH_SIZE size]`. */
  private parseVectorFilter(reader: ArgumentReader): void {
    reader.takeOneOf(["1", "3", "5"]);
    this.vectorFilter = reader.text("FILTER");
    this.parseTuning(reader, ["BATCH_SIZE"]);
    if (!reader.take("POLICY")) return;
    const policy = reader.takeOneOf(["ADHOC", "ADHOC_BF", "BATCHES"]);
    if (policy === undefined) throw badArguments("POLICY", "Expected ADHOC or BATCHES");
    if (policy !== "BATCHES") this.tuning.set("HYBRID_POLICY", "ADHOC_BF");
    this.parseTuning(reader, ["BATCH_SIZE"]);
  }

  /** Reads an option in which FT.AGGREGATE differs. @returns false if none comes next. */
  private parseOption(reader: ArgumentReader): boolean {
    const refused = reader.takeOneOf(["ADDSCORES", "PAYLOAD"]);
    if (refused !== undefined) throw unsupported(`${refused} in FT.HYBRID`);
    // NOSORT permits any order, which includes that of the scores.
    if (!reader.take("COMBINE")) return reader.take("NOSORT");
    const method = reader.takeOneOf(["RRF", "LINEAR"]);
    if (method === undefined) throw badArguments("COMBINE", "Expected RRF or LINEAR");
    this.method = method;
    // redis-py omits the count if there are no parameters.
    if (/^\d/.test(reader.keyword)) parsePairs(reader, method, () => this.parseFusion(reader));
    this.parseName(reader, "combined");
    return true;
  }

  private parseFusion(reader: ArgumentReader): boolean {
    const own = this.method === "RRF" ? ["CONSTANT"] : ["ALPHA", "BETA"];
    const name = reader.takeOneOf(["WINDOW", ...own]);
    if (name === undefined) return this.parseName(reader, "combined");
    if (name === "WINDOW") this.window = reader.integer(name, 1, Number.MAX_SAFE_INTEGER);
    else if (name === "CONSTANT") this.constant = reader.number(name, 0, numberMax);
    else this[name === "ALPHA" ? "alpha" : "beta"] = reader.number(name, -numberMax, numberMax);
    return true;
  }
}
