/**
 * FT.INFO index
 *
 * Reply: the definition and the statistics of an index, under Redis's names. Hazard: clients read
 * it by position. RedisVL does so for a field's properties, go-redis for `cursor_stats`, and
 * node-redis 4 for everything up to `stopwords_list`. So the figures of Redis's own data structures
 * are present too, as zeros.
 * https://redis.io/docs/latest/commands/ft.info/
 * @module
 */
import type { Reply } from "../../../resp/reply.ts";
import { price } from "../../keyspace/budget.ts";
import { cursorsMax } from "../../search/aggregation/cursors.ts";

import type { IndexHandle } from "../../search/api.ts";
import {
  defaultEfRuntime,
  type FieldDefinition,
  type IndexDefinition,
} from "../../search/schema/definition.ts";
import { toLowerCase } from "../../search/text/tokenizer.ts";
import { defineSearchCommand, replyText, type SearchCall } from "./define.ts";
import { combineStatistics, type IndexStatistics, statisticsOf } from "./index-statistics.ts";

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
  if (algorithm === "SVS-VAMANA")
    return {
      ...common,
      graph_max_degree: tuning.GRAPH_MAX_DEGREE ?? 32,
      construction_window_size: tuning.CONSTRUCTION_WINDOW_SIZE ?? 200,
      compression: vector.compression ?? "NO_COMPRESSION",
      reduced_dim: tuning.REDUCE,
      // RedisVL looks for this name.
      reduce: tuning.REDUCE,
      training_threshold: vector.compression && (tuning.TRAINING_THRESHOLD ?? 10_240),
      search_window_size: tuning.SEARCH_WINDOW_SIZE,
    };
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
    default_language: definition.language,
    language_field: definition.languageField,
    default_score: new Double(definition.score),
    score_field: definition.scoreField,
    payload_field: definition.payloadField,
  };
}

const zeros = (...names: string[]): Section =>
  Object.fromEntries(names.map((name) => [name, new Double(0)]));

const garbageCollection = zeros(
  ...["bytes_collected", "total_ms_run", "total_cycles", "average_cycle_time_ms"],
  ...["last_run_time_ms", "gc_numeric_trees_missed", "gc_blocks_denied"],
);

/** The global figures cover only this index, because the user may not see the others. */
function describeCursors(count: number): Section {
  const global = { global_idle: count, global_total: count };
  return { ...global, index_capacity: cursorsMax, index_total: count };
}

function describeSize(statistics: IndexStatistics): Section {
  const { documents, postings, bytes, vectorBytes } = statistics.counts;
  return {
    num_docs: documents,
    max_doc_id: statistics.counts.ids,
    num_terms: statistics.counts.terms,
    num_records: postings,
    inverted_sz_mb: megabytes(bytes - vectorBytes),
    vector_index_sz_mb: megabytes(vectorBytes),
    total_inverted_index_blocks: 0,
    ...zeros("offset_vectors_sz_mb", "doc_table_size_mb"),
    ...zeros("sortable_values_size_mb", "key_table_size_mb"),
    records_per_doc_avg: new Double(postings / documents || 0),
    ...zeros("bytes_per_record_avg", "offsets_per_term_avg", "offset_bits_per_record_avg"),
  };
}

function describeErrors(statistics: IndexStatistics): Section {
  const { counts, lastFailure, isDiscarded, isSuspended } = statistics;
  return {
    "indexing failures": counts.failures,
    "last indexing error": lastFailure?.reason ?? "N/A",
    "last indexing error key": lastFailure?.key ?? "N/A",
    "background indexing status": isSuspended ? "suspended" : isDiscarded ? "OOM failure" : "OK",
  };
}

function describe(handle: IndexHandle, statistics: IndexStatistics, resp3: boolean): Section {
  const { definition } = handle;
  const { counts } = statistics;
  return {
    index_name: handle.name,
    index_options: definition.hints,
    index_definition: describeDefinition(definition),
    attributes: definition.fields.map((field) => describeField(field, resp3)),
    ...describeSize(statistics),
    hash_indexing_failures: counts.failures,
    indexing: Number(statistics.isBuilding),
    percent_indexed: new Double(statistics.progress),
    gc_stats: garbageCollection,
    cursor_stats: describeCursors(counts.cursors),
    stopwords_list: definition.stopWords?.map(toLowerCase),
    total_index_memory_sz_mb: megabytes(counts.bytes),
    number_of_uses: statistics.uses,
    cleaning: 0,
    "Index Errors": describeErrors(statistics),
  };
}

function answer(call: SearchCall, handle: IndexHandle, statistics: IndexStatistics, reply: Reply) {
  call.context.keyspace.budget.pay((call.catalog.textOf(handle.name)?.length ?? 0) * price.visit);
  write(reply, describe(handle, statistics, reply.resp3));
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
    answer(call, handle, statisticsOf(handle, null), reply);
  },
  part(call, index, out) {
    out.write(JSON.stringify(statisticsOf(call.handleOf(index), call.scope?.ownedSlots ?? null)));
  },
  merge(call, index, reply) {
    const { parts } = call.firstRound(index);
    const all = parts.map((part) => JSON.parse(call.readerOf(part).read<string>()));
    answer(call, call.handleOf(index), all.reduce(combineStatistics), reply);
  },
});
