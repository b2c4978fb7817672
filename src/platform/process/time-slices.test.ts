// Goal: short time slices are requested if the kernel supports them; nothing else changes.
// Method: the values that the kernel reports for the threads of this process.
import { readFile } from "node:fs/promises";
import { getPriority } from "node:os";
import { expect, test } from "vitest";
import { loadNative } from "../native/native.ts";
import { requestShortTimeSlices } from "./time-slices.ts";

test("slices: a thread keeps its nice value, and errors of the kernel are returned", {
  tags: "addon",
}, () => {
  const native = loadNative()!;
  const nice = getPriority(process.pid);
  const result = native.setSlice(process.pid, 200_000);
  // Below zero: a sandbox refuses the call.
  if (result > 0) expect(result).toBe(200_000);
  expect(getPriority(process.pid)).toBe(nice);
  expect(native.setSlice(0x7fff_fffe, 200_000)).toBeLessThan(0);
  expect(() => native.setSlice(2 ** 31, 200_000)).toThrow(RangeError);
});

test("slices: the main thread and the pool get short time slices if supported", async () => {
  await readFile(new URL(import.meta.url));
  const native = loadNative();
  const known = native !== null && native.setSlice(process.pid, 150_000) > 0;
  const count = requestShortTimeSlices();
  if (known) expect(count).toBeGreaterThan(1);
  else expect(count).toBe(0);
  expect(requestShortTimeSlices(null)).toBe(0);
});
