/**
 * Statistics for INFO, metrics, and the proof that no data is left under a key.
 * @module
 */
import type { KeyUsage, StoreStats } from "../store.ts";
import type { Compactor } from "./compaction/compactor.ts";
import type { RunFlusher } from "./flush/run-flusher.ts";
import type { StoreState } from "./state/store-state.ts";

type Sum = { -readonly [Field in keyof KeyUsage]: KeyUsage[Field] };

export function statsOf(
  storeState: StoreState,
  flusher: RunFlusher,
  compactor: Compactor,
): StoreStats {
  const keys = new Map<number, Sum>();
  const corruption: string[] = [];
  const all = { segments: 0, bytes: 0, records: 0, deadBytes: 0 };
  for (const segment of storeState.segments.values()) {
    const { keyId } = segment.header;
    const sum = keys.getOrInsertComputed(keyId, () => ({
      keyId,
      segments: 0,
      bytes: 0,
      records: 0,
      deadBytes: 0,
    }));
    for (const into of [sum, all]) {
      into.segments++;
      into.bytes += segment.length;
      into.records += segment.records;
      into.deadBytes += segment.deadBytes;
    }
    if (segment.corruption !== null) corruption.push(segment.corruption);
  }
  return {
    ...all,
    keys: [...keys.values()].sort((one, other) => one.keyId - other.keyId),
    indexBytes: storeState.index.shards.bytes,
    flushes: flusher.flushes,
    flushedBytes: flusher.flushedBytes,
    compactions: compactor.compactions,
    compactedBytes: compactor.compactedBytes,
    damage: corruption,
  };
}
