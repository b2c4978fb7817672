/**
 * Connects the watch over the disk space with a group. Its log and its store free space more
 * eagerly while there is little.
 * @module
 */
import { StrongroomError } from "../base/errors.ts";
import type { GroupLog } from "../storage/log/group-log.ts";
import type { SegmentStore } from "../storage/store/segments/store.ts";
import { folders } from "./api/data-directory.ts";
import { DiskSpace } from "./flush/disk-space.ts";
import { fileSizesOf } from "./flush/file-sizes.ts";
import type { Flusher } from "./flush/flusher.ts";
import type { NodeContext } from "./node-context.ts";
import type { Proposer } from "./propose/proposer.ts";

/** Share of dead records at which a segment is compacted while disk space is scarce. */
const scarceDeadShareMin = 0.25;
/** The same while writers wait for space or get errors. */
const urgentDeadShareMin = 0.05;

export interface SpaceParts {
  readonly node: NodeContext;
  readonly log: GroupLog;
  readonly store: SegmentStore;
  readonly flusher: Flusher;
  readonly proposer: Proposer;
}

export function watchSpace({ node, log, store, flusher, proposer }: SpaceParts): DiskSpace {
  const { disk, options, clock, alarm } = node;
  return new DiskSpace({
    disk,
    dataDir: options.dataDir,
    reserve: `${options.dataDir}/${folders.reserve}`,
    reserveBytes: fileSizesOf(disk, options).reserveBytes,
    unflushedBytes: () => flusher.pinnedBytes + proposer.bytes,
    reclaimableBytes: () => log.removableBytes,
    preparedBytes: () => log.preparedBytes,
    deadBytes: () => store.stats().deadBytes,
    monotonicMs: () => clock.monotonicMs(),
    changed: (shortage) => {
      log.keepFreeFiles(shortage === "none");
      if (shortage === "short") alarm("disk-full", new StrongroomError("NODE_DISK_FULL").message);
    },
  });
}

/** Call it a few times per second. */
export function saveSpace(space: DiskSpace, { compactor }: SegmentStore): void {
  space.check();
  const { shortage, roomBytes, backpressure } = space;
  const urgent = space.isShort || backpressure;
  const deadShareMin = urgent ? urgentDeadShareMin : scarceDeadShareMin;
  compactor.setShortage(shortage === "none" ? null : { deadShareMin, roomBytes, urgent });
}
