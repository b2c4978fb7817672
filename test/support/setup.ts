/**
 * Runs before each test file.
 * @module
 */
import { join } from "node:path";
import * as fc from "fast-check";
import { afterAll, afterEach, expect } from "vitest";
import { runSeed } from "../../src/platform/testing/sized.ts";
import { ShortViews } from "../../src/state/commands/short-views.ts";

ShortViews.poisons = true;

// By default, fast-check draws about ten elements, however large `maxLength` is.
fc.configureGlobal({ seed: runSeed(), defaultSizeToMaxWhenMaxSpecified: true });

// Without cached bytecode, Python clients spend most of their time compiling their libraries.
process.env.PYTHONDONTWRITEBYTECODE = "";
process.env.PYTHONPYCACHEPREFIX = join(import.meta.dirname, "../../node_modules/.cache/python");

// Synchronous tests would keep the worker from answering vitest, which then ends the run.
afterEach(() => new Promise<void>((resolve) => setImmediate(resolve)));

// A node is never closed after a simulated crash. Its timer would keep it in memory and busy while
// the worker runs later files.
const { setInterval: repeat } = globalThis;
const timers: NodeJS.Timeout[] = [];
globalThis.setInterval = new Proxy(repeat, {
  apply: (target, self, args) => timers[timers.push(Reflect.apply(target, self, args)) - 1],
});
afterAll(() => {
  globalThis.setInterval = repeat;
  for (const timer of timers.splice(0)) clearInterval(timer);
});

// Vitest compares buffers byte by byte in JavaScript, which takes most of the time of some tests.
expect.addEqualityTesters([
  (a, b) => (Buffer.isBuffer(a) && Buffer.isBuffer(b) ? a.equals(b) : undefined),
]);
