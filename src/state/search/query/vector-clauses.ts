/**
 * Parses the clauses for VECTOR fields: `=>[KNN k @field $vector AS name]` at the end of a query,
 * and `@field:[VECTOR_RANGE radius $vector]` anywhere in it.
 * @module
 */
import { CommandError } from "../../keyspace/errors.ts";
import { defaultEfRuntime, type VectorOptions } from "../schema/definition.ts";
import type { Field } from "../schema/schema.ts";
import { quote, unsupported } from "../text/scanner.ts";
import { normalize } from "../vectors/distance.ts";
import { blobBytesOf, decodeVector, isFiniteVector } from "../vectors/encoding.ts";
import { numberIn, type QueryScanner } from "./query-scanner.ts";
import type { KnnClause, QueryNode } from "./syntax-tree.ts";

/**
 * Parameters that trade recall for speed. Only those in `effortOf` have an effect, because
 * ranges are exact here, and filters are applied during the scan.
 */
const tuningChecks: Readonly<Record<string, (value: string) => unknown>> = {
  ef_runtime: (value) => numberIn("EF_RUNTIME", value, 1),
  search_window_size: (value) => numberIn("SEARCH_WINDOW_SIZE", value, 1),
  search_buffer_capacity: (value) => numberIn("SEARCH_BUFFER_CAPACITY", value, 1),
  use_search_history: (value) => {
    if (!/^(on|off|auto)$/i.test(value)) throw vectorError("invalid search history mode was given");
  },
  // A vector clause has no score to multiply.
  weight: (value) => numberIn("weight", value, 0),
  epsilon: (value) => numberIn("EPSILON", value, Number.MIN_VALUE),
  batch_size: (value) => numberIn("BATCH_SIZE", value, 1),
  shard_k_ratio: (value) => numberIn("SHARD_K_RATIO", value, Number.MIN_VALUE, 1),
  hybrid_policy: (value) => {
    if (!/^(batches|adhoc_bf)$/i.test(value)) throw vectorError("invalid hybrid policy was given");
  },
};

const vectorError = (problem: string): CommandError =>
  new CommandError(`Error parsing vector similarity query: ${problem}.`);

function vectorField(scanner: QueryScanner, name: string, at: number): Field {
  if (scanner.isDialect1) throw scanner.error("Syntax error: vector queries need DIALECT 2", at);
  return scanner.resolve(name, "VECTOR", at) as Field;
}

function parseVector(scanner: QueryScanner, field: Field): Float64Array {
  const options = field.vector as VectorOptions;
  const blob = scanner.parameter();
  if (blob === null) throw scanner.error();
  const bytes = blobBytesOf(options);
  if (blob.length !== bytes)
    throw vectorError(
      `query vector blob size (${blob.length}) does not match index's expected size (${bytes})`,
    );
  scanner.budget.hold(8 * options.dimensions);
  const vector = decodeVector(Buffer.from(blob, "latin1"), options);
  if (!isFiniteVector(vector)) throw vectorError("the query vector is not finite");
  return normalize(vector, options);
}

/** Validates the attributes of a vector clause. @returns the name for its distance, if any. */
function distanceNameIn(scanner: QueryScanner, attributes: ReadonlyMap<string, string>) {
  for (const [name, value] of attributes) {
    if (Object.hasOwn(tuningChecks, name)) tuningChecks[name](value);
    else if (name !== "yield_distance_as")
      throw unsupported(`The vector parameter ${name.toUpperCase()}`);
  }
  const name = attributes.get("yield_distance_as");
  if (name !== undefined && scanner.schema.field(name) !== undefined)
    throw new CommandError(`Property \`${quote(name)}\` already exists in schema`);
  return name;
}

/**
 * Parses a range after `[VECTOR_RANGE`, with its attributes.
 * @param at - The position of the field's name.
 */
export function parseVectorRange(scanner: QueryScanner, name: string, at: number): QueryNode {
  const field = vectorField(scanner, name, at);
  const radius = scanner.number();
  if (radius < 0) throw vectorError("negative radius was given in a range query");
  const vector = parseVector(scanner, field);
  scanner.expect("]");
  const distanceName = distanceNameIn(scanner, scanner.attributes()) ?? null;
  return { kind: "vector-range", field, vector, radius, distanceName };
}

/** Parses a KNN clause after `=>[`, with its attributes. */
export function parseKnn(scanner: QueryScanner): KnnClause {
  if (scanner.match(/knn\b/iy) === null) throw scanner.error();
  const k = scanner.number();
  if (!Number.isSafeInteger(k) || k < 0) throw vectorError("K must be a non-negative integer");
  const { at } = scanner;
  scanner.expect("@");
  const field = vectorField(scanner, scanner.word(), at);
  const vector = parseVector(scanner, field);
  const attributes = new Map<string, string>();
  while (!scanner.take("]")) {
    const name = quote(scanner.word()).toLowerCase();
    const value = scanner.match(/\d*\.\d+/y) ?? scanner.word();
    attributes.set(name === "as" ? "yield_distance_as" : name, value);
  }
  for (const [name, value] of scanner.attributes()) attributes.set(name, value);
  const distanceName = distanceNameIn(scanner, attributes) ?? `__${field.name}_score`;
  return { field, vector, k, distanceName, effort: effortOf(field, attributes) };
}

function effortOf(field: Field, attributes: ReadonlyMap<string, string>): number {
  const { algorithm, tuning } = field.vector as VectorOptions;
  const isBruteForce = attributes.get("hybrid_policy")?.toLowerCase() === "adhoc_bf";
  if (algorithm === "FLAT" || isBruteForce) return Infinity;
  const requested = attributes.get("ef_runtime") ?? attributes.get("search_window_size");
  if (requested !== undefined) return numberIn("EF_RUNTIME", requested, 1);
  return tuning.EF_RUNTIME || tuning.SEARCH_WINDOW_SIZE || defaultEfRuntime;
}
