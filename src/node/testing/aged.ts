/**
 * Creates a database whose counters are where years of use would leave them.
 * @module
 */
import { removeFolder } from "../../cluster/repair/snapshot/send.ts";
import type { NodeOptions } from "../../replica/api/api.ts";
import { keyringGroup } from "../../replica/files/data-directory.ts";
import { createSegmentLog } from "../../storage/log/segments/create.ts";
import type { ManifestWriter } from "../../storage/store/segments/state/manifest-writer.ts";
import type { StoreState } from "../../storage/store/segments/state/store-state.ts";
import { type NodeDeps, openNode, withStoppedNode } from "../open.ts";

interface StoreInternals {
  readonly manifestWriter: ManifestWriter;
  readonly storeState: StoreState;
}

/** The log index and the record sequence will soon pass `boundary`, and the segment number 2^31. */
export async function createAged(
  options: NodeOptions,
  deps: NodeDeps,
  boundary: number,
): Promise<void> {
  await (await openNode(options, deps)).close();
  await withStoppedNode(options, deps, async (stopped) => {
    const replica = await stopped.withLog();
    const { flusher, machine, log, node, place } = replica;
    const store = replica.store as unknown as StoreInternals;
    await flusher.flush();
    await log.close();
    machine.appliedIndex = boundary - 30;
    store.storeState.nextSequence = boundary - 100;
    store.manifestWriter.nextNumber = 2 ** 31 - 3;
    await replica.store.rotate();
    await flusher.flush();
    const folder = keyringGroup(options.dataDir).log;
    removeFolder(node.disk, folder);
    createSegmentLog(node.disk, folder, place, machine.appliedIndex + 1);
  });
}
