/**
 * Parses the fields after SCHEMA in FT.CREATE and FT.ALTER. What it accepts belongs to the feature
 * level, because these commands are parsed again when their log entry is applied.
 * @module
 */
import { CommandError } from "../../keyspace/errors.ts";
import {
  distanceMetrics,
  type FieldDefinition,
  type FieldFlag,
  type FieldType,
  fieldFlags,
  type IndexDefinition,
  searchLimits,
  type VectorOptions,
  vectorTypes,
} from "../../search/schema/definition.ts";
import { quote, unsupported } from "../../search/text/scanner.ts";
import { type ArgumentReader, badArguments } from "./arguments.ts";

const common = ["SORTABLE", "UNF", "NOINDEX", "INDEXMISSING"] as const;
const flagsByType: Readonly<Record<FieldType, readonly FieldFlag[]>> = {
  TEXT: [...common, "NOSTEM", "WITHSUFFIXTRIE", "INDEXEMPTY"],
  TAG: [...common, "CASESENSITIVE", "WITHSUFFIXTRIE", "INDEXEMPTY"],
  NUMERIC: common,
  GEO: common,
  VECTOR: ["INDEXMISSING"],
};
const fieldTypes = Object.keys(flagsByType) as FieldType[];

const tuningByAlgorithm = {
  FLAT: ["INITIAL_CAP", "BLOCK_SIZE"],
  HNSW: ["INITIAL_CAP", "M", "EF_CONSTRUCTION", "EF_RUNTIME", "EPSILON"],
  "SVS-VAMANA": [
    "COMPRESSION",
    "GRAPH_MAX_DEGREE",
    "CONSTRUCTION_WINDOW_SIZE",
    "SEARCH_WINDOW_SIZE",
    "EPSILON",
    "TRAINING_THRESHOLD",
    "REDUCE",
  ],
} as const;

const compressions = ["LVQ8", "LVQ4", "LVQ4x4", "LVQ4x8", "LeanVec4x8", "LeanVec8x8"];
const weightMax = 1e6;

function choice<Word extends string>(
  reader: ArgumentReader,
  option: string,
  words: readonly Word[],
) {
  const word = reader.takeOneOf(words);
  if (word === undefined) throw badArguments(option, `Expected one of ${words.join(", ")}`);
  return word;
}

function parseVectorOptions(reader: ArgumentReader): VectorOptions {
  const algorithm = reader.takeNew("SVS-VAMANA", "search-svs-vamana")
    ? "SVS-VAMANA"
    : choice(reader, "the vector algorithm", ["FLAT", "HNSW"]);
  const count = reader.integer("the number of vector parameters");
  if (count % 2 !== 0) throw badArguments(algorithm, "Expected an even number of arguments");
  const tuning: Record<string, number> = {};
  let elementType: VectorOptions["elementType"] | undefined;
  let metric: VectorOptions["metric"] | undefined;
  const optional: { compression?: string } = {};
  let dimensions: number | undefined;
  for (let left = count; left > 0; left -= 2) {
    const name = reader.takeOneOf([
      "TYPE",
      "DIM",
      "DISTANCE_METRIC",
      ...tuningByAlgorithm[algorithm],
    ]);
    if (name === undefined) throw reader.unexpected();
    if (name === "TYPE") elementType = choice(reader, name, vectorTypes);
    else if (name === "DISTANCE_METRIC") metric = choice(reader, name, distanceMetrics);
    else if (name === "DIM") dimensions = reader.integer(name, 1, searchLimits.dimensionsMax);
    else if (name === "COMPRESSION") optional.compression = choice(reader, name, compressions);
    else tuning[name] = name === "EPSILON" ? reader.number(name, 0, 1e9) : reader.integer(name);
  }
  if (elementType === undefined || metric === undefined || dimensions === undefined)
    throw new CommandError(
      "Missing mandatory parameter: a vector needs TYPE, DIM and DISTANCE_METRIC",
    );
  return { algorithm, elementType, dimensions, metric, tuning, ...optional };
}

function parseSeparator(reader: ArgumentReader): string {
  const separator = reader.text("SEPARATOR");
  if (separator.length !== 1) throw new CommandError("Tag separator must be a single character");
  return separator;
}

function parseField(reader: ArgumentReader, keyType: IndexDefinition["keyType"]): FieldDefinition {
  const identifier = reader.name("the field");
  const name = reader.take("AS") ? reader.name("AS") : identifier;
  if (reader.keyword === "GEOSHAPE") throw unsupported(reader.keyword);
  const type = reader.takeOneOf(fieldTypes);
  if (type === undefined) throw new CommandError(`Invalid field type for field \`${quote(name)}\``);
  const options: { weight?: number; separator?: string; vector?: VectorOptions } = {};
  if (type === "VECTOR") options.vector = parseVectorOptions(reader);
  if (type === "TEXT") options.weight = 1;
  if (type === "TAG") options.separator = keyType === "HASH" ? "," : "";
  const flags = new Set<FieldFlag>();
  for (;;) {
    const flag = reader.takeOneOf(flagsByType[type]);
    if (flag !== undefined) flags.add(flag);
    else if (type === "TAG" && reader.take("SEPARATOR")) options.separator = parseSeparator(reader);
    else if (type === "TEXT" && reader.take("WEIGHT"))
      options.weight = reader.number("WEIGHT", 0, weightMax);
    else if (type === "TEXT" && reader.keyword === "PHONETIC") throw unsupported(reader.keyword);
    else break;
  }
  if (flags.has("NOINDEX") && flags.has("INDEXMISSING"))
    throw new CommandError(`Field \`${quote(name)}\` cannot have both NOINDEX and INDEXMISSING`);
  return {
    identifier,
    name,
    type,
    flags: fieldFlags.filter((each) => flags.has(each)),
    ...options,
  };
}

/**
 * Reads all remaining arguments.
 * @returns the existing fields, followed by the new ones.
 * @throws CommandError
 */
export function parseFields(
  reader: ArgumentReader,
  keyType: IndexDefinition["keyType"],
  existing: readonly FieldDefinition[] = [],
): FieldDefinition[] {
  if (!reader.hasMore) throw new CommandError("Fields arguments are missing");
  const fields = [...existing];
  while (reader.hasMore) {
    if (fields.length === searchLimits.fieldsMax)
      throw new CommandError(`Schema is limited to ${searchLimits.fieldsMax} fields`);
    fields.push(parseField(reader, keyType));
  }
  return fields;
}
