// Goal: the store never signs or seals records that it has not verified. An attacker who changes a
// segment, before or during its compaction, cannot get a forged record into a sealed segment.
// Method: change frames of sealed and unencrypted segments on an in-memory disk and correct the
// checksums, either just before the compactor reads its input or while the store is closed.

import { expect, test } from "vitest";
import { controlSequenceAt, recordHeaderBytes } from "../../../formats/codec/record.ts";
import { loadPrimitives } from "../../../platform/crypto/primitives.ts";
import { MemoryDisk } from "../../../platform/testing/memory-disk.ts";
import { commitAt, putText, readText, removeText } from "../suite.ts";
import {
  type Frame,
  framesOf,
  isControl,
  isPut,
  isTombstone,
  readInner,
  withBody,
  writeInner,
} from "../testing/frames.ts";
import { TestKeys } from "../testing/keys.ts";
import { openTestStore } from "../testing/world.ts";
import { hintPath, segmentPath } from "./format/file-names.ts";
import { macBytes, signTagged } from "./format/header.ts";
import { InlineExecutor, type Job } from "./worker/jobs.ts";

const path = segmentPath("/data/store", 1);

/** Changes those frames of segment 1 that `which` selects. */
function forge(disk: MemoryDisk, which: (frame: Frame) => boolean, edit: (body: Buffer) => void) {
  const found = framesOf(readInner(disk, path)).filter(which);
  expect(found.length).toBeGreaterThan(0);
  for (const frame of found) {
    edit(frame.body);
    writeInner(disk, path, withBody(1, frame, frame.body), frame.offset);
  }
}

/**
 * Signs the hint of an unencrypted segment for its current control records. Anybody can do this.
 */
function signHint(disk: MemoryDisk): void {
  const hint = disk.readFile(hintPath("/data/store", 1));
  const controls = framesOf(disk.readFile(path)).filter(isControl);
  const key = loadPrimitives().mac(Buffer.alloc(macBytes));
  const signed = hint.subarray(0, hint.length - macBytes);
  const mac = signTagged(key, "H", signed, ...controls.map(({ body }) => body));
  disk.replaceFile(hintPath("/data/store", 1), Buffer.concat([signed, mac]));
}

/** Runs an action once, before the first records are copied. */
class Meddling extends InlineExecutor {
  meddle: (() => void) | null = null;

  override run(job: Job) {
    if (job.type === "copy") {
      this.meddle?.();
      this.meddle = null;
    }
    return super.run(job);
  }
}

/** Creates a store whose segment 1 holds puts, a required tombstone and a control record. */
async function written(disk: MemoryDisk, keys: TestKeys) {
  const compactExecutor = new Meddling(disk, loadPrimitives());
  const store = openTestStore(disk, keys, { segmentBytes: 1 << 20, compactExecutor });
  for (const index of [1, 2]) {
    const run = store.newRun();
    if (index === 1) putText(run, "gone", "deleted");
    else removeText(run, "gone");
    putText(run, `k${index}`, `true value ${index}`);
    run.control(1, false, Buffer.from(`row ${index}`), Buffer.from("true row"));
    await store.flush(run, commitAt(index));
  }
  return { store, compactExecutor };
}

const lastByte = (body: Buffer): void => {
  body[body.length - 1] = "!".charCodeAt(0);
};

for (const keyId of [1, 0]) {
  const kind = keyId === 0 ? "clear" : "sealed";

  test(`integrity: a compaction does not sign changed control records, ${kind}`, async () => {
    const disk = new MemoryDisk();
    const keys = new TestKeys(keyId);
    const { store, compactExecutor } = await written(disk, keys);
    keys.keyId = 2;
    compactExecutor.meddle = () => forge(disk, isControl, lastByte);
    expect(await store.compactor.rewrite(keyId)).toMatchObject({ segmentsLeft: 0 });
    await store.close();
    const after = openTestStore(disk, keys, { requireSealed: true });
    expect([...after.controls()].map(({ value }) => `${value}`)).toEqual(["true row", "true row"]);
    expect(readText(after, "k2")).toBe("true value 2");
    await after.close();
  });

  test(`integrity: a compaction does not sign other changed records, ${kind}`, async () => {
    const edits: [(frame: Frame) => boolean, (body: Buffer) => void][] = [
      [isPut, lastByte],
      [isPut, (body) => body.writeUInt8(9, recordHeaderBytes - 1)],
      [isTombstone, (body) => body.writeUInt8(9, recordHeaderBytes - 1)],
    ];
    for (const [which, edit] of edits) {
      const disk = new MemoryDisk();
      const keys = new TestKeys(keyId);
      const { store, compactExecutor } = await written(disk, keys);
      keys.keyId = 2;
      compactExecutor.meddle = () => forge(disk, which, edit);
      expect(await store.compactor.rewrite(keyId)).toMatchObject({ segmentsLeft: 1, corrupted: 1 });
      await store.close();
    }
  });
}

test("integrity: unencrypted records changed at rest are not sealed", async () => {
  const edits: [(frame: Frame) => boolean, (body: Buffer) => void][] = [
    [isPut, lastByte],
    [isControl, lastByte],
    [isControl, (body) => body.writeUInt8(9, controlSequenceAt + 7)],
    [isTombstone, (body) => body.writeUInt8(9, recordHeaderBytes - 1)],
  ];
  for (const [which, edit] of edits) {
    const disk = new MemoryDisk();
    const keys = new TestKeys(0);
    const { store } = await written(disk, keys);
    keys.signs = 1;
    await store.close();
    forge(disk, which, edit);
    signHint(disk);
    const forged = openTestStore(disk, keys);
    keys.keyId = 1;
    expect(await forged.compactor.rewrite(0)).toMatchObject({ segmentsLeft: 1, corrupted: 1 });
    await forged.close();
  }
});
