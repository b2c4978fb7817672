// Goal: a copy of a segment is either identical to what was written, or it fails before its end.
// @module-tag virtual-time
// @module-tag slow

import { expect, onTestFinished, test, vi } from "vitest";
import { replicaOf } from "../../../../backup/write/testing/rig.ts";
import { blockBytes } from "../../../../formats/files/framing.ts";
import { openTestNode } from "../../../../node/testing/harness.ts";
import { MemoryDisk } from "../../../../platform/testing/memory-disk.ts";
import { innerFiles } from "../../testing/outer-layer.ts";
import { segmentPath } from "../format/file-names.ts";
import { runSteps } from "../worker/segment-scan.ts";
import { requireChecksums } from "./verified-copy.ts";

const directory = "/data/store";

/** A node whose largest segment has values of these sizes. */
async function segmentWith(sizes: readonly number[], encryption: "on" | "off" = "on") {
  const disk = new MemoryDisk();
  const opened = await openTestNode(disk, { segmentBytes: 8 << 20, encryption });
  onTestFinished(() => opened.node.close());
  for (const [n, bytes] of sizes.entries()) await opened.run("set", `k${n}`, "v".repeat(bytes));
  await opened.node.checkpoint();
  const { store, place, storageKeys: keys, node } = replicaOf(opened);
  const source = { disk, directory, place, keys, primitives: node.primitives };
  await store.rotate();
  const [listed] = store.readManifest().state.segments.toSorted((a, b) => b.length - a.length);
  const path = segmentPath(directory, listed.number);
  const copy = (pieceBytes: number): Buffer => {
    const all = Buffer.alloc(listed.length);
    const file = store.openLinked(directory, listed);
    try {
      for (let at = 0; at < all.length; at += pieceBytes)
        file.read(all.subarray(at, at + pieceBytes));
    } finally {
      file.close();
    }
    return all;
  };
  return { disk, source, store, listed, path, copy, written: disk.readFile(path) };
}

test("verified copy: it has the segment's bytes, and reads each of them once", async () => {
  const { disk, copy, written } = await segmentWith([900_000, 10, 700_000, 300_000, 600_000]);
  let readBytes = 0;
  const open = disk.open.bind(disk);
  vi.spyOn(disk, "open").mockImplementation((...all) => {
    const file = open(...all);
    const read = file.read.bind(file);
    file.read = (target, at) => {
      readBytes += target.length;
      return read(target, at);
    };
    return file;
  });
  for (const pieceBytes of [1 << 20, 65_521]) expect(copy(pieceBytes).equals(written)).toBe(true);
  expect(readBytes).toBe(2 * written.length);
});

test.for(["on", "off"] as const)(
  "verified copy: with encryption %s, every flipped bit outside the last padding fails it",
  async (encryption) => {
    const { disk, source, store, listed, path, copy, written } = await segmentWith(
      [20, 20],
      encryption,
    );
    const inner = innerFiles(disk.contents()).get(path) as Buffer;
    const end = inner.findLastIndex((byte) => byte !== 0);
    for (let at = 0; at <= end; at += inner[at] === 0 && at > 200 ? 97 : 7) {
      disk.rot(path, at, 1 << (at % 8));
      expect(() => copy(blockBytes), `${at}`).toThrow(/_DAMAGED/);
      expect(() => runSteps(requireChecksums(source, listed.number))).toThrow(/_DAMAGED/);
      disk.rot(path, at, 1 << (at % 8));
    }
    expect([...store.suspects]).toEqual([listed.number]);
    expect(copy(blockBytes).equals(written)).toBe(true);
    runSteps(requireChecksums(source, listed.number));
  },
);
