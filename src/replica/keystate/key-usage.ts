/**
 * Counts the data under each key on this node's disk: store records, hints and log entries. Key 0
 * means unencrypted. Hazard: the proof that a key is unused must come from the files, not from the
 * expected state. So the store's files are checked for the key id that they contain, and log
 * entries are counted as they are written, or as they are read at startup. See docs/operations.
 * @module
 */

import type { Disk, Scheduler } from "../../base/ports.ts";
import type { ControlState } from "../../control/state.ts";
import type { GroupLog } from "../../storage/log/group-log.ts";
import {
  listStoreFiles,
  type StoreFile,
} from "../../storage/store/segments/recovery/list-files.ts";
import type { SegmentStore } from "../../storage/store/segments/store.ts";
import { folders } from "../files/data-directory.ts";

interface UsageSource {
  readonly store: SegmentStore;
  readonly log: GroupLog;
}

interface NodeFiles {
  readonly disk: Disk;
  readonly scheduler: Scheduler;
  readonly options: { readonly dataDir: string };
}

/** Data sealed under one key. Sizes are bytes on disk. */
export interface KeyUsageOf {
  readonly keyId: number;
  readonly storeSegments: number;
  readonly storeRecords: number;
  readonly storeBytes: number;
  readonly logEntries: number;
  readonly logBytes: number;
}

const none: Omit<KeyUsageOf, "keyId"> = {
  storeSegments: 0,
  storeRecords: 0,
  storeBytes: 0,
  logEntries: 0,
  logBytes: 0,
};

/** Usage of every key with data, from counters in memory. For status reports. */
export function usageOfAll({ store, log }: UsageSource): ReadonlyMap<number, KeyUsageOf> {
  const usage = new Map<number, KeyUsageOf>();
  for (const { keyId, segments, records, bytes } of store.stats().keys)
    usage.set(keyId, {
      ...none,
      keyId,
      storeSegments: segments,
      storeRecords: records,
      storeBytes: bytes,
    });
  for (const { keyId, entries, bytes } of log.usage())
    usage.set(keyId, {
      ...(usage.get(keyId) ?? { ...none, keyId }),
      logEntries: entries,
      logBytes: bytes,
    });
  return usage;
}

/** Usage of one key, from counters in memory. */
export function usageOf(source: UsageSource, keyId: number): KeyUsageOf {
  return usageOfAll(source).get(keyId) ?? { ...none, keyId };
}

export function hasPlaintextSegments(source: UsageSource): boolean {
  return usageOf(source, 0).storeSegments > 0;
}

/** True if the log has been encrypted, but still has entries from before its cutover. */
export function hasPlaintextEntries(control: ControlState, log: { readonly first: number }) {
  return !control.bornEncrypted && log.first < control.logCutover;
}

/** One kind of location that may hold data under a key. It has the same shape as `ProofCount`. */
interface Surface {
  readonly surface: string;
  readonly count: number;
  readonly bytes: number;
  readonly files: readonly string[];
}

export interface Evidence {
  readonly surfaces: readonly Surface[];
  readonly filesExamined: number;
}

const filesNamedMax = 100;

function surfaceOf(
  surface: string,
  files: readonly { readonly name: string; readonly bytes: number }[],
): Surface {
  const names = files.slice(0, filesNamedMax).map(({ name }) => name);
  const bytes = files.reduce((sum, file) => sum + file.bytes, 0);
  return { surface, count: files.length, bytes, files: names };
}

/**
 * Checks every store and log file for data under any of the keys, reading one block of each store
 * file. The result lists all locations, including empty ones.
 */
export async function evidenceOf(
  source: UsageSource & { readonly node: NodeFiles },
  keyIds: readonly number[],
): Promise<Evidence> {
  const { store, log } = source;
  const wanted = new Set<number | null>(keyIds);
  const isWanted = ({ keyId }: { readonly keyId: number | null }) => wanted.has(keyId);
  const files = await store.files();
  const linked = await linkedFiles(source.node);
  const under = (kind: string) =>
    surfaceOf(
      `store ${kind}`,
      files.filter((file) => file.kind === kind && isWanted(file)),
    );
  // A file without a readable key id may be under any key. New files and a temporary manifest are
  // excluded, because they are under the active key.
  const unknown = files.filter(
    ({ keyId: of, kind, number }) =>
      of === null && !store.isNew(number) && !(kind === "temporary" && number === 0),
  );
  const usage = [...usageOfAll(source).values()].filter(isWanted);
  const sum = (field: keyof typeof none) => usage.reduce((all, one) => all + one[field], 0);
  const logFiles = new Set(log.usage().flatMap((one) => (isWanted(one) ? one.files : [])));
  const entries = { count: sum("logEntries"), bytes: sum("logBytes") };
  const open = wanted.has(store.openKeyId) ? 1 : 0;
  return {
    surfaces: [
      under("segment"),
      { surface: "store record", count: sum("storeRecords"), bytes: sum("storeBytes"), files: [] },
      under("hint"),
      under("manifest"),
      surfaceOf("store file of an unknown key", unknown),
      surfaceOf("linked file", linked.filter(isWanted)),
      { surface: "pending flush", count: open, bytes: 0, files: [] },
      { surface: "log entry", ...entries, files: [...logFiles].slice(0, filesNamedMax) },
    ],
    filesExamined: files.length + linked.length + log.fileCount,
  };
}

/** The hard links that preserve store files while they are being transferred. */
async function linkedFiles({ disk, options, scheduler }: NodeFiles): Promise<StoreFile[]> {
  const parent = `${options.dataDir}/${folders.snapshot}`;
  const files: StoreFile[] = [];
  for (const name of disk.status(parent) === null ? [] : disk.list(parent)) {
    // The transfer may have finished in the meantime.
    if (disk.status(`${parent}/${name}`) === null) continue;
    for (const file of await listStoreFiles(disk, `${parent}/${name}`, scheduler))
      files.push({ ...file, name: `${folders.snapshot}/${name}/${file.name}` });
  }
  return files;
}
