/**
 * Loads the search indexes that the user may read, and parses the replies of FT.INFO.
 * @module
 */
import { type Bytes, escaped } from "../data/bytes.ts";
import { fieldsOf, onlyFields, type Redis, type Reply } from "../data/redis.ts";

export interface IndexField {
  /** The name in queries. */
  readonly name: Bytes;
  /** The hash field or JSON path. */
  readonly source: Bytes;
  readonly type: string;
  /** The remaining words of the description, such as `WEIGHT 1 SORTABLE`. */
  readonly options: readonly Bytes[];
}

export interface IndexInfo {
  readonly keyType: string;
  readonly prefixes: readonly Bytes[];
  readonly filter: Bytes | null;
  readonly fields: readonly IndexField[];
  readonly state: "ready" | "building" | "discarded" | "suspended";
  /** The completed fraction of the build. */
  readonly progress: number;
  readonly documents: number;
  readonly memoryBytes: number;
  readonly queries: number;
  /** The number of documents that cannot be indexed. */
  readonly failures: number;
  readonly lastFailure: { readonly key: Bytes; readonly reason: Bytes } | null;
  /** The reply of FT.INFO as a change expects it: the definition, without the statistics. */
  readonly seen: Reply;
}

export interface Index {
  readonly name: Bytes;
  /** The text of the error if FT.INFO has failed. */
  readonly info: IndexInfo | string;
}

/** A field's description begins with its identifier, its name and its type, each after a label. */
function fieldOf({ items }: Reply): IndexField {
  const [, source, , name, , type, ...options] = items.map(({ text }) => text);
  return { name, source, type, options };
}

function infoOf(reply: Reply): IndexInfo | string {
  if (reply.kind === "error") return escaped(reply.text);
  const info = fieldsOf(reply);
  const section = (name: string) => fieldsOf(info.get(name) as Reply);
  const number = (name: string): number => Number(info.get(name)?.text);
  const definition = section("index_definition");
  const errors = section("Index Errors");
  const status = errors.get("background indexing status")?.text;
  const failure = status === "suspended" ? status : "discarded";
  const key = errors.get("last indexing error key")?.text ?? "";
  const reason = errors.get("last indexing error")?.text ?? "N/A";
  return {
    keyType: definition.get("key_type")?.text ?? "",
    prefixes: definition.get("prefixes")?.items.map(({ text }) => text) ?? [],
    filter: definition.get("filter")?.text ?? null,
    fields: info.get("attributes")?.items.map(fieldOf) ?? [],
    state: status !== "OK" ? failure : number("indexing") === 1 ? "building" : "ready",
    progress: number("percent_indexed"),
    documents: number("num_docs"),
    memoryBytes: number("total_index_memory_sz_mb") * 2 ** 20,
    queries: number("number_of_uses"),
    failures: number("hash_indexing_failures"),
    lastFailure: reason === "N/A" ? null : { key, reason },
    seen: onlyFields(reply, "index_name", "index_definition", "attributes"),
  };
}

/** Sorted by name. @throws the error of FT._LIST. */
export async function loadIndexes(redis: Redis): Promise<Index[]> {
  const names = (await redis.one(["FT._LIST"])).items.map(({ text }) => text).sort();
  const replies = await redis.all(names.map((name) => ["FT.INFO", name]));
  return names.map((name, n) => ({ name, info: infoOf(replies[n]) }));
}

/** The value that follows a label in a field's options. */
export const optionOf = ({ options }: IndexField, label: string): Bytes =>
  options[options.indexOf(label) + 1] ?? "";
