/**
 * The resources of a restore or an export, which open a replica without serving it.
 * @module
 */

import type { BackupSource } from "../../backup/read/source.ts";
import { checkSignal } from "../../backup/read/source.ts";
import type { AlarmListener } from "../../base/alarm.ts";
import { isStrongroomError, StrongroomError } from "../../base/errors.ts";
import type { KekSet } from "../../crypto/kek/kek-set.ts";
import { isSystemError } from "../../platform/disk/path-errors.ts";
import { keepingAlive } from "../../platform/process/scheduler.ts";
import type { NodeOptions } from "../../replica/api/api.ts";
import type { NodeSystem } from "../../replica/node-context.ts";
import { type NodeDeps, systemOf } from "../system.ts";

export interface RestoreDeps
  extends Pick<NodeDeps, "disk" | "clock" | "random" | "scheduler" | "build"> {
  readonly source: BackupSource;
  readonly kekSet: KekSet;
}

/** The `serve` settings that affect files and memory use. */
export type RestoreOptions = Pick<
  NodeOptions,
  | "dataDir"
  | "stateDir"
  | "nodeId"
  | "cacheBytes"
  | "indexBytesMax"
  | "compress"
  | "valueBytesMax"
  | "segmentBytes"
  | "logFileBytes"
  | "worker"
>;

/**
 * Runs `work`, which can obtain a system for each directory that it writes.
 * @throws RESTORE_WRITE_FAILED instead of disk errors.
 */
export async function withSystems<T>(
  options: RestoreOptions,
  deps: RestoreDeps,
  work: (systemAt: (dataDir: string) => NodeSystem) => Promise<T>,
): Promise<T> {
  const { source } = deps;
  // A node would wait for disk space, but a restore fails instead.
  let isFull = false;
  const alarm: AlarmListener = (event, detail) => {
    if (event === "disk-full") isFull = true;
    if (event === "entry-skipped")
      source.warn(`${detail} is left out because an operator skipped it`);
  };
  const stopping = (): boolean => isFull || source.signal.aborted;
  const { cacheBytes, compress, valueBytesMax } = options;
  const { segmentBytes, logFileBytes, worker, indexBytesMax } = options;
  const given = Object.entries({ segmentBytes, logFileBytes, worker, indexBytesMax });
  const sizes = Object.fromEntries(given.filter(([, value]) => value !== undefined));
  const own = { keks: [], encryption: "migrate", clock: "trusted" } as const;
  const all = { ...own, ...sizes, cacheBytes, compress, valueBytesMax };
  try {
    return await keepingAlive(() =>
      work((dataDir) => {
        isFull = false;
        return systemOf({ ...all, dataDir }, { ...deps, alarm, stopping });
      }),
    );
  } catch (error) {
    checkSignal(source);
    throw asWriteFailure(isFull ? new StrongroomError("STORE_DISK_FULL") : error, options.dataDir);
  }
}

/** @returns RESTORE_WRITE_FAILED for a disk error, and any other error unchanged. */
export function asWriteFailure(error: unknown, dataDir: string): unknown {
  if (isStrongroomError(error, "STORE_DISK_FULL", "LOG_DISK_FULL", "SIDECAR_DISK_FULL"))
    return new StrongroomError("RESTORE_WRITE_FAILED", `${dataDir}: ENOSPC`);
  if (!isSystemError(error)) return error;
  const detail = `${error.path ?? dataDir}: ${error.code}`;
  return new StrongroomError("RESTORE_WRITE_FAILED", detail, { cause: error });
}
