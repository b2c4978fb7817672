// Goal: a single node says so when its start discards the last write of its log, and only then.
// @module-tag virtual-time
// @module-tag slow
import { expect, test } from "vitest";
import { blockBytes } from "../formats/files/framing.ts";
import { MemoryDisk } from "../platform/testing/memory-disk.ts";
import { openTestNode } from "./testing/harness.ts";

/** The disk after a kill, and the place of the last batch, which holds a write of the key "k". */
async function killed(writes: number) {
  const running = new MemoryDisk();
  const { node, run } = await openTestNode(running);
  for (let n = 0; n < writes; n++) {
    await run("set", "other", "v");
    await node.checkpoint();
  }
  const before = running.contents();
  await run("set", "k", "v");
  const disk = running.fork({ kind: "kept" });
  await node.close();
  for (const [path, bytes] of disk.contents()) {
    const old = before.get(path) ?? Buffer.alloc(0);
    const at = bytes.findIndex((byte, n) => n >= blockBytes && byte !== (old[n] ?? 0));
    if (path.startsWith("/data/log/") && at >= 0) return { disk, path, at: at - (at % blockBytes) };
  }
  throw new Error("the write has changed no log file");
}

async function restart(disk: MemoryDisk): Promise<[reply: string, alarms: string[]]> {
  const { node, run, alarms } = await openTestNode(disk);
  const reply = await run("exists", "k");
  await node.close();
  return [reply, alarms];
}

// With 60 earlier writes, the batch is followed by old frames of a file that is being reused.
test.for([0, 60])("log: a flipped bit in its last batch is reported (%i)", async (writes) => {
  const { disk, path, at } = await killed(writes);
  expect(await restart(disk.fork({ kind: "kept" }))).toEqual([":1\r\n", []]);
  // The length, the checksum, the index and the entry.
  for (const offset of [3, 5, 23, 60]) {
    const decayed = disk.fork({ kind: "kept" });
    decayed.rot(path, at + offset, 2);
    const alarm = expect.stringContaining(`log-end-discarded: ${path} at offset ${at}, from entry`);
    expect(await restart(decayed)).toEqual([":0\r\n", [alarm]]);
    expect(await restart(decayed)).toEqual([":0\r\n", []]);
  }
});

test("log: a discarded write is still reported after another restart", async () => {
  const { disk, path, at } = await killed(0);
  disk.rot(path, at + 60, 2);
  await restart(disk);
  const { node } = await openTestNode(disk);
  expect([...node.metrics().unacknowledgedAlarms.keys()]).toEqual(["log-end-discarded"]);
  await node.close();
});
