/**
 * The options and the reply format that FT.SEARCH, FT.AGGREGATE and FT.EXPLAIN have in common.
 * @module
 */

import type { Reply } from "../../../resp/reply.ts";
import { CommandError } from "../../keyspace/errors.ts";
import type { IndexHandle } from "../../search/api.ts";
import { parseQuery, slopOf } from "../../search/query/parser.ts";
import { defaultScorer, type Scorer, scorers, tanhScorer } from "../../search/query/scorers.ts";
import {
  combine,
  type Query,
  type QueryNode,
  withProximity,
} from "../../search/query/syntax-tree.ts";
import { CompiledMemory } from "../../search/schema/compiled-memory.ts";
import { searchLimits } from "../../search/schema/definition.ts";
import type { Schema } from "../../search/schema/schema.ts";
import type { Language } from "../../search/text/languages.ts";
import { quote, unsupported } from "../../search/text/scanner.ts";
import { type ArgumentReader, badArguments } from "./arguments.ts";
import { notFoundText, type SearchCall } from "./define.ts";

const dialectMax = 4;
const listMax = 100_000;

/** Options of Redis that this server refuses. */
export const refusedOptions = ["EXPLAINSCORE", "WITHSCHEMA"];

/** With these options, Redis and Valkey may skip work. Here, every answer is complete anyway. */
const hints = [
  "WITHCOUNT",
  "WITHOUTCOUNT",
  "ALLSHARDS",
  "SOMESHARDS",
  "CONSISTENT",
  "INCONSISTENT",
];

/** Reads an option that cannot change a result. @returns false if none comes next. */
function skipHint(reader: ArgumentReader): boolean {
  const { keyword } = reader;
  if (hints.includes(keyword)) return reader.take(keyword);
  if (!["PAYLOAD", "FORMAT", "EXPANDER"].includes(keyword) || !reader.take(keyword)) return false;
  // Only the scorer HAMMING would read the payload.
  const option = `${keyword} ${quote(reader.text(keyword))}`;
  if (/^(PAYLOAD |FORMAT STRING$|EXPANDER (DEFAULT|SBSTEM)$)/i.test(option)) return true;
  throw unsupported(option);
}

export const escapeName = (name: string): string => name.replace(/[^\w\x80-\xff]/g, "\\$&");

export class QueryRequest {
  readonly index: string;
  readonly parameters = new Map<string, string>();
  /** Null unless the command has TIMEOUT. */
  timeoutMs: number | null = null;
  dialect: number | null = null;
  namedScorer: Scorer = defaultScorer;
  private tanhFactor: number | undefined;
  private readonly text: string;
  private language: Language | null = null;
  private isVerbatim = false;
  private keepsStopWords = false;
  private inFields: string[] | null = null;
  private inKeys: string[] | null = null;
  private slop = Infinity;
  private isOrdered = false;
  /** The FILTER and GEOFILTER options of FT.SEARCH, as clauses of the query language. */
  private readonly filters: string[] = [];

  /** Reads the index and the query. @param keyword - Must precede the query. */
  constructor(reader: ArgumentReader, keyword?: string) {
    this.index = reader.name("the index");
    if (keyword !== undefined && !reader.take(keyword)) throw reader.unexpected();
    this.text = reader.text("the query");
  }

  /** Reads one of the common options. @returns false if none comes next. */
  parseOption(reader: ArgumentReader): boolean {
    if (reader.take("PARAMS")) this.parseParameters(reader);
    else if (reader.take("DIALECT")) this.dialect = parseDialect(reader);
    else if (reader.take("TIMEOUT")) this.timeoutMs = reader.number("TIMEOUT", 0, Infinity);
    else if (reader.take("SCORER")) this.namedScorer = parseScorer(reader);
    else if (reader.take("VERBATIM")) this.isVerbatim = true;
    else if (reader.take("NOSTOPWORDS")) this.keepsStopWords = true;
    else if (reader.take("SLOP")) this.slop = slopOf(reader.integer("SLOP", -1));
    else if (reader.take("INORDER")) this.isOrdered = true;
    else if (reader.take("LANGUAGE")) this.language = reader.language();
    else if (reader.take("INKEYS")) this.inKeys = reader.list("INKEYS", listMax, Infinity);
    else if (reader.take("INFIELDS"))
      this.inFields = reader.list("INFIELDS", searchLimits.fieldsMax);
    else if (reader.take("BM25STD_TANH_FACTOR"))
      this.tanhFactor = reader.integer("BM25STD_TANH_FACTOR", 1, 10_000);
    else return skipHint(reader);
    return true;
  }

