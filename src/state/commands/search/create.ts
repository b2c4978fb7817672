/**
 * FT.CREATE index [ON HASH | JSON] [PREFIX count prefix …] [FILTER expression] [SCORE score]
 *   [SCORE_FIELD field] [PAYLOAD_FIELD field] [STOPWORDS count word …] [LANGUAGE language]
 *   [LANGUAGE_FIELD field] SCHEMA field type …
 *
 * Reply: OK. It only stores the definition. Each node then builds the index in the background.
 * https://redis.io/docs/latest/commands/ft.create/
 * @module
 */

import { CommandError } from "../../keyspace/errors.ts";
import {
  type IndexDefinition,
  searchLimits,
  storageHints,
} from "../../search/schema/definition.ts";
import { Schema } from "../../search/schema/schema.ts";
import { defaultLanguage } from "../../search/text/languages.ts";
import type { ArgumentReader } from "./arguments.ts";
import { defineSearchCommand } from "./define.ts";
import { parseFields } from "./field-syntax.ts";

type Options = { -readonly [Key in keyof IndexDefinition]: IndexDefinition[Key] };

/** These would make an index depend on the history of the node that builds it. */
const refused = ["SKIPINITIALSCAN", "TEMPORARY"];
const stopWordsMax = 4096;

function parseOption(reader: ArgumentReader, options: Options): void {
  const hint = reader.takeOneOf(storageHints);
  if (hint !== undefined) options.hints = [...new Set([...options.hints, hint])];
  else if (reader.take("ON")) {
    const keyType = reader.takeOneOf(["HASH", "JSON"]);
    if (keyType === undefined) throw new CommandError("Invalid rule type: use ON HASH or ON JSON");
    options.keyType = keyType;
  } else if (reader.take("PREFIX"))
    options.prefixes = reader.list("PREFIX", searchLimits.prefixesMax);
  else if (reader.take("FILTER")) options.filter = reader.text("FILTER");
  else if (reader.take("SCORE")) options.score = reader.number("SCORE", 0, 1);
  else if (reader.take("SCORE_FIELD")) options.scoreField = reader.name("SCORE_FIELD");
  else if (reader.take("PAYLOAD_FIELD")) options.payloadField = reader.name("PAYLOAD_FIELD");
  else if (reader.take("LANGUAGE")) {
    options.language = reader.language();
    if (options.language === defaultLanguage) delete options.language;
  } else if (reader.take("STOPWORDS")) options.stopWords = reader.list("STOPWORDS", stopWordsMax);
  else if (reader.takeNew("LANGUAGE_FIELD", "search-languages"))
    options.languageField = reader.name("LANGUAGE_FIELD");
  // Every index lists all its documents, and is built in the background.
  else if (reader.takeNew("INDEXALL", "search-index-hints")) {
    if (reader.takeOneOf(["ENABLE", "DISABLE"]) === undefined) throw reader.unexpected();
  } else if (!reader.takeNew("ASYNC", "search-index-hints")) throw reader.unexpected(refused);
}

function parseDefinition(reader: ArgumentReader): IndexDefinition {
  const options: Options = { keyType: "HASH", prefixes: [], fields: [], score: 1, hints: [] };
  while (!reader.take("SCHEMA")) {
    if (!reader.hasMore) throw new CommandError("No schema found");
    parseOption(reader, options);
  }
  const prefixes = options.prefixes.length === 0 ? [""] : options.prefixes;
  return { ...options, prefixes, fields: parseFields(reader, options.keyType) };
}

export const ftCreate = defineSearchCommand({
  name: "ft.create",
  code: 0x0f01,
  arity: -4,
  summary: "Creates a search index over hashes or JSON documents",
  complexity: "O(1); the build reads every key of the database",
  arguments: "index option?* field=SCHEMA*",
  parse: (reader) => ({ name: reader.name("the index"), definition: parseDefinition(reader) }),
  run(call, { name, definition }, reply) {
    const { db, keyspace } = call.context;
    if (db.number !== 0) throw new CommandError("Cannot create index on db != 0");
    call.requireAccess(name, definition);
    // An index with the name of an alias would capture the queries that use the alias.
    if (call.catalog.resolve(name) !== undefined) throw new CommandError("Index already exists");
    // Compiling the definition validates its paths and its filter.
    new Schema(definition, keyspace.budget, keyspace);
    call.catalog.put(name, definition);
    reply.ok();
  },
});
