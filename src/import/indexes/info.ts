/**
 * Reconstructs FT.CREATE from a RESP2 reply to FT.INFO. Redis lists a field's properties flat, with
 * its flags as single words. Valkey and MemoryDB nest those of a vector, and use other names.
 * https://redis.io/docs/latest/commands/ft.info/ and https://valkey.io/commands/ft.info/
 * @module
 */

import { allFeatures } from "../../base/feature-level.ts";
import type { Value } from "../../resp/values.ts";
import { Args } from "../../state/commands/args.ts";
import { ftCreate } from "../../state/commands/search/create.ts";
import { createWords } from "../../state/commands/search/create-words.ts";
import { Budget } from "../../state/keyspace/budget.ts";
import { CommandError } from "../../state/keyspace/errors.ts";
import { bytesOfDefinition, requireCompilable } from "../../state/search/schema/compiled-memory.ts";
import {
  type FieldDefinition,
  fieldFlags,
  type IndexDefinition,
  type VectorOptions,
} from "../../state/search/schema/definition.ts";
import { Schema } from "../../state/search/schema/schema.ts";
import { unsupported } from "../../state/search/text/scanner.ts";

/** Keyed by lower-case names. */
type Properties = ReadonlyMap<string, Value>;

/** The text of a value, with one character per byte. */
export const textOf = (value: Value | undefined): string =>
  Buffer.isBuffer(value) ? value.toString("latin1") : String(value);

export const bytesOf = (words: readonly string[]): Buffer[] =>
  words.map((word) => Buffer.from(word, "latin1"));

const listOf = (value: Value | undefined): Value[] => (Array.isArray(value) ? value : []);

/** The properties whose values are lists of further properties. */
const nested = ["index_definition", "index", "algorithm", "vector_params"];

function propertiesOf(reply: Value | undefined, found = new Map<string, Value>()): Properties {
  const items = listOf(reply);
  for (let at = 0; at < items.length;) {
    const name = textOf(items[at++]).toLowerCase();
    const flag = fieldFlags.find((each) => each.toLowerCase() === name.replaceAll("_", ""));
    // Valkey follows a flag with 0 or 1.
    const isBare = flag !== undefined && !/^[01]$/.test(textOf(items[at]));
    const value = isBare ? 1 : items[at++];
    if (nested.includes(name) && Array.isArray(value)) propertiesOf(value, found);
    else found.set(flag?.toLowerCase() ?? name, value);
  }
  return found;
}

/** The first of these properties that exists. */
function find(properties: Properties, ...names: string[]): string | undefined {
  const name = names.find((each) => (properties.get(each) ?? null) !== null);
  return name === undefined ? undefined : textOf(properties.get(name));
}

/** Leaves out the members whose value is undefined. */
function defined<Result>(members: Record<string, unknown>): Result {
  return Object.fromEntries(
    Object.entries(members).filter(([, value]) => value !== undefined),
  ) as Result;
}

function vectorOf(field: Properties): VectorOptions {
  const algorithm = find(field, "algorithm", "name")?.toUpperCase();
  const dimensions = find(field, "dim", "dimensions", "dimension");
  if (algorithm === undefined || dimensions === undefined)
    throw new CommandError("the source's FT.INFO does not show the parameters of its vectors");
  const tuning = {
    M: find(field, "m", "maximum_edges"),
    EF_CONSTRUCTION: find(field, "ef_construction"),
    EF_RUNTIME: find(field, "ef_runtime"),
    GRAPH_MAX_DEGREE: find(field, "graph_max_degree"),
    CONSTRUCTION_WINDOW_SIZE: find(field, "construction_window_size"),
    SEARCH_WINDOW_SIZE: find(field, "search_window_size"),
    TRAINING_THRESHOLD: find(field, "training_threshold"),
    REDUCE: find(field, "reduced_dim"),
  };
  // Without Intel's optimizations, Redis reports a fallback that FT.CREATE does not accept.
  const compression = find(field, "compression")?.replace("GlobalSQ8", "LVQ8");
  return defined({
    algorithm,
    elementType: find(field, "data_type")?.toUpperCase(),
    dimensions,
    metric: find(field, "distance_metric")?.toUpperCase(),
    tuning: algorithm === "FLAT" ? {} : defined(tuning),
    compression: unlessDefault(compression, "NO_COMPRESSION"),
  });
}

function fieldOf(reply: Value): FieldDefinition {
  const field = propertiesOf(reply);
  const type = find(field, "type")?.toUpperCase();
  return defined({
    identifier: find(field, "identifier") ?? "",
    name: find(field, "attribute", "field_name", "identifier"),
    type: type ?? "",
    flags: fieldFlags.filter((flag) => find(field, flag.toLowerCase()) === "1"),
    weight: type === "TEXT" ? find(field, "weight") : undefined,
    separator: type === "TAG" ? find(field, "separator") : undefined,
    vector: type === "VECTOR" ? vectorOf(field) : undefined,
  });
}

/** Older versions of Redis show a default name even if FT.CREATE had no such option. */
const unlessDefault = (name: string | undefined, standard: string): string | undefined =>
  name === standard || name === "" ? undefined : name;

/** The result has not been validated, and its numbers are still text. */
function describedBy(info: Properties): IndexDefinition {
  if (find(info, "indexes_all") === "true") throw unsupported("INDEXALL");
  const stopWords = info.get("stopwords_list");
  return defined({
    keyType: find(info, "key_type") ?? "",
    prefixes: listOf(info.get("prefixes") ?? info.get("key_prefixes")).map(textOf),
    fields: listOf(info.get("attributes") ?? info.get("fields")).map(fieldOf),
    filter: find(info, "filter"),
    language: find(info, "default_language", "language"),
    languageField: unlessDefault(find(info, "language_field"), "__language"),
    score: find(info, "default_score"),
    scoreField: unlessDefault(find(info, "score_field"), "__score"),
    payloadField: unlessDefault(find(info, "payload_field"), "__payload"),
    stopWords: Array.isArray(stopWords) ? stopWords.map(textOf).sort() : undefined,
    hints: listOf(info.get("index_options")).map(textOf),
  });
}

/**
 * Returns the command that creates the index. Equal definitions give equal commands.
 * @throws CommandError if Strongroom cannot create the index.
 */
export function commandFromInfo(name: string, info: Value): string[] {
  const [, ...words] = createWords(name, describedBy(propertiesOf(info)));
  const { definition } = ftCreate.parse(Args.from(bytesOf(words))).parsed;
  requireCompilable(bytesOfDefinition(definition));
  // Compiling the definition validates its paths and its filter.
  new Schema(definition, new Budget(), allFeatures);
  return createWords(name, definition);
}
