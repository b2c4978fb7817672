// Goal: a read never returns a corrupted value or that of another key, with or without a prefetch.

import { expect, test } from "vitest";
import { physicalAt } from "../../../../formats/codec/record.ts";
import { frameHeaderBytes } from "../../../../formats/files/framing.ts";
import { foresee, readText } from "../../suite.ts";
import { framesOf, readInner } from "../../testing/frames.ts";
import { sampleStore } from "../../testing/sample.ts";

test.for([0, 1])("read: a changed record is refused (key %i)", async (keyId) => {
  for (const prefetched of [[], ["k1", "k2"]]) {
    const { disk, path, store, forge } = await sampleStore(keyId);
    const [{ offset, body }] = framesOf(readInner(disk, path));
    forge(2, physicalAt);
    disk.rot(path, offset + frameHeaderBytes + body.length - 1);
    foresee(store, prefetched);
    for (const name of ["k1", "k2"])
      expect(() => readText(store, name)).toThrow("STORE_RECORD_DAMAGED");
  }
});
