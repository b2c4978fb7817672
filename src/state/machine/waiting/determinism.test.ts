// Goal: who is served, and with what, depends only on the entries. It never depends on evictions,
// flushes or restarts.
// Method: a steady and a restless machine apply the same random entries. A third one restarts from
// the last finished flush and applies the rest. All replies must be equal.

import * as fc from "fast-check";
import { expect, test } from "vitest";
import { ByteWriter } from "../../../base/bytes.ts";
import { endWaitCode } from "../../../formats/codec/batch.ts";
import type { BatchItem, Command } from "../../../formats/codec/testing/batches.ts";
import { sized } from "../../../platform/testing/sized.ts";
import { Restless, storageSteps } from "../testing/restless.ts";
import { command, Rig } from "../testing/rig.ts";

const key = fc.constantFrom("a", "b", "c");
const db = fc.constantFrom(0, 0, 0, 1);
const numbered = (number: number): Buffer => new ByteWriter(8).safe64(number).finish();

/** A command without the number of its wait, which the test adds. */
type Step =
  | { readonly waits: readonly [string, ...string[]]; readonly db: number }
  | { readonly ends: number }
  | { readonly item: BatchItem };

const waits: fc.Arbitrary<Step> = fc.record({
  db,
  waits: fc.oneof(
    fc.tuple(fc.constantFrom("blpop", "brpop", "bzpopmin", "bzpopmax"), key, key, fc.constant("0")),
    fc
      .tuple(fc.constant("blmove"), key, key, fc.constant("LEFT"), fc.constant("RIGHT"))
      .map((parts): [string, ...string[]] => [...parts, "0"]),
    fc
      .tuple(fc.constantFrom("$", "0", "3-0"), key)
      .map(([id, name]) => ["xread", "block", "0", "streams", name, id] as const),
    fc
      .tuple(fc.constantFrom("g", "h"), key, key)
      .map(
        ([group, consumer, name]) =>
          ["xreadgroup", "group", group, consumer, "block", "0", "streams", name, ">"] as const,
      ),
  ) as fc.Arbitrary<[string, ...string[]]>,
});
const lines = fc.oneof(
  { weight: 4, arbitrary: fc.tuple(fc.constant("rpush"), key, key, key) },
  { weight: 2, arbitrary: fc.tuple(fc.constant("zadd"), key, fc.constant("1"), key) },
  { weight: 2, arbitrary: fc.tuple(fc.constant("xadd"), key, fc.constant("*"), key, key) },
  {
    weight: 2,
    arbitrary: fc.tuple(
      fc.constant("xgroup|create"),
      key,
      fc.constantFrom("g", "h"),
      fc.constantFrom("0", "$"),
      fc.constant("mkstream"),
    ),
  },
  fc.tuple(fc.constant("xgroup|destroy"), key, fc.constantFrom("g", "h")),
  fc.tuple(fc.constantFrom("lpop", "del"), key),
  fc.tuple(fc.constantFrom("rename", "copy"), key, key),
  fc.tuple(fc.constant("set"), key, key),
  fc.constant(["swapdb", "0", "1"]),
  fc.constant(["flushdb"]),
) as fc.Arbitrary<[string, ...string[]]>;
const changes: fc.Arbitrary<Command> = fc
  .tuple(db, lines)
  .map(([database, [name, ...args]]) => command(database, name, ...args));
const steps: fc.Arbitrary<Step> = fc.oneof(
  { weight: 6, arbitrary: waits },
  { weight: 6, arbitrary: changes.map((item) => ({ item })) },
  fc.array(changes, { maxLength: 4 }).map((commands) => ({ item: { watches: [], commands } })),
  fc.nat(30).map((ends) => ({ ends })),
);
const storage = fc.array(fc.constantFrom(...storageSteps), { maxLength: 3 });
const entry = fc.record({ steps: fc.array(steps, { maxLength: 5 }), before: storage });

test("waiting: eviction, flushes and restarts do not change who is served", {
  tags: "slow",
}, async () => {
  let served = 0;
  let left = 0;
  await fc.assert(
    fc.property(fc.array(entry, { minLength: 8, maxLength: 40 }), (entries) => {
      const steady = new Rig(1);
      const restless = new Restless();
      let last = 0;
      const itemOf = (step: Step): BatchItem => {
        if ("item" in step) return step.item;
        if ("ends" in step)
          return {
            code: endWaitCode,
            database: 0,
            args: [numbered(Math.max(1, last - step.ends))],
          };
        const [name, ...args] = step.waits;
        return command(step.db, name, ...args, numbered(++last));
      };
      const log: { items: BatchItem[]; calls: string[] }[] = [];
      for (const { steps: some, before } of entries) {
        for (const kind of before) restless.step(kind, true);
        const items = some.map(itemOf);
        const calls = steady.batch(1000, ...items);
        expect(restless.rig.batch(1000, ...items)).toEqual(calls);
        served += calls.filter((call) => call.startsWith("serve")).length;
        log.push({ items, calls });
      }
      const again = restless.restarted();
      for (const { items, calls } of log.slice(restless.landed.index))
        expect(again.batch(1000, ...items)).toEqual(calls);
      left += again.machine.waiting.queue.size;
      expect(again.machine.waiting.queue.size).toBe(steady.machine.waiting.queue.size);
    }),
    { numRuns: sized(80, 200), endOnFailure: true },
  );
  expect(served).toBeGreaterThan(30);
  expect(left).toBeGreaterThan(30);
});
