/**
 * Turns an index definition back into the FT.CREATE command, for the import and the export. The
 * options are in the order that Redis requires.
 * @module
 */
import type { FieldDefinition, IndexDefinition } from "../../search/schema/definition.ts";

/** Redis accepts these flags only after all other options of a field. */
const lastFlags: readonly string[] = ["SORTABLE", "UNF", "NOINDEX"];

const option = (name: string, value: string | number | undefined): string[] =>
  value === undefined ? [] : [name, String(value)];

const counted = (name: string, words: readonly string[] | undefined): string[] =>
  words === undefined ? [] : [name, String(words.length), ...words];

function vectorWords({ vector }: FieldDefinition): string[] {
  if (vector === undefined) return [];
  const { algorithm, elementType, dimensions, metric, tuning } = vector;
  const parameters = { TYPE: elementType, DIM: dimensions, DISTANCE_METRIC: metric, ...tuning };
  const words = Object.entries(parameters).flat().map(String);
  return counted(algorithm, [...words, ...option("COMPRESSION", vector.compression)]);
}

function fieldWords(field: FieldDefinition): string[] {
  const { identifier, name, type, weight, separator } = field;
  const flags = field.flags.filter((flag) => flag !== "UNF" || field.flags.includes("SORTABLE"));
  return [
    identifier,
    ...option("AS", name === identifier ? undefined : name),
    type,
    ...vectorWords(field),
    ...option("WEIGHT", weight),
    ...option("SEPARATOR", separator || undefined),
    ...flags.filter((flag) => !lastFlags.includes(flag)),
    ...lastFlags.filter((flag) => (flags as string[]).includes(flag)),
  ];
}

/** @returns the command, with one character per byte. */
export function createWords(name: string, definition: IndexDefinition): string[] {
  return [
    ...["FT.CREATE", name, "ON", definition.keyType],
    ...counted("PREFIX", definition.prefixes),
    ...option("FILTER", definition.filter),
    ...option("LANGUAGE", definition.language),
    ...option("LANGUAGE_FIELD", definition.languageField),
    ...option("SCORE", definition.score),
    ...option("SCORE_FIELD", definition.scoreField),
    ...option("PAYLOAD_FIELD", definition.payloadField),
    ...definition.hints,
    ...counted("STOPWORDS", definition.stopWords),
    "SCHEMA",
    ...definition.fields.flatMap(fieldWords),
  ];
}