  /** Reads a field and the values of its range, for FILTER and GEOFILTER. */
  parseFilter(reader: ArgumentReader, option: string, valueCount: number): void {
    const name = escapeName(reader.name(option));
    const values = Array.from({ length: valueCount }, () => reader.name(option));
    if (!values.every((value) => /^[\w.(+-]+$/.test(value)))
      throw badArguments(option, "Could not convert argument to expected type");
    this.filters.push(`@${name}:[${values.join(" ")}]`);
  }

  private parseParameters(reader: ArgumentReader): void {
    const count = reader.integer("PARAMS", 0, listMax);
    if (count % 2 !== 0)
      throw new CommandError("Parameters must be specified in PARAM VALUE pairs");
    for (let left = count; left > 0; left -= 2) {
      const name = reader.name("PARAMS");
      if (this.parameters.has(name))
        throw new CommandError(`Duplicate parameter \`${quote(name)}\``);
      this.parameters.set(name, reader.text("PARAMS"));
    }
  }

  /** @throws CommandError if the index does not exist, or if the user may not read its keys. */
  handleIn(call: SearchCall): IndexHandle {
    const missing = () => new CommandError(`${notFoundText(this.index)}: no such index`);
    return call.handleOf(this.index, missing);
  }

  get scorer(): Scorer {
    const { namedScorer } = this;
    return namedScorer === scorers.get("BM25STD.TANH") ? tanhScorer(this.tanhFactor) : namedScorer;
  }

  dialectIn(call: SearchCall): number {
    return this.dialect ?? call.defaultDialect;
  }

  /** Parses the query, and adds the restrictions from the options. @throws CommandError */
  compile(call: SearchCall, schema: Schema, source = this.text): Query {
    const { parameters, isVerbatim, keepsStopWords, inFields, inKeys, slop, isOrdered } = this;
    const { budget } = call.context.keyspace;
    const options = {
      dialect: this.dialectIn(call),
      parameters,
      language: this.language ?? schema.language,
      isVerbatim,
      keepsStopWords,
      inFields: inFields?.length === 0 ? null : inFields,
      isDialectImplied: this.dialect === null,
      memory: new CompiledMemory(),
    };
    const { filter, knn } = parseQuery(source, schema, options, budget);
    const isNear = isOrdered || slop < Infinity;
    const clauses = [isNear ? withProximity(filter, { slop, isOrdered }) : filter];
    for (const text of this.filters) clauses.push(parseQuery(text, schema, options, budget).filter);
    if (inKeys !== null) clauses.push({ kind: "keys", keys: inKeys });
    return { filter: combine("and", clauses) as QueryNode, knn };
  }
}

function parseDialect(reader: ArgumentReader): number {
  const dialect = reader.integer("DIALECT", 1);
  if (dialect > dialectMax) throw unsupported(`DIALECT ${dialect}`);
  return dialect;
}

export function parseScorer(reader: ArgumentReader): Scorer {
  const name = reader.name("SCORER");
  const scorer = scorers.get(name.toUpperCase());
  if (scorer === undefined) throw unsupported(`SCORER ${name}`);
  return scorer;
}

/**
 * Writes the frame of a result list, and calls `writeRows` for its contents.
 * @param resp2Length - The number of array elements that the rows take up in RESP2.
 */
export function replyWithResults(
  reply: Reply,
  size: { readonly total: number; readonly rows: number; readonly resp2Length: number },
  warnings: readonly string[],
  writeRows: () => void,
): void {
  if (!reply.resp3) {
    reply.array(1 + size.resp2Length);
    reply.integer(size.total);
    writeRows();
    return;
  }
  reply.map(5);
  reply.simple("attributes");
  reply.array(0);
  reply.simple("total_results");
  reply.integer(size.total);
  reply.simple("format");
  reply.simple("STRING");
  reply.simple("results");
  reply.array(size.rows);
  writeRows();
  reply.simple("warning");
  replyWithWarnings(reply, warnings);
}

export function replyWithWarnings(reply: Reply, warnings: readonly string[]): void {
  reply.array(warnings.length);
  for (const text of warnings) reply.simple(text);
}

/** Writes one row from its parts. They are a map in RESP3, and have no names in RESP2. */
export function replyWithRow(
  reply: Reply,
  parts: readonly [name: string, write: () => void][],
): void {
  if (reply.resp3) reply.map(parts.length + 1);
  for (const [name, write] of parts) {
    if (reply.resp3) reply.simple(name);
    write();
  }
  if (!reply.resp3) return;
  reply.simple("values");
  reply.array(0);
}
