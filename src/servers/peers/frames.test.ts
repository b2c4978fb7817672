// Goal: frames arrive unchanged, wherever TLS splits them and however late the socket sends them.
import * as fc from "fast-check";
import { expect, test } from "vitest";
import { FrameReader, FrameWriter, frameTypes } from "./frames.ts";

test("frames: reused memory never overwrites a frame that is still needed", async () => {
  const size = fc.constantFrom(0, 1, 100, 20_000, 30_000, 70_000, 200_000);
  const frames = fc.array(fc.tuple(size, fc.nat(5)), { minLength: 20, maxLength: 30 });
  const property = fc.property(frames, fc.integer({ min: 1, max: 12 }), (all, cut) => {
    const payloads = all.map(([bytes], n) => Buffer.alloc(bytes, n));
    const intact: boolean[] = [];
    const reader = new FrameReader((_, id, payload) => intact.push(payload.equals(payloads[id])));
    const unsent: (() => void)[] = [];
    const writer = new FrameWriter((bytes, written) =>
      unsent.push(() => {
        reader.receive(bytes.subarray(0, cut));
        for (let at = cut; at < bytes.length; at += 16_384)
          reader.receive(bytes.subarray(at, at + 16_384));
        written?.();
      }),
    );
    for (const [n, [, delay]] of all.entries()) {
      writer.add(frameTypes.message, n, payloads[n]);
      if (delay === 0) for (const send of unsent.splice(0)) send();
    }
    writer.flush();
    for (const send of unsent) send();
    expect(intact).toEqual(payloads.map(() => true));
  });
  await fc.assert(property, { numRuns: 30 });
});
