/**
 * The table of value types. The keyspace knows only the forms in which values are stored
 * (`ValueType`), and the compiler checks that code which switches over them covers all. One of
 * them, the blob, serves many types, and everything that differs between those is in their rows.
 * docs/development/recipes.md explains how to add one.
 * @module
 */
import { assert } from "../../../base/assert.ts";
import type { Database, ValueType } from "../../keyspace/api.ts";
import { bloomType } from "../bloom/type.ts";
import { seriesType } from "../timeseries/type.ts";
import type { BlobKind, BlobType, TypeRow } from "./row.ts";

export const formRows = {
  string: { name: "string", noun: "a string" },
  list: { name: "list", noun: "a list" },
  set: { name: "set", noun: "a set" },
  zset: { name: "zset", noun: "a sorted set" },
  hash: { name: "hash", noun: "a hash" },
  stream: { name: "stream", noun: "a stream" },
  json: {
    name: "ReJSON-RL",
    noun: "a JSON document",
    module: { name: "ReJSON", group: "json", versions: [3, 4] },
  },
} as const satisfies Record<Exclude<ValueType, "blob">, TypeRow>;

export const blobTypes: readonly BlobType[] = [bloomType];

const blobKinds: readonly BlobKind[] = [...blobTypes, seriesType];

export const typeRows: readonly TypeRow[] = [...Object.values(formRows), ...blobKinds];

/** The command groups of the types that Redis has in modules. */
export const moduleTypeGroups = typeRows.flatMap(({ module }) => module?.group ?? []);

function withKind<Row extends BlobKind>(rows: readonly Row[], kind: number): Row {
  const row = rows.find((one) => one.kind === kind);
  assert(row !== undefined, "a blob of an unexpected kind");
  return row;
}

/** @param kind - That of a stored blob. */
export const blobKindOf = (kind: number): BlobKind => withKind(blobKinds, kind);

/** @param kind - That of a stored blob which is not a time series. */
export const blobTypeOf = (kind: number): BlobType => withKind(blobTypes, kind);

/** @param type - The result of `db.typeOf(key)`. */
export const rowOf = (db: Database, key: Uint8Array, type: ValueType): TypeRow =>
  type === "blob" ? blobKindOf(db.blob(key).kind) : formRows[type];
