/**
 * Digests of values of every type, which match Redis's digests for the same data (xorObjectDigest
 * in debug.c of Redis 7.0).
 * @module
 */

import { formatShortDigits } from "../../../../../resp/numbers.ts";
import { comparableParts } from "../../../../../state/commands/rdb/series.ts";
import { seriesAt } from "../../../../../state/commands/timeseries/links.ts";
import type { Database, ValueType } from "../../../../../state/keyspace/api.ts";
import { EntryReader } from "../../../../../state/keyspace/streams/entry.ts";
import { maxId, zeroId } from "../../../../../state/keyspace/streams/ids.ts";
import { openStream } from "../../../../../state/keyspace/streams/stream.ts";

const digestBytes = 20;
/** The type numbers, which Redis adds in network byte order. */
const typeNumbers: Readonly<Record<ValueType, number>> = {
  string: 0,
  list: 1,
  set: 2,
  zset: 3,
  hash: 4,
  json: 5,
  blob: 5,
  stream: 6,
};

export type Sha1 = (data: Uint8Array) => Buffer;

export class Digest {
  bytes: Buffer = Buffer.alloc(digestBytes);
  private readonly sha1: Sha1;

  constructor(sha1: Sha1) {
    this.sha1 = sha1;
  }

  /** Mixes in data in an order-independent way. */
  join(data: Uint8Array): void {
    const other = this.sha1(data);
    for (let i = 0; i < digestBytes; i++) this.bytes[i] ^= other[i];
  }

  /** Mixes in data in an order-dependent way. */
  mix(data: Uint8Array): void {
    this.join(data);
    this.bytes = this.sha1(this.bytes);
  }

  /** Adds a key's value and whether it has an expiry. Does nothing if the key does not exist. */
  mixValue(db: Database, key: Buffer): void {
    const type = db.typeOf(key);
    if (type === null) return;
    this.mix(Buffer.from([0, 0, 0, typeNumbers[type]]));
    if (type === "string") this.mix(db.getString(key) ?? Buffer.alloc(0));
    else if (type === "json") this.mix(db.getJson(key) ?? Buffer.alloc(0));
    else if (type === "stream") this.mixStream(db, key);
    else if (type === "blob") this.mixBlob(db, key);
    else this.mixCollection(db, key, type);
    if (db.expireAt(key) > 0) this.join(Buffer.from("!!expire!!"));
  }

  private joinPair(one: Uint8Array, other: Uint8Array, expires = false): void {
    const pair = new Digest(this.sha1);
    pair.mix(one);
    pair.mix(other);
    if (expires) pair.join(Buffer.from("!!hexpire!!"));
    this.join(pair.bytes);
  }

  private mixCollection(db: Database, key: Buffer, type: "list" | "set" | "zset" | "hash"): void {
    if (type === "list") {
      const list = db.list(key);
      list.visit(0, list.length, (buffer, start, end) => this.mix(buffer.subarray(start, end)));
    } else if (type === "set") {
      const set = db.set(key);
      set.visit(0, set.length, (buffer, start, end) => this.join(buffer.subarray(start, end)));
    } else if (type === "zset") {
      const sorted = db.sortedSet(key);
      sorted.visit(0, sorted.length, (buffer, start, end, score) =>
        this.joinPair(buffer.subarray(start, end), Buffer.from(formatShortDigits(score))),
      );
    } else {
      const hash = db.hash(key);
      hash.visit(0, hash.length, (field, start, end, value, valueStart, valueEnd, at) =>
        this.joinPair(field.subarray(start, end), value.subarray(valueStart, valueEnd), at !== 0),
      );
    }
  }

  /** Redis has no digest for these types, so this one serves only to compare two nodes. */
  private mixBlob(db: Database, key: Buffer): void {
    const series = seriesAt(db, key);
    if (series !== null) {
      for (const part of comparableParts(series)) this.mix(part);
      return;
    }
    const blob = db.blob(key);
    this.mix(blob.head);
    blob.visit(0, blob.length, (piece, offset) => this.joinPair(Buffer.from(`${offset}`), piece));
  }

  private mixStream(db: Database, key: Buffer): void {
    const stream = openStream(db.stream(key));
    if (stream === null) return;
    const { from, count } = stream.range(zeroId, maxId);
    const add = (buffer: Buffer, start: number, end: number): void =>
      this.mix(buffer.subarray(start, end));
    stream.records.visit(from, count, (id, start, _end, entry, at) => {
      const ms = id.readBigUInt64BE(start);
      const sequence = id.readBigUInt64BE(start + 8);
      this.mix(Buffer.from(`${ms}.${sequence}`));
      const reader = new EntryReader(entry, at);
      for (let n = 0; n < reader.count; n++) reader.next(add);
    });
  }
}
