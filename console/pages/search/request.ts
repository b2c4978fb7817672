/**
 * Turns the query form into an FT.SEARCH command, and its reply into rows.
 * @module
 */
import { type Bytes, escaped, fromArray, unescaped, utf8 } from "../data/bytes.ts";
import { fieldsOf, type Redis, type Reply } from "../data/redis.ts";
import { type IndexField, type IndexInfo, optionOf } from "./indexes.ts";

export interface Parameter {
  /** `numbers` is a vector as a list of numbers, and `document` is the key that holds a vector. */
  readonly kind: "text" | "numbers" | "document";
  readonly value: string;
}

export interface Query {
  readonly text: string;
  /** By name, without the `$`. Those that the text does not use are ignored. */
  readonly parameters: ReadonlyMap<string, Parameter>;
  /** A field's name, or "" to sort by relevance. */
  readonly sortBy: Bytes;
  readonly isDescending: boolean;
}

export interface Hit {
  readonly key: Reply;
  readonly score: number;
  readonly values: ReadonlyMap<Bytes, Reply>;
}

export interface Results {
  readonly total: number;
  readonly hits: readonly Hit[];
  /** The names of the returned values. A distance comes first. */
  readonly columns: readonly Bytes[];
  readonly hasDistance: boolean;
  /** The number of fields, other than vectors, that have no column. */
  readonly omittedFields: number;
}

export const hitsPerPage = 20;
const columnsMax = 6;
/** Small enough for all names and values of a page to fit into one response. */
const previewBytes = 12 * 1024;

/** The names of the parameters in a query. `$weight: 2` is an attribute instead. */
export function parameterNames(text: string): string[] {
  const found = text.matchAll(/(?<!\\)\$(\w+)\b(?!\s*:)/g);
  return [...new Set(Array.from(found, ([, name]) => name))];
}

