// Goal: a bug that would answer, send or reuse a batch twice fails an assertion instead.

import { expect, test } from "vitest";
import { type BatchPhase, BatchPool } from "./pending-batch.ts";

test.each<[string, BatchPhase[], BatchPhase]>([
  ["is not sent twice", ["queued", "sent"], "sent"],
  ["is not queued again while its outcome is unknown", ["queued", "sent"], "queued"],
  ["is not reused while its outcome is unknown", ["queued", "sent"], "free"],
  ["does not fail once it is in the log", ["queued", "sent", "committed"], "failed"],
  ["is not applied after it has failed", ["queued", "sent", "failed"], "committed"],
])("pending batch: %s", (_, phases, forbidden) => {
  const batch = new BatchPool(4 << 20).take();
  for (const phase of phases) batch.enter(phase);
  expect(() => batch.enter(forbidden)).toThrow(`from ${phases.at(-1)} to ${forbidden}`);
});

test("pending batch: returns to the pool once, and is open when it is taken again", () => {
  const pool = new BatchPool(4 << 20);
  const batch = pool.take();
  batch.enter("queued");
  batch.enter("failed");
  pool.give(batch);
  expect(() => pool.give(batch)).toThrow("from free to free");
  expect(pool.take()).toBe(batch);
  expect(batch.phase).toBe("open");
});
