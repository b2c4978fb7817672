/**
 * An in-memory store for tests. It is a map, and the simplest reading of the `Store` interface. It
 * is not durable, so it does not support control records.
 * @module
 */
import { readSafe64 } from "../../../base/bytes.ts";
import { StrongroomError } from "../../../base/errors.ts";
import {
  checkRecord,
  collectionRecord,
  commitTsAt,
  expireAtAt,
  keyspaceAt,
  kindControl,
  kindPut,
  pageRecord,
  physicalAt,
  readControl,
  recordTagBytes,
  recordTextAt,
  roleAt,
} from "../../../formats/codec/record.ts";
import { frameHeaderBytes } from "../../../formats/files/framing.ts";
import { expirySeconds } from "../segments/index/record-index.ts";
import { ownMemory, SegmentRun } from "../segments/worker/run.ts";
import {
  type Commit,
  type CommitMeta,
  type ControlRecord,
  emptyCommit,
  type OpenedRecord,
  type RunBuilder,
  type Store,
  type StoreStats,
  type VisitLifetime,
  type VisitRoot,
} from "../store.ts";

interface Held {
  readonly body: Buffer;
  readonly expireAt: number;
  readonly commitTs: bigint;
  readonly sequence: number;
  readonly keyspace: number;
  readonly role: number;
  readonly put: boolean;
}

function nameOf(physical: Uint8Array, at: number): string {
  return Buffer.from(physical.buffer, physical.byteOffset + at, 16).toString("hex");
}

export class MemoryStore implements Store {
  readonly capabilities = { durableControl: false };
  readonly hasCollections = true;
  durable: Commit = emptyCommit;
  private readonly records = new Map<string, Held>();
  private readonly marks = new Map<string, { keyspace: number; exists: boolean }>();
  private readonly dropped = new Set<number>();
  private readonly rows = new Map<string, ControlRecord>();
  private sequence = 0;
  private flushes = 0;
  private closed = false;

  get(physical: Uint8Array, at: number): OpenedRecord | null {
    const held = this.records.get(nameOf(physical, at));
    if (held === undefined || !held.put || this.dropped.has(held.keyspace)) return null;
    return { ...held, bodyStart: 0, bodyEnd: held.body.length };
  }

  prefetch(): void {
    // All records are already in memory.
  }

  has(physical: Uint8Array, at: number): boolean {
    return this.get(physical, at) !== null;
  }

  onDisk(physical: Uint8Array, at: number): boolean {
    return this.records.has(nameOf(physical, at));
  }

  /** Returns the names of live roots, sorted. */
  private roots(keyspace: number): string[] {
    if (this.dropped.has(keyspace)) return [];
    const names = new Set<string>();
    for (const [name, held] of this.records)
      if (held.put && held.role !== pageRecord && held.keyspace === keyspace) names.add(name);
    for (const [name, mark] of this.marks)
      if (mark.keyspace === keyspace && mark.exists) names.add(name);
      else if (mark.keyspace === keyspace) names.delete(name);
    return [...names].sort();
  }

  count(keyspace: number): number {
    return this.roots(keyspace).length;
  }

  expiring(keyspace: number): number {
    if (this.dropped.has(keyspace)) return 0;
    const own = [...this.records.values()].filter((held) => held.keyspace === keyspace);
    return own.filter((held) => held.put && held.expireAt !== 0).length;
  }

  expires(physical: Uint8Array, at: number): boolean {
    const held = this.records.get(nameOf(physical, at));
    return held?.put === true && held.expireAt !== 0;
  }

  expiryOf(physical: Uint8Array, at: number): number {
    const held = this.get(physical, at);
    return held === null ? -1 : expirySeconds(held.expireAt);
  }

  isCollection(physical: Uint8Array, at: number): boolean {
    return this.get(physical, at)?.role === collectionRecord;
  }

  recordsOf(keyspace: number): number {
    return [...this.records.values()].filter((held) => held.keyspace === keyspace).length;
  }

  markPending(physical: Uint8Array, at: number, keyspace: number, exists: boolean): void {
    this.marks.set(nameOf(physical, at), { keyspace, exists });
  }