/** The vector field with which a query compares a parameter, if any. */
function vectorFieldOf({ fields }: IndexInfo, text: string, parameter: string) {
  const uses = text.matchAll(/@((?:\\.|[^\s:\\])+)(?::\s*\[\s*VECTOR_RANGE\s+\S+)?\s+\$(\w+)/gi);
  const name = Array.from(uses).find((use) => use[2] === parameter)?.[1] ?? "";
  const plain = utf8(name.replace(/\\(.)/g, "$1"));
  return fields.find((field) => field.type === "VECTOR" && field.name === plain);
}

/** The name under which the results contain their distance, or null if they have none. */
function distanceName(text: string): Bytes | null {
  const named = /\[\s*KNN\s[^\]]*\sAS\s+(\w+)|\$yield_distance_as\s*:\s*(\w+)/i.exec(text);
  if (named !== null) return named[1] ?? named[2];
  const field = /\[\s*KNN\s+\S+\s+@(\S+)/i.exec(text)?.[1];
  return field === undefined ? null : `__${utf8(field.replace(/\\(.)/g, "$1"))}_score`;
}

type Half = DataView & { setFloat16(at: number, value: number, littleEndian: boolean): void };
type Encoder = readonly [bytes: number, write: (view: DataView, at: number, value: number) => void];

const upperHalf = (value: number): number =>
  (new Uint32Array(Float32Array.of(value).buffer)[0] + 0x8000) >>> 16;

const encoders: Readonly<Record<string, Encoder>> = {
  FLOAT64: [8, (view, at, value) => view.setFloat64(at, value, true)],
  FLOAT32: [4, (view, at, value) => view.setFloat32(at, value, true)],
  FLOAT16: [2, (view, at, value) => (view as Half).setFloat16(at, value, true)],
  BFLOAT16: [2, (view, at, value) => view.setUint16(at, upperHalf(value), true)],
  INT8: [1, (view, at, value) => view.setInt8(at, value)],
  UINT8: [1, (view, at, value) => view.setUint8(at, value)],
};

/** @throws unless the text lists one number for each dimension. */
function encodeVector(field: IndexField, text: string): Bytes {
  const numbers = (text.match(/[^\s,[\]]+/g) ?? []).map(Number);
  const dimensions = Number(optionOf(field, "dim"));
  if (numbers.length !== dimensions || !numbers.every(Number.isFinite))
    throw new Error(`A vector for @${escaped(field.name)} must be a list of ${dimensions} numbers`);
  const [bytes, write] = encoders[optionOf(field, "data_type")];
  const view = new DataView(new ArrayBuffer(bytes * dimensions));
  for (const [n, value] of numbers.entries()) write(view, n * bytes, value);
  return fromArray(new Uint8Array(view.buffer));
}

async function storedVector(redis: Redis, info: IndexInfo, field: IndexField, key: Bytes) {
  const isJson = info.keyType === "JSON";
  const { kind, text } = await redis.one([isJson ? "JSON.GET" : "HGET", key, field.source]);
  if (kind === "nil" || text === "[]") throw new Error("That key has no vector in this field");
  // A path may match several vectors.
  return isJson ? encodeVector(field, text.split("]")[0]) : text;
}

/** A parameter that the user has not edited is a vector if the query uses it as one. */
export function parameterOf(info: IndexInfo, query: Query, name: string): Parameter {
  const isVector = vectorFieldOf(info, query.text, name) !== undefined;
  const { kind = "text", value = "" } = query.parameters.get(name) ?? {};
  return { kind: !isVector ? "text" : kind === "text" ? "numbers" : kind, value };
}

async function parameterBytes(redis: Redis, info: IndexInfo, query: Query, name: string) {
  const { kind, value } = parameterOf(info, query, name);
  const field = vectorFieldOf(info, query.text, name);
  if (field === undefined) return unescaped(value);
  if (kind === "numbers") return encodeVector(field, value);
  return storedVector(redis, info, field, unescaped(value));
}

/** @param page - Counted from 0. @throws the error reply, or a message about a parameter. */
export async function runQuery(
  redis: Redis,
  index: { readonly name: Bytes; readonly info: IndexInfo },
  query: Query,
  page: number,
): Promise<Results> {
  const { info } = index;
  const parameters: Bytes[] = [];
  for (const name of parameterNames(query.text))
    parameters.push(name, await parameterBytes(redis, info, query, name));
  const distance = distanceName(query.text);
  const readable = info.fields.filter(({ type }) => type !== "VECTOR");
  const shown = readable.slice(0, columnsMax);
  const columns = [...(distance === null ? [] : [distance]), ...shown.map(({ name }) => name)];
  const direction = query.sortBy !== "" && query.isDescending ? "DESC" : "ASC";
  const sortBy = query.sortBy || distance;
  const words = [
    ...["FT.SEARCH", index.name, utf8(query.text.trim() || "*"), "WITHSCORES", "DIALECT", 2],
    ...["LIMIT", page * hitsPerPage, hitsPerPage, "RETURN", columns.length, ...columns],
    ...(sortBy === null ? [] : ["SORTBY", sortBy, direction]),
    ...(parameters.length === 0 ? [] : ["PARAMS", parameters.length, ...parameters]),
  ];
  const [total, ...items] = (await redis.one(words, { previewBytes })).items;
  const hits: Hit[] = [];
  const hasValues = columns.length > 0;
  for (let at = 0; at < items.length; at += hasValues ? 3 : 2) {
    const values = hasValues ? fieldsOf(items[at + 2]) : new Map();
    hits.push({ key: items[at], score: Number(items[at + 1].text), values });
  }
  const omittedFields = readable.length - shown.length;
  return {
    total: Number(total.text),
    hits,
    columns,
    hasDistance: distance !== null,
    omittedFields,
  };
}

/** The query for the documents whose vectors are nearest to that of a key. */
export function similarTo(key: Bytes, field: IndexField): Query {
  const name = escaped(field.name).replace(/[^\w\u0080-\uffff]/g, "\\$&");
  return {
    text: `*=>[KNN ${hitsPerPage} @${name} $vector AS distance]`,
    parameters: new Map([["vector", { kind: "document", value: escaped(key) }]]),
    sortBy: "",
    isDescending: false,
  };
}
