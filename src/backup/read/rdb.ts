/**
 * Encodes a replica's data as the body of an RDB file (rdb.h and rdb.c in Redis 7.0). A value is
 * encoded as its DUMP payload without the footer, unless it is a stream, a set or a large
 * collection.
 * @module
 */

import { Args } from "../../state/commands/args.ts";
import { look } from "../../state/commands/look.ts";
import { payloadOf } from "../../state/commands/rdb/dumping.ts";
import { footerBytes, rdbType } from "../../state/commands/rdb/payload.ts";
import { encodeLength, encodeString } from "../../state/commands/rdb/strings.ts";
import type { Dialect } from "../../state/commands/rdb/timed-hash.ts";
import { libraryOpcode } from "../../state/commands/scripting/function/dump.ts";
import { librarySources } from "../../state/commands/scripting/libraries.ts";
import { slotOf } from "../../state/commands/slot.ts";
import type { TypeModule } from "../../state/commands/value-types/row.ts";
import { rowOf } from "../../state/commands/value-types/table.ts";
import type { Database } from "../../state/keyspace/api.ts";
import type { Databases } from "../../state/keyspace/databases.ts";
import { openPaged } from "../../state/keyspace/slots/collection-copy.ts";
import type { SlotTable } from "../../state/keyspace/slots/state.ts";
import { discardReply } from "../../state/machine/discard.ts";
import type { BackupReplica } from "../backup-replica.ts";
import { chunkBytes, largeValue } from "./rdb-chunks.ts";

export const rdbOpcode = { expiryMs: 252, database: 254, end: 255 } as const;
const scanKeys = 256;

export interface RdbSink {
  write(bytes: Uint8Array): void;
  /** Records that the file contains a value that requires this RDB version. */
  requireVersion(version: number): void;
  /** Called before each value that only a server with this module can load. */
  requireModule?(module: TypeModule): void;
}

interface ExportedState {
  readonly databases: Databases;
  /** Runs a read of `databases`. Keys that have expired by its time are omitted. */
  readonly read: <T>(work: () => T) => T;
  /** A group may also hold keys in slots that are being migrated, or have been. */
  readonly slots: SlotTable;
  /** True for a key that was erased later. */
  readonly isErased: (key: Buffer) => boolean;
}

export class RdbEncoder {
  keys = 0;
  /** Every group in a cluster has the libraries, and Redis rejects two with the same name. */
  readonly libraries = new Set<string>();
  private readonly sink: RdbSink;
  private readonly dialect: Dialect;

  /** @param dialect - Matters only for hashes with expiring fields. */
  constructor(sink: RdbSink, dialect: Dialect) {
    this.sink = sink;
    this.dialect = dialect;
  }

  /** Writes the function libraries that have not been written yet. */
  functions({ databases, read }: ExportedState): void {
    for (const { name, source } of read(() => librarySources(databases))) {
      if (!this.libraries.has(name)) this.put([Buffer.of(libraryOpcode), encodeString(source)]);
      this.libraries.add(name);
    }
  }

  /** Writes a group, and yields the completed fraction after each step. @throws STORE_*. */
  *group(state: ExportedState): Generator<number> {
    const { databases } = state;
    const { directory, databaseCount } = databases;
    this.functions(state);
    const counts = state.read(() =>
      Array.from({ length: databaseCount }, (_, number) => directory.count(number)),
    );
    const total = counts.reduce((sum, count) => sum + count);
    let done = 0;
    for (const [number, count] of counts.entries()) {
      if (count === 0) continue;
      this.put([Buffer.of(rdbOpcode.database), encodeLength(number)]);
      let cursor = 0n;
      do {
        const page = state.read(() => directory.scan(number, cursor, scanKeys, true, true));
        for (const key of page.keys)
          if (state.slots[slotOf(key)] === 1 && !state.isErased(key))
            for (const _ of this.key(state, databases.database(number), key)) yield done / total;
        done += page.keys.length;
        cursor = page.cursor;
        yield done / total;
      } while (cursor !== 0n);
    }
  }

  private put(parts: readonly Uint8Array[]): void {
    for (const part of parts) this.sink.write(part);
  }

  private *key(state: ExportedState, db: Database, key: Buffer): Generator<void> {
    const [value, expireAt] = state.read(
      () => [this.valueOf(state, db, key), db.expireAt(key)] as const,
    );
    if (value === null) return;
    this.keys++;
    this.sink.requireVersion(value.version);
    if (expireAt > 0) {
      const expiry = Buffer.alloc(9, rdbOpcode.expiryMs);
      expiry.writeBigInt64LE(BigInt(expireAt), 1);
      this.put([expiry]);
    }
    this.put([Buffer.of(value.type), encodeString(key), ...value.head]);
    for (const chunk of value.chunks) {
      this.put(state.read(chunk));
      yield;
    }
  }

  /** Null if the key is absent, or if all its fields have expired. */
  private valueOf({ databases }: ExportedState, db: Database, key: Buffer) {
    const type = db.typeOf(key);
    // This avoids the checksum of a payload, which is a large part of the cost of a short string.
    if (type === "string") {
      const head = [encodeString(db.getString(key) as Buffer)];
      return { type: rdbType.string, version: 0, head, chunks: [] };
    }
    const module = type === null ? undefined : rowOf(db, key, type).module;
    if (module !== undefined) this.sink.requireModule?.(module);
    const paged = openPaged(databases.resident, databases.ids[db.number], key, db.nowMs);
    const bytes = paged?.collection.contentBytes ?? 0;
    const isLarge = Math.max(type === "blob" ? db.blob(key).length : 0, bytes) > chunkBytes;
    // Redis 7.0 cannot load the payloads of streams and small sets.
    const isOwnForm = type === "stream" || type === "set" || isLarge;
    if (type !== null && type !== "json" && isOwnForm)
      return largeValue({ db, key, bytes }, type, this.dialect);
    const payload = payloadOf(db, key, type, this.dialect);
    if (payload === null) return null;
    const version = payload.readUInt16LE(payload.length - footerBytes);
    return { type: payload[0], version, head: [payload.subarray(1, -footerBytes)], chunks: [] };
  }
}

const noArgs = new Args();
/** What the next run of `reading` does. Defining a command for each read would cost more. */
const pending: (() => void)[] = [];
const reading = look(() => pending.at(-1)?.());

/** Reads a replica's data at the given time. The engine then evicts whatever was loaded. */
export function readAt<T>(replica: BackupReplica, timeMs: number, work: () => T): T {
  let outcome = null as { value: T } | { error: unknown } | null;
  // The engine would turn an exception into an error reply.
  pending.push(() => {
    try {
      outcome = { value: replica.databases.execution.inspect(timeMs, work) };
    } catch (error) {
      outcome = { error };
    }
  });
  try {
    replica.engine.read(reading, 0, noArgs, discardReply);
  } finally {
    pending.pop();
  }
  if (outcome === null || "error" in outcome) throw outcome?.error;
  return outcome.value;
}