  scan(keyspace: number, cursor: bigint, count: number, visit: VisitRoot): bigint {
    return this.scanNames(this.roots(keyspace), cursor, count, visit);
  }

  scanRecords(cursor: bigint, count: number, visit: VisitRoot): bigint {
    const existing = [...this.records].filter(([, held]) => held.put).map(([name]) => name);
    return this.scanNames(existing.sort(), cursor, count, visit);
  }

  private scanNames(
    all: readonly string[],
    cursor: bigint,
    count: number,
    visit: VisitRoot,
  ): bigint {
    const from = cursor.toString(16).padStart(16, "0");
    const names = all.filter((name) => name >= from);
    for (const name of names.slice(0, count)) visit(Buffer.from(name, "hex"));
    const next = names[count];
    return next === undefined ? 0n : BigInt(`0x${next.slice(0, 16)}`);
  }

  random(keyspace: number, draw: number): Buffer | null {
    const names = this.roots(keyspace);
    const name = names[Math.floor(draw * names.length)];
    return name === undefined ? null : Buffer.from(name, "hex");
  }

  expired(nowMs: number, _slotsMax: number, visit: VisitRoot, alive: VisitLifetime): void {
    for (const [name, held] of this.records) {
      if (!held.put || held.role === pageRecord || held.expireAt === 0) continue;
      if (held.expireAt > nowMs) alive(held.keyspace, held.expireAt - nowMs);
      else visit(Buffer.from(name, "hex"));
    }
  }

  dropKeyspace(keyspace: number): void {
    this.dropped.add(keyspace);
    for (const [name, held] of this.records)
      if (held.keyspace === keyspace) this.records.delete(name);
  }

  newRun(): RunBuilder {
    return new SegmentRun(ownMemory, 4096);
  }

  advance(): void {
    // Nothing to write ahead: a flush is immediate.
  }

  discard(_run: RunBuilder): void {}

  async flush(run: RunBuilder, commit: CommitMeta): Promise<void> {
    if (this.closed) throw new StrongroomError("STORE_CLOSED");
    const { buffer, bytes } = run;
    for (let at = 0; at < bytes; ) {
      const length = buffer.readUInt32BE(at);
      this.take(buffer, at + frameHeaderBytes, length);
      at += frameHeaderBytes + length;
    }
    this.flushes++;
    this.durable = { ...commit, number: this.durable.number + 1 };
  }

  private take(buffer: Buffer, at: number, length: number): void {
    const kind = checkRecord(buffer, at, length, true);
    if (kind === kindControl) {
      const row = readControl(buffer, at, length);
      this.rows.set(`${row.table}:${row.key.toString("latin1")}`, row);
      return;
    }
    const put = kind === kindPut;
    const keyspace = buffer.readUInt32BE(at + keyspaceAt);
    if (this.dropped.has(keyspace)) return;
    const name = nameOf(buffer, at + physicalAt);
    this.marks.delete(name);
    this.records.set(name, {
      body: Buffer.from(
        put ? buffer.subarray(at + recordTextAt, at + length - recordTagBytes) : "",
      ),
      expireAt: readSafe64(buffer, at + expireAtAt),
      commitTs: buffer.readBigUInt64BE(at + commitTsAt),
      sequence: ++this.sequence,
      keyspace,
      role: buffer[at + roleAt],
      put,
    });
  }

  *controls(): Iterable<ControlRecord> {
    for (const row of this.rows.values()) if (!row.deleted) yield row;
  }

  stats(): StoreStats {
    let bytes = 0;
    for (const held of this.records.values()) bytes += held.body.length;
    const counts = { segments: 0, bytes, records: this.records.size, deadBytes: 0 };
    return {
      ...counts,
      keys: [{ keyId: 0, ...counts }],
      indexBytes: 0,
      flushes: this.flushes,
      flushedBytes: bytes,
      compactions: 0,
      compactedBytes: 0,
      damage: [],
    };
  }

  async close(): Promise<void> {
    this.closed = true;
  }
}
