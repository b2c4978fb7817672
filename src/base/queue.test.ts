// Goal: a queue returns the same elements as an array, with constant cost for any length.
import assert from "node:assert/strict";
import * as fc from "fast-check";
import { expect, test } from "vitest";
import { Queue } from "./queue.ts";

test("queue: behaves like an array", async () => {
  const steps = fc.array(fc.constantFrom("push", "push", "push", "shift", "shift", "pop"), {
    maxLength: 5000,
  });
  await fc.assert(
    fc.property(steps, (names) => {
      const queue = new Queue<number>();
      const array: number[] = [];
      for (const [n, name] of names.entries()) {
        if (name === "push") {
          queue.push(n);
          array.push(n);
        } else if (name === "shift") assert.equal(queue.shift(), array.shift());
        else assert.equal(queue.pop(), array.pop());
        assert.equal(queue.length, array.length);
        assert.equal(queue.first, array[0]);
      }
      expect(array.map(() => queue.shift())).toEqual(array);
    }),
    { numRuns: 20 },
  );
});

test("queue: removed elements can be garbage-collected", { tags: "slow" }, () => {
  const queue = new Queue<number>();
  for (let n = 0; n < 100_000; n++) queue.push(n);
  for (let n = 0; n < 100_000; n++) assert.equal(queue.shift(), n);
  expect((queue as unknown as { items: unknown[] }).items.length).toBe(0);
});
