// Goal: `rewriteTail` either makes the frames that were found durable, or throws.
import { expect, test } from "vitest";
import { MemoryDisk } from "../../platform/testing/memory-disk.ts";
import { alignUp, blockBytes, fileSeed, frameHeaderBytes, writeFrameHeader } from "./framing.ts";
import { rewriteTail } from "./rewrite-tail.ts";

const seed = fileSeed(3);
const bodyBytes = 2_500_000;
const used = frameHeaderBytes + bodyBytes;
const end = blockBytes + alignUp(used);

/** Creates a file whose only frame, without its padding, was lost by a failed sync. */
function afterFailedSync(): MemoryDisk {
  const disk = new MemoryDisk({ direct: false });
  const file = disk.open("/f", { mode: "create" });
  file.write(Buffer.alloc(blockBytes, 1), 0);
  file.sync();
  disk.syncDirectory("/");
  const frame = Buffer.alloc(used, "frame ");
  writeFrameHeader(frame, 0, bodyBytes, seed, blockBytes, blockBytes);
  file.write(frame, blockBytes);
  disk.fail("sync", "EIO");
  expect(() => file.sync()).toThrow("EIO");
  return disk;
}

test("frames lost by a failed sync are durable after they are rewritten", () => {
  const disk = afterFailedSync();
  const shown = disk.readFile("/f");
  disk.open("/f", { mode: "write" }).sync();
  expect(disk.fork({ kind: "kept" }).readFile("/f").length).toBe(blockBytes);
  rewriteTail(disk.open("/f", { mode: "write" }), seed, blockBytes, end);
  disk.crash({ kind: "dropped" });
  expect(disk.readFile("/f").equals(shown)).toBe(true);
});

test("frames that have changed since they were found are refused", () => {
  for (const at of [blockBytes + 2, blockBytes + 1_200_000, blockBytes + used - 1]) {
    const disk = afterFailedSync();
    disk.rot("/f", at);
    const file = disk.open("/f", { mode: "write" });
    expect(() => rewriteTail(file, seed, blockBytes, end)).toThrow("now end at 4096");
  }
  const disk = afterFailedSync();
  disk.open("/f", { mode: "write" }).truncate(blockBytes);
  const file = disk.open("/f", { mode: "write" });
  expect(() => rewriteTail(file, seed, blockBytes, end)).toThrow("now end at 4096");
});

test("a rewrite whose own sync fails is reported", () => {
  const disk = afterFailedSync();
  const file = disk.open("/f", { mode: "write" });
  disk.fail("sync", "EIO");
  expect(() => rewriteTail(file, seed, blockBytes, end)).toThrow("EIO");
});
