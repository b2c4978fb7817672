/**
 * FT.INFO index
 *
 * Reply: the definition and the statistics of an index, under Redis's names. The order of a field's
 * properties is also that of Redis, because RedisVL reads them by position.
 * https://redis.io/docs/latest/commands/ft.info/
 * @module
 */
import type { Reply } from "../../../resp/reply.ts";
import { price } from "../../keyspace/budget.ts";
import { cursorsMax } from "../../search/aggregation/cursors.ts";
import type { IndexHandle, IndexStatus } from "../../search/api.ts";
import {
  defaultEfRuntime,
  type FieldDefinition,
  type IndexDefinition,
} from "../../search/schema/definition.ts";
import { defineSearchCommand, replyText } from "./define.ts";

/** A number that is a double in RESP3 and a string in RESP2, even if it is whole. */
class Double {
  readonly value: number;

  constructor(value: number) {
    this.value = value;
  }
}

/** A part of the reply. An object is a map, and its undefined entries are left out. */
type Item = string | number | Double | readonly Item[] | Section;
type Section = { readonly [name: string]: Item | undefined };

const megabytes = (bytes: number): Double => new Double(bytes / 2 ** 20);

function entriesOf(section: Section): [string, Item][] {
  return Object.entries(section).filter((entry): entry is [string, Item] => entry[1] !== undefined);
}

function write(reply: Reply, item: Item): void {
  if (typeof item === "string") replyText(reply, item);
  else if (typeof item === "number") reply.integer(item);
  else if (item instanceof Double) reply.double(item.value);
  else if (Array.isArray(item)) {
    reply.array(item.length);
    for (const element of item) write(reply, element);
  } else {
    const entries = entriesOf(item as Section);
    reply.map(entries.length);
    for (const [name, value] of entries) {
      reply.simple(name);
      write(reply, value);
    }
  }
}

function describeVector({ vector }: FieldDefinition): Section {
  if (vector === undefined) return {};
  const { algorithm, elementType, dimensions, metric, tuning } = vector;
  const common = { algorithm, data_type: elementType, dim: dimensions, distance_metric: metric };
  if (algorithm === "FLAT") return common;
  const { M = 16, EF_CONSTRUCTION = 200, EF_RUNTIME = defaultEfRuntime } = tuning;
  return { ...common, M, ef_construction: EF_CONSTRUCTION, ef_runtime: EF_RUNTIME };
}

/** In RESP2, the flags follow the properties as single words. */
function describeField(field: FieldDefinition, resp3: boolean): Item {
  const { identifier, name, type, weight, separator, flags } = field;
  const properties = {
    identifier,
    attribute: name,
    type,
    WEIGHT: weight === undefined ? undefined : new Double(weight),
    SEPARATOR: separator,
    ...describeVector(field),
  };
  return resp3 ? { ...properties, flags } : [...entriesOf(properties).flat(), ...flags];
}

function describeDefinition(definition: IndexDefinition): Section {
  return {
    key_type: definition.keyType,
    prefixes: definition.prefixes,
    filter: definition.filter,
    default_score: new Double(definition.score),
    score_field: definition.scoreField,
    payload_field: definition.payloadField,
  };
}

function describeSize({ index }: IndexStatus): Section {
  const fields = index?.schema.fields.map((field) => index.of(field)) ?? [];
  const sum = (of: (field: (typeof fields)[number]) => number | undefined): number =>
    fields.reduce((total, field) => total + (of(field) ?? 0), 0);
  const documents = index?.documents.count ?? 0;
  const postings = sum(({ inverted }) => inverted?.postingCount);
  const vectorBytes = sum(({ vectors }) => vectors?.bytes);
  return {
    num_docs: documents,
    max_doc_id: index?.documents.keys.ids.end ?? 0,
    num_terms: sum(({ inverted }) => (inverted?.sequences ? inverted.terms.ids.size : 0)),
    num_records: postings,
    inverted_sz_mb: megabytes((index?.memory.bytes ?? 0) - vectorBytes),
    vector_index_sz_mb: megabytes(vectorBytes),
    total_index_memory_sz_mb: megabytes(index?.memory.bytes ?? 0),
    records_per_doc_avg: new Double(postings / documents || 0),
  };
}

function describeErrors({ index }: IndexStatus): Section {
  const failure = index?.lastFailure ?? null;
  return {
    "indexing failures": index?.failureCount ?? 0,
    "last indexing error": failure?.reason ?? "N/A",
    "last indexing error key": failure ? index?.documents.keys.strings.text(failure.doc) : "N/A",
    "background indexing status": index === null ? "OOM failure" : "OK",
  };
}

function describe(handle: IndexHandle, resp3: boolean): Section {
  const status = handle.status();
  const { definition } = handle.schema;
  return {
    index_name: handle.name,
    index_options: definition.hints,
    index_definition: describeDefinition(definition),
    attributes: definition.fields.map((field) => describeField(field, resp3)),
    ...describeSize(status),
    hash_indexing_failures: status.index?.failureCount ?? 0,
    indexing: Number(status.index !== null && status.progress < 1),
    percent_indexed: new Double(status.progress),
    number_of_uses: handle.uses,
    cleaning: 0,
    cursor_stats: { index_capacity: cursorsMax, index_total: handle.cursors.size },
    stopwords_list: definition.stopWords,
    "Index Errors": describeErrors(status),
  };
}

export const ftInfo = defineSearchCommand({
  name: "ft.info",
  arity: 2,
  summary: "Describes a search index and the progress of its build",
  complexity: "O(fields)",
  arguments: "index",
  parse: (reader) => reader.name("the index"),
  run(call, index, reply) {
    const handle = call.handleOf(index);
    call.context.keyspace.budget.pay((call.catalog.textOf(handle.name)?.length ?? 0) * price.visit);
    write(reply, describe(handle, reply.resp3));
  },
});
