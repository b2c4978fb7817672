// Goal: the measured calls stand for all calls.
import { expect, test } from "vitest";
import { callsPerSample } from "./sampling.ts";

test("sampling: the first calls are measured, and later one call in 256", () => {
  let measured = 0;
  let counted = 0;
  for (let call = 1; call <= 256 * 100; call++) {
    const calls = callsPerSample(call);
    if (calls > 0) measured++;
    counted += calls;
    if (call <= 64) expect(counted).toBe(call);
    expect(call - counted).toBeLessThan(256);
  }
  expect([measured, counted]).toEqual([64 + 100, 256 * 100]);
});
