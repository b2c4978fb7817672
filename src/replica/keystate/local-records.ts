// Permanent format of this node's local rows (table 0x30 of the store). Values are base64 text.
// Change the format only by adding a version.
//
//   key "node":                version 1 u8 | node id (printable ASCII)
//   key "rewrite|" key_id u32: version 1 u8 | state u8 (1 running, 2 paused, 3 done, 4 cancelled)
//                              | bytes total u64 | records total u64 | bytes per second u64
//   key "request|" id 16:      version 1 u8 | ordinal u64 | applied index u64
//                              | kind u8 (1 start, 2 pause, 3 resume, 4 throttle, 5 cancel of a
//                              rewrite, 6 resync) | key_id u32
/**
 * Control rows that are not replicated: the node's id, and the requests that changed only its own
 * files. They are part of the same commits as all other data, so a kill loses none of them. See
 * docs/formats/control-records.md.
 * @module
 */
import { ByteReader, ByteWriter } from "../../base/bytes.ts";
import { StrongroomError } from "../../base/errors.ts";
import { rowText, rowValue } from "../../control/row-text.ts";

const tableLocal = 0x30;
const rowVersion = 1;
const nodeKey = Buffer.from("node", "latin1");
const rewritePrefix = Buffer.from("rewrite|", "latin1");
const requestPrefix = Buffer.from("request|", "latin1");
const requestBytes = 16;
/** Number of requests that the node remembers. */
export const requestIdsMax = 256;

export interface LocalRow {
  readonly table: number;
  readonly deleted: boolean;
  readonly key: Buffer;
  /** In its stored form. */
  readonly value: Buffer;
}

const rewriteStates = ["running", "paused", "done", "cancelled"] as const;
export type RewriteState = (typeof rewriteStates)[number];

export interface RewriteRow {
  readonly keyId: number;
  state: RewriteState;
  bytesTotal: number;
  recordsTotal: number;
  /** The rate limit, or 0 if there is none. */
  bytesPerSecond: number;
}

/** Listed in the order of their on-disk numbers, which start at 1. */
const requestKinds = ["start", "pause", "resume", "throttle", "cancel", "resync"] as const;
export type RequestKind = (typeof requestKinds)[number];

/** A completed request that changed only this node. */
export interface RequestRow {
  /** 16 bytes. */
  readonly request: Buffer;
  /** Increases with each request. The request with the lowest number is deleted first. */
  readonly ordinal: number;
  readonly appliedIndex: number;
  readonly kind: RequestKind;
  readonly keyId: number;
}

function row(key: Buffer, value: Buffer | null): LocalRow {
  const stored = value === null ? Buffer.alloc(0) : rowText(value);
  return { table: tableLocal, deleted: value === null, key, value: stored };
}

export function nodeRow(nodeId: string): LocalRow {
  return row(nodeKey, Buffer.concat([Buffer.of(rowVersion), Buffer.from(nodeId, "latin1")]));
}

function rewriteKey(keyId: number): Buffer {
  return new ByteWriter(12).bytes(rewritePrefix).u32(keyId).finish();
}

/** @param rewrite - If null, the row is deleted. */
export function rewriteRow(keyId: number, rewrite: RewriteRow | null): LocalRow {
  if (rewrite === null) return row(rewriteKey(keyId), null);
  const writer = new ByteWriter(26).u8(rowVersion).u8(rewriteStates.indexOf(rewrite.state) + 1);
  writer.safe64(rewrite.bytesTotal).safe64(rewrite.recordsTotal).safe64(rewrite.bytesPerSecond);
  return row(rewriteKey(keyId), writer.finish());
}

/** @param done - If null, the row is deleted. */
export function requestIdRow(request: Buffer, done: RequestRow | null): LocalRow {
  const key = Buffer.concat([requestPrefix, request]);
  if (done === null) return row(key, null);
  const writer = new ByteWriter(22).u8(rowVersion).safe64(done.ordinal).safe64(done.appliedIndex);
  writer.u8(requestKinds.indexOf(done.kind) + 1).u32(done.keyId);
  return row(key, writer.finish());
}

export interface LocalRows {
  /** Null if the store was written before this row existed. */
  readonly nodeId: string | null;
  readonly rewrites: readonly RewriteRow[];
  readonly requests: readonly RequestRow[];
}

/**
 * Ignores rows of other tables.
 * @throws CONTROL_RECORDS_DAMAGED, FORMAT_*.
 */
export function readLocalRows(rows: Iterable<LocalRow>): LocalRows {
  let nodeId: string | null = null;
  const rewrites: RewriteRow[] = [];
  const requests: RequestRow[] = [];
  for (const { table, deleted, key, value: stored } of rows) {
    if (table !== tableLocal || deleted) continue;
    const value = new ByteReader(rowValue(stored));
    if (value.u8() !== rowVersion) throw new StrongroomError("FORMAT_VERSION", "node-local row");
    if (key.equals(nodeKey)) nodeId = value.bytes(value.left).toString("latin1");
    else if (startsWith(key, requestPrefix)) requests.push(readRequest(key, value));
    else rewrites.push(readRewrite(key, value));
  }
  return { nodeId, rewrites, requests };
}

const startsWith = (key: Buffer, prefix: Buffer): boolean =>
  key.subarray(0, prefix.length).equals(prefix);

function readRequest(key: Buffer, value: ByteReader): RequestRow {
  const name = new ByteReader(key);
  name.bytes(requestPrefix.length);
  const request = Buffer.from(name.bytes(requestBytes));
  name.finish();
  const ordinal = value.safe64();
  const appliedIndex = value.safe64();
  const kind = requestKinds[value.u8() - 1];
  if (kind === undefined) throw new StrongroomError("FORMAT_RANGE", "request kind");
  const keyId = value.u32();
  value.finish();
  return { request, ordinal, appliedIndex, kind, keyId };
}

function readRewrite(key: Buffer, value: ByteReader): RewriteRow {
  const name = new ByteReader(key);
  if (!name.bytes(rewritePrefix.length).equals(rewritePrefix))
    throw new StrongroomError("FORMAT_RANGE", "key of a node-local row");
  const keyId = name.u32();
  name.finish();
  const state = rewriteStates[value.u8() - 1];
  if (state === undefined) throw new StrongroomError("FORMAT_RANGE", "rewrite state");
  const bytesTotal = value.safe64();
  const recordsTotal = value.safe64();
  const bytesPerSecond = value.safe64();
  value.finish();
  return { keyId, state, bytesTotal, recordsTotal, bytesPerSecond };
}
