/**
 * Measures the store alone: index, flush, reads, compaction and start, in the temporary folder.
 * @module
 */

import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { noLogDigest } from "../src/formats/codec/log-entry.ts";
import { keyRecord } from "../src/formats/codec/record.ts";
import { loadPrimitives } from "../src/platform/crypto/primitives.ts";
import { systemRandom as random } from "../src/platform/crypto/random.ts";
import { NodeDisk } from "../src/platform/disk/disk.ts";
import { systemScheduler as scheduler } from "../src/platform/process/scheduler.ts";
import { RecordIndex } from "../src/storage/store/segments/index/record-index.ts";
import { openSegmentStore, type SegmentStore } from "../src/storage/store/segments/store.ts";

const indexKeys = 1_000_000;
const recordBytes = 1024;
const runRecords = 8192;
const runs = 32;
const reads = 100_000;

interface StoreBenchRow {
  readonly what: string;
  readonly value: number;
  readonly unit: string;
}

/** Returns the CPU time of `work` in milliseconds, which depends less on other processes. */
function time(work: () => void): number {
  const from = process.cpuUsage();
  work();
  return cpuMs(from);
}

function cpuMs(from: NodeJS.CpuUsage): number {
  const { user, system } = process.cpuUsage(from);
  return (user + system) / 1000;
}

function indexRows(): StoreBenchRow[] {
  const keys = random.public(indexKeys * 16);
  const index = new RecordIndex(false);
  const insert = time(() => {
    for (let i = 0; i < indexKeys; i++) index.place(keys, i * 16, 1, i, 100, 1, 2, 0, i);
  });
  const find = time(() => {
    for (let i = 0; i < indexKeys; i++) index.find(keys, ((i * 7919) % indexKeys) * 16);
  });
  return [
    { what: "index insert", value: (insert * 1000) / indexKeys, unit: "us" },
    { what: "index find", value: (find * 1000) / indexKeys, unit: "us" },
    { what: "index memory", value: index.shards.bytes / indexKeys, unit: "bytes/key" },
  ];
}

const keys = {
  opaque: true,
  wrapped: () => [{ kekId: "bench", bytes: Buffer.alloc(60) }],
  active: () => ({ keyId: 1, node16: 1, epoch: 1 }),
  signing: () => ({ keyId: 1, sealed: true }),
  derive: () => Buffer.alloc(32, 1),
  macKey: () => Buffer.alloc(32, 2),
};

function open(directory: string): SegmentStore {
  return openSegmentStore({
    disk: new NodeDisk(),
    directory,
    place: { cluster: Buffer.alloc(16), group: 0 },
    primitives: loadPrimitives(),
    keys,
    scheduler,
    random,
    compactor: { automatic: false, bytesPerSecond: Number.POSITIVE_INFINITY },
  });
}

/** Half of the keys in every run are new, half of them exist already. */
async function flushRows(store: SegmentStore, names: Buffer): Promise<StoreBenchRow[]> {
  const body = random.public(recordBytes);
  let encodeMs = 0;
  let flushMs = 0;
  let flushCpuMs = 0;
  for (let run = 0; run < runs; run++) {
    const builder = store.newRun();
    encodeMs += time(() => {
      for (let i = 0; i < runRecords; i++) {
        const key = ((run * runRecords) / 2 + i) * 16;
        const at = builder.put(names, key, keyRecord, 1, 0, BigInt(run) << 16n, recordBytes);
        body.copy(builder.buffer, at);
      }
    });
    const from = performance.now();
    const cpu = process.cpuUsage();
    await store.flush(builder, { appliedIndex: run + 1, logDigest: noLogDigest, commitTs: 1n });
    flushMs += performance.now() - from;
    flushCpuMs += cpuMs(cpu);
  }
  const records = runs * runRecords;
  const megabytes = (records * recordBytes) / 1e6;
  return [
    { what: "encode", value: (encodeMs * 1000) / records, unit: "us/record" },
    { what: "flush", value: (flushCpuMs * 1000) / records, unit: "us/record" },
    { what: "flush", value: (megabytes * 1000) / flushMs, unit: "MB/s" },
  ];
}

function readRow(store: SegmentStore, names: Buffer, what: string): StoreBenchRow {
  const count = ((runs + 1) * runRecords) / 2;
  let found = 0;
  const ms = time(() => {
    for (let i = 0; i < reads; i++)
      if (store.get(names, ((i * 7919) % count) * 16) !== null) found++;
  });
  if (found !== reads) throw new Error("a record is missing");
  return { what, value: (ms * 1000) / reads, unit: "us" };
}

async function measure(): Promise<StoreBenchRow[]> {
  const folder = mkdtempSync(join(tmpdir(), "strongroom-bench-"));
  const directory = join(folder, "store");
  const names = random.public((runs + 1) * runRecords * 16);
  try {
    const rows = indexRows();
    let store = open(directory);
    rows.push(...(await flushRows(store, names)));
    rows.push(readRow(store, names, "get, just written"), readRow(store, names, "get, again"));
    const { deadBytes } = store.stats();
    const from = performance.now();
    await store.compactor.compact();
    const seconds = (performance.now() - from) / 1000;
    rows.push({ what: "compact", value: deadBytes / 1e6 / seconds, unit: "dead MB/s" });
    rows.push(readRow(store, names, "get, compacted"));
    const { records } = store.stats();
    await store.close();
    const ms = time(() => {
      store = open(directory);
    });
    rows.push({ what: "start", value: (ms * 1000) / records, unit: "us/record, with hints" });
    await store.close();
    return rows;
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
}

/** Runs all measurements and prints them. Takes about ten seconds. */
export async function run(): Promise<void> {
  process.stdout.write("\nStore, records of 1 KiB; CPU time, one thread\n");
  for (const { what, value, unit } of await measure())
    process.stdout.write(`  ${what.padEnd(20)} ${value.toFixed(2)} ${unit}\n`);
}
