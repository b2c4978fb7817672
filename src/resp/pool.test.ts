// Goal: memory beyond the pool's own is freed as soon as it is sent, and never earlier.
import { expect, test } from "vitest";
import { BufferPool } from "./pool.ts";

const holder = { endRegion(): void {} };

test("pool: an extra chunk is freed after its last region, but a kept one is reused", () => {
  const pool = new BufferPool(64 << 10);
  const kept = pool.take(holder, 1);
  const extra = pool.take(holder, 1);
  for (const chunk of [kept, extra]) pool.give(chunk);
  expect([kept.buffer.length, extra.buffer.length]).toEqual([64 << 10, 0]);
  expect(pool.take(holder, 1)).toBe(kept);
});

test("pool: an extra chunk that the next writer will continue is not freed", () => {
  const pool = new BufferPool(0);
  const chunk = pool.take(holder, 1);
  pool.release(holder, chunk);
  pool.give(chunk);
  expect(pool.take(holder, 1).buffer.length).toBe(64 << 10);
});
