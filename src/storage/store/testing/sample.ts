/**
 * A small store for tests that change one thing in its files, so that only one check can notice.
 * @module
 */

import { loadPrimitives } from "../../../platform/crypto/primitives.ts";
import { MemoryDisk } from "../../../platform/testing/memory-disk.ts";
import { segmentPath } from "../segments/format/file-names.ts";
import { FileKeys } from "../segments/format/segment-keys.ts";
import { readSegmentHeader } from "../segments/recovery/segment-files.ts";
import { commitAt, putText } from "../suite.ts";
import { framesOf, readInner, withBody, writeInner } from "./frames.ts";
import { TestKeys } from "./keys.ts";
import { openTestStore, storeDirectory, testPlace } from "./world.ts";

/** Segment 1 is closed, and has one run for each of `k1` and `k2`. The open segment 2 has `k3`. */
export async function sampleStore(keyId = 1, opaque = true) {
  const disk = new MemoryDisk();
  const keys = new TestKeys(keyId);
  keys.opaque = opaque;
  const store = openTestStore(disk, keys);
  const flush = (index: number): Promise<void> => {
    const run = store.newRun();
    putText(run, `k${index}`, `value ${index}`);
    return store.flush(run, commitAt(index));
  };
  await flush(1);
  await flush(2);
  await store.rotate();
  await flush(3);
  const primitives = loadPrimitives("node");
  const files = { disk, keys, primitives, directory: storeDirectory, place: testPlace };
  const path = segmentPath(storeDirectory, 1);
  const { header } = readSegmentHeader(files, 1, path);
  const fileKeys = FileKeys.of(files, header);
  /** Flips a bit in the body of a frame of segment 1, and corrects its checksum. */
  const forge = (nth: number, at: number): void => {
    const frame = framesOf(readInner(disk, path))[nth];
    frame.body[at < 0 ? frame.body.length + at : at] ^= 1;
    writeInner(disk, path, withBody(1, frame, frame.body), frame.offset);
  };
  const [{ length, lastMac }] = store.closedSegments();
  return { ...files, store, flush, path, header, fileKeys, forge, closed: { length, lastMac } };
}
