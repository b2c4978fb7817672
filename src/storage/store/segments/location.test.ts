// Goal: a record can only be read from the location where it was written. If an attacker copies an
// older version of a key over the newer one, every reader refuses it.
// Method: change segments on an in-memory disk as an attacker without keys can, with correct
// checksums; with both crypto implementations.

import { describe, expect, test } from "vitest";
import { loadPrimitives } from "../../../platform/crypto/primitives.ts";
import { MemoryDisk } from "../../../platform/testing/memory-disk.ts";
import { commitAt, foresee, putText, readText, removeText } from "../suite.ts";
import {
  areVersions,
  type Frame,
  framesOf,
  isPut,
  readInner,
  withBody,
  writeInner,
} from "../testing/frames.ts";
import { TestKeys } from "../testing/keys.ts";
import { openTestStore } from "../testing/world.ts";
import { hintPath, segmentPath } from "./format/file-names.ts";
import type { SegmentStore } from "./store.ts";
import { runSteps } from "./worker/segment-scan.ts";

const directory = "/data/store";
const corrupted = "STORE_RECORD_DAMAGED";

/** Overwrites the body of a frame with that of another frame of the same length. */
function copyOver(disk: MemoryDisk, from: Frame, to: Frame, number = 1): void {
  writeInner(disk, segmentPath(directory, number), withBody(number, to, from.body), to.offset);
}

function frames(disk: MemoryDisk, number = 1): Frame[] {
  return framesOf(readInner(disk, segmentPath(directory, number)));
}

/** Copies the oldest version of a key over its newest one. */
function putBackOldest(disk: MemoryDisk): void {
  const all = frames(disk).filter(isPut);
  const oldest = all.find((one) => all.some((other) => other !== one && areVersions(one, other)));
  const newest = all.findLast((other) => areVersions(oldest as Frame, other));
  copyOver(disk, oldest as Frame, newest as Frame);
}

for (const kind of ["node", "native"] as const)
  describe(`with ${kind} primitives`, { tags: kind === "native" ? ["addon"] : [] }, () => {
    const options = {
      primitives: loadPrimitives(kind === "node" ? kind : undefined),
      segmentBytes: 1 << 20,
    };

    /** Creates one segment with two versions of "balance" in two runs, and other records. */
    async function written(disk: MemoryDisk, keys: TestKeys): Promise<SegmentStore> {
      const store = openTestStore(disk, keys, options);
      for (const [n, balance] of ["900", "005"].entries()) {
        const run = store.newRun();
        putText(run, `other ${n}`, `${n}`.repeat(50));
        putText(run, "balance", balance);
        await store.flush(run, commitAt(n + 1));
      }
      return store;
    }

    test("rollback: an older version copied over the newer one is never read", async () => {
      const disk = new MemoryDisk();
      const keys = new TestKeys();
      await (await written(disk, keys)).close();
      putBackOldest(disk);
      const store = openTestStore(disk, keys, options);
      expect(() => readText(store, "balance")).toThrow(corrupted);
      foresee(store, ["balance", "other 0"]);
      expect(() => readText(store, "balance")).toThrow(corrupted);
      expect(readText(store, "other 0")).toBe("0".repeat(50));
      const [segment] = store.closedSegments();
      const visitor = { record: () => {}, failed: () => {} };
      expect(() => runSteps(store.verify(segment!, visitor))).toThrow("STORE_DAMAGED");
      keys.keyId = 2;
      expect(await store.compactor.rewrite(1)).toMatchObject({ segmentsLeft: 1, corrupted: 1 });
      expect(() => readText(store, "balance")).toThrow(corrupted);
      await store.close();
    });

    test("rollback: the same while the store is open, and without a hint", async () => {
      const disk = new MemoryDisk();
      const keys = new TestKeys();
      const open = await written(disk, keys);
      expect(readText(open, "balance")).toBe("005");
      putBackOldest(disk);
      expect(() => readText(open, "balance")).toThrow(corrupted);
      await open.close();
      disk.unlink(hintPath(directory, 1));
      expect(() => openTestStore(disk, keys, options)).toThrow("STORE_DAMAGED");
    });

    test("move-integrity: a record opens only at its own place in its own segment", async () => {
      const disk = new MemoryDisk();
      const keys = new TestKeys();
      const store = openTestStore(disk, keys, options);
      for (const index of [1, 2]) {
        const run = store.newRun();
        putText(run, "a", `a${index}`);
        putText(run, "a", `A${index}`);
        await store.flush(run, commitAt(index));
        await store.rotate();
      }
      await store.close();
      const [one, two] = frames(disk, 2).filter(isPut) as [Frame, Frame];
      const [, same] = frames(disk, 1).filter(isPut) as [Frame, Frame];
      expect(same.offset).toBe(two.offset);
      for (const from of [one, same]) {
        const changed = disk.fork({ kind: "kept" });
        copyOver(changed, from, two, 2);
        expect(() => readText(openTestStore(changed, keys, options), "a")).toThrow(corrupted);
      }
      expect(readText(openTestStore(disk, keys, options), "a")).toBe("A2");
    });

    test("rollback: the old frame of a deleted key does not restore the key", async () => {
      const disk = new MemoryDisk();
      const keys = new TestKeys();
      const store = openTestStore(disk, keys, options);
      const first = store.newRun();
      putText(first, "gone", "secret");
      await store.flush(first, commitAt(1));
      const second = store.newRun();
      removeText(second, "gone");
      putText(second, "kept", "values");
      await store.flush(second, commitAt(2));
      await store.close();
      const [gone, kept] = frames(disk).filter(isPut) as [Frame, Frame];
      copyOver(disk, gone, kept);
      const hinted = openTestStore(disk, keys, options);
      expect(readText(hinted, "gone")).toBeNull();
      expect(() => readText(hinted, "kept")).toThrow(corrupted);
      disk.unlink(hintPath(directory, 1));
      expect(() => openTestStore(disk, keys, options)).toThrow("STORE_DAMAGED");
    });

    test("rollback: a hint that points to the older version is refused", async () => {
      const disk = new MemoryDisk();
      const keys = new TestKeys();
      await (await written(disk, keys)).close();
      const all = frames(disk).filter(isPut);
      const newest = all.at(-1) as Frame;
      const oldest = all.find((one) => areVersions(one, newest)) as Frame;
      const path = hintPath(directory, 1);
      const hint = readInner(disk, path);
      const offset = Buffer.alloc(4);
      offset.writeUInt32BE(newest.offset);
      hint.writeUInt32BE(oldest.offset, hint.indexOf(offset));
      writeInner(disk, path, hint, 0);
      expect(readText(openTestStore(disk, keys, options), "balance")).toBe("005");
    });
  });
