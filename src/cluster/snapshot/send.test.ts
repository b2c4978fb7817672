// Goal: no two streams share a key, because each one numbers its chunks from 1.
// @module-tag virtual-time
import { expect, onTestFinished, test } from "vitest";
import { replicaOf } from "../../backup/write/testing/rig.ts";
import { openTestNode } from "../../node/testing/harness.ts";
import { MemoryDisk } from "../../platform/testing/memory-disk.ts";
import { decodeHeader } from "./chunks.ts";
import { sendSnapshot } from "./send.ts";

test("snapshot: two streams of the same store have different salts", async () => {
  const opened = await openTestNode(new MemoryDisk());
  onTestFinished(() => opened.node.close());
  const salt = async (): Promise<Buffer> => {
    const stream = sendSnapshot(replicaOf(opened), Buffer.alloc(32, 9), new Map());
    return decodeHeader((await Array.fromAsync(stream))[0]).salt;
  };
  expect(await salt()).not.toEqual(await salt());
});
