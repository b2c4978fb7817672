/**
 * Encodes the value of a key for DUMP as Redis does: compact values as one listpack or intset,
 * others element by element.
 * @module
 */

import { formatDouble } from "../../../resp/numbers.ts";
import type { Database, ValueType } from "../../keyspace/api.ts";
import type { Budget } from "../../keyspace/budget.ts";
import type { MemberVisitor } from "../../keyspace/collections.ts";
import { checkStringLength } from "../limits.ts";
import { seriesAt } from "../timeseries/links.ts";
import { Series } from "../timeseries/series.ts";
import { seriesType } from "../timeseries/type.ts";
import { blobPayload } from "./blobs.ts";
import { encodeIntset } from "./compact.ts";
import { jsonPayload } from "./json.ts";
import { hasTwoForms, ListpackWriter, listpackOf } from "./listpack.ts";
import { rdbType, sealPayload, stringPayload } from "./payload.ts";
import { seriesPayload } from "./series.ts";
import { streamPayload } from "./stream-dumping.ts";
import { encodeLength, encodeString, encodingUnits, RdbWriter } from "./strings.ts";
import { type Dialect, timedHashPayload } from "./timed-hash.ts";

/** A node of a list grows up to this size (list-max-listpack-size -2). */
const nodeBytesMax = 8192;
/** Redis assumes this size for the next entry's header. */
const entryOverheadBytes = 8;
const emptyListpackBytes = 7;
/** The kind of a node that contains a listpack. */
const packedNode = 2;

/** Charges for elements and passes them on. @throws CommandError if a payload cannot hold them. */
function paying(budget: Budget, visitor: MemberVisitor): MemberVisitor {
  let bytes = 0;
  return (buffer, start, end) => {
    budget.pay(encodingUnits(end - start));
    budget.hold(2 * (end - start));
    bytes += end - start;
    checkStringLength(bytes, 0);
    visitor(buffer, start, end);
  };
}

/** Views of all elements of a key. The data does not change during DUMP. */
interface Elements {
  /** A hash has fields and values here, and a sorted set has members and scores. */
  readonly values: Buffer[];
  /** The expiry times of a hash's fields. */
  readonly expiries: number[];
}

function elementsOf(db: Database, key: Buffer, type: "hash" | "set" | "zset"): Elements {
  const found: Elements = { values: [], expiries: [] };
  const add = paying(db.budget, (buffer, start, end) =>
    found.values.push(buffer.subarray(start, end)),
  );
  if (type === "hash") {
    const hash = db.hash(key);
    hash.visit(0, hash.length, (field, start, end, value, valueStart, valueEnd, at) => {
      found.expiries.push(at ?? 0);
      add(field, start, end);
      add(value, valueStart, valueEnd);
    });
  } else if (type === "zset") {
    const sorted = db.sortedSet(key);
    sorted.visit(0, sorted.length, (buffer, start, end, score) => {
      add(buffer, start, end);
      found.values.push(Buffer.from(formatDouble(score)));
    });
  } else {
    const view = db.set(key);
    view.visit(0, view.length, add);
  }
  return found;
}

function listPayload(db: Database, key: Buffer): Buffer {
  const out = new RdbWriter();
  const node = new ListpackWriter();
  let nodes = 0;
  let isPackable = true;
  const endNode = (): void => {
    out.length(packedNode).string(node.take());
    nodes++;
  };
  const add = paying(db.budget, (buffer, start, end) => {
    const isFull = node.bytes + end - start + entryOverheadBytes > nodeBytesMax;
    if (isFull && node.bytes > emptyListpackBytes) endNode();
    node.add(buffer, start, end);
    isPackable &&= !hasTwoForms(end - start);
  });
  const list = db.list(key);
  list.visit(0, list.length, add);
  if (!isPackable) return tablePayload(db, key, "list");
  endNode();
  return sealPayload(rdbType.listNodes, [encodeLength(nodes), out.view()]);
}

/** A value without field expiries, element by element. */
function tablePayload(db: Database, key: Buffer, type: "list" | "set" | "zset" | "hash"): Buffer {
  const out = new RdbWriter();
  const add = paying(db.budget, (buffer, start, end) => out.string(buffer, start, end));
  const { length } = type === "zset" ? db.sortedSet(key) : db[type](key);
  out.length(length);
  if (type === "list" || type === "set") db[type](key).visit(0, length, add);
  else if (type === "hash")
    db.hash(key).visit(0, length, (field, start, end, value, valueStart, valueEnd) => {
      add(field, start, end);
      add(value, valueStart, valueEnd);
    });
  else
    db.sortedSet(key).visitBackwards(length - 1, length, (buffer, start, end, score) => {
      add(buffer, start, end);
      const at = out.reserve(8);
      out.buffer.writeDoubleLE(score, at);
    });
  return sealPayload(rdbType[type], [out.view()]);
}

/**
 * The payload of a key; null if it is absent, or if all its fields have expired.
 * @throws CommandError if it would be too long.
 */
export function payloadOf(
  db: Database,
  key: Buffer,
  type: ValueType | null,
  dialect: Dialect = "redis",
): Buffer | null {
  switch (type) {
    case null:
      return null;
    case "string":
      return stringPayload(paidText(db, db.getString(key)));
    case "json":
      return jsonPayload(paidText(db, db.getJson(key)));
    case "stream":
      return streamPayload(db, key);
    case "list":
      return listPayload(db, key);
    case "blob": {
      const blob = db.blob(key);
      if (blob.kind === seriesType.kind) return seriesPayload(Series.require(db, key));
      return blobPayload(db, blob);
    }
    case "hash":
    case "set":
    case "zset":
      return keyedPayload(db, key, type, dialect);
  }
}

/** Like `payloadOf`, for a copy of the value. As in Redis, that of a series has no rules. */
export function copiedPayloadOf(db: Database, key: Buffer, type: ValueType | null): Buffer | null {
  const series = type === "blob" ? seriesAt(db, key) : null;
  series?.head.unlinkAll();
  return series === null ? payloadOf(db, key, type) : seriesPayload(series);
}

function paidText({ budget }: Database, found: Buffer | null): Buffer {
  const text = found ?? Buffer.alloc(0);
  budget.pay(encodingUnits(text.length));
  budget.hold(text.length);
  return text;
}

function keyedPayload(
  db: Database,
  key: Buffer,
  type: "hash" | "set" | "zset",
  dialect: Dialect,
): Buffer | null {
  const encoding = db.encoding(key);
  const isTable = encoding === "hashtable" || encoding === "skiplist";
  if (isTable && (type !== "hash" || db.hash(key).firstExpireAt === 0))
    return tablePayload(db, key, type);
  const elements = elementsOf(db, key, type);
  const { values } = elements;
  if (values.length === 0) return null;
  // Each server misreads one of the two forms, so this kind of value is not encoded as a listpack.
  const isPacked = !isTable && !values.some(({ length }) => hasTwoForms(length));
  if (elements.expiries.some((at) => at > 0)) return timedHashPayload(elements, isPacked, dialect);
  if (!isPacked) return tablePayload(db, key, type);
  if (encoding === "intset")
    return sealPayload(rdbType.setIntset, [encodeString(encodeIntset(values))]);
  return sealPayload(rdbType[`${type}Listpack`], [encodeString(listpackOf(values))]);
}
