/**
 * Opens a node for search tests.
 * @module
 */
import { onTestFinished } from "vitest";
import { movableClock, replicaOf } from "../../../backup/write/testing/rig.ts";
import { openTestNode, type TestNode } from "../../../node/testing/harness.ts";
import { MemoryDisk } from "../../../platform/testing/memory-disk.ts";
import type { NodeOptions } from "../../api/api.ts";
import { SearchClient } from "./client.ts";

/** A single node with a clock that the test can advance. It is closed after the test. */
export async function openSearchNode(options: Partial<NodeOptions> = {}) {
  const disk = new MemoryDisk();
  const { clock, pass } = movableClock();
  const sizes = {
    flushBytes: 1 << 20,
    flushIntervalMs: 500,
    segmentBytes: 4 << 20,
    logFileBytes: 4 << 20,
  };
  const open = (): Promise<TestNode> =>
    openTestNode(disk, { ...sizes, clock: "trusted", ...options }, clock);
  const client = new SearchClient(await open());
  onTestFinished(() => client.node.node.close());
  const restart = async (): Promise<void> => {
    await client.node.node.close();
    client.node = await open();
  };
  return { client, disk, pass, restart, replica: () => replicaOf(client.node) };
}
