/**
 * Runs before each test file.
 * @module
 */
import { afterEach, expect } from "vitest";

// Synchronous tests would keep the worker from answering vitest, which then ends the run.
afterEach(() => new Promise<void>((resolve) => setImmediate(resolve)));

// Vitest compares buffers byte by byte in JavaScript, which takes most of the time of some tests.
expect.addEqualityTesters([
  (a, b) => (Buffer.isBuffer(a) && Buffer.isBuffer(b) ? a.equals(b) : undefined),
]);
