/**
 * Test suite for every log engine. An engine's test file provides a harness and calls `logSuite`.
 * @module
 */
import * as fc from "fast-check";
import { beforeEach, describe, expect, test } from "vitest";
import type { LogIndex } from "../../base/brand.ts";
import { sized } from "../../platform/testing/sized.ts";
import type { ReplicatedLog } from "./log.ts";

interface LogHarness {
  /** Opens the log of the current test, again if it was closed or killed before. */
  open(): Promise<ReplicatedLog>;
  /** Simulates a killed process: abandons an open log. Data that is not durable may be lost. */
  kill(log: ReplicatedLog): Promise<void>;
  /** Provides a new, empty directory. */
  reset(): Promise<void>;
}

interface LogCapabilities {
  /** Maximum number of the suite's entries that may remain after truncating all of them. */
  readonly keptAfterTruncateMax: number;
  /** Size of the largest entry that must be accepted. */
  readonly entryBytes: number;
  /** True if truncation always keeps the newest entry. */
  readonly keepsNewest?: boolean;
}

export interface Outcome {
  readonly error: Error | null;
  readonly index: number;
}

/** Appends an entry and resolves with the arguments of `done`. */
export function appendOne(log: ReplicatedLog, entry: Uint8Array): Promise<Outcome> {
  return new Promise((resolve) => {
    log.append(entry, (error, index) => resolve({ error, index }));
  });
}

/** Copies the entries from..to. Default: all of them. */
async function followed(
  log: ReplicatedLog,
  from: number = log.first,
  to?: number,
): Promise<Buffer[]> {
  const found: Buffer[] = [];
  for await (const { index, entry } of log.follow(from as LogIndex, to as LogIndex | undefined)) {
    expect(index).toBe(from + found.length);
    found.push(Buffer.from(entry));
  }
  return found;
}

/** Creates an entry that contains its number. */
export function numbered(number: number, bytes = 64): Buffer {
  const entry = Buffer.alloc(bytes, number & 0xff);
  entry.writeUInt32BE(number, 0);
  return entry;
}

export function logSuite(name: string, harness: LogHarness, has: LogCapabilities): void {
  describe(`${name}: a replicated log`, () => {
    beforeEach(() => harness.reset());

    test("a new log is empty and stays so", async () => {
      for (let round = 0; round < 3; round++) {
        const log = await harness.open();
        expect([log.first, log.last, log.mayRead]).toEqual([1, 0, true]);
        expect(await followed(log)).toEqual([]);
        await log.close();
      }
    });

    test("indexes are contiguous in call order, each callback runs once and in order", async () => {
      const log = await harness.open();
      await log.start();
      const seen: number[] = [];
      let returned = false;
      await new Promise<void>((resolve) => {
        for (let n = 1; n <= 200; n++)
          log.append(numbered(n), (error, index) => {
            expect([error, returned]).toEqual([null, true]);
            seen.push(index);
            if (n === 200) resolve();
          });
        returned = true;
      });
      expect(seen).toEqual(Array.from({ length: 200 }, (_, n) => n + 1));
      expect([log.first, log.last, log.mayRead]).toEqual([1, 200, true]);
      expect(await followed(log)).toEqual(seen.map((n) => numbered(n)));
      await log.close();
    });

    test("the caller may reuse an entry's memory at once", async () => {
      const log = await harness.open();
      const memory = Buffer.alloc(10);
      const done: Promise<Outcome>[] = [];
      for (let n = 1; n <= 5; n++) done.push(appendOne(log, memory.fill(n)));
      await Promise.all(done);
      expect((await followed(log)).map((entry) => entry[9])).toEqual([1, 2, 3, 4, 5]);
      await log.close();
    });

    test("entries in allocated memory are kept like others, whatever the order", async () => {
      const log = await harness.open();

      const done: Promise<Outcome>[] = [];
      const buffers = Array.from({ length: 20 }, (_, n) =>
        (log.allocate?.bind(log) ?? Buffer.alloc)(100 + n * 5000),
      );
      buffers.forEach((buffer, n) => {
        buffer.fill(n + 1);
      });
      for (const n of [3, 0, 1, 19, 2, 7]) {
        done.push(appendOne(log, buffers[n]!.subarray(0, 90 + n)));
        done.push(appendOne(log, numbered(n)));
      }
      await Promise.all(done);
      const expected = [3, 0, 1, 19, 2, 7].flatMap((n) => [
        Buffer.alloc(90 + n, n + 1),
        numbered(n),
      ]);
      expect(await followed(log)).toEqual(expected);
      await log.close();
      const again = await harness.open();
      expect(await followed(again)).toEqual(expected);
      await again.close();
    });

    test("small and large entries, ranges, and an empty range", async () => {
      const log = await harness.open();
      const sizes = [1, 2, 4000, 4096, has.entryBytes, 7, 70_000];
      for (const size of sizes)
        expect((await appendOne(log, Buffer.alloc(size, 5))).error).toBe(null);
      expect((await followed(log)).map((entry) => entry.length)).toEqual(sizes);
      expect((await followed(log, 3, 5)).map((entry) => entry.length)).toEqual(sizes.slice(2, 5));
      expect((await followed(log, 7)).length).toBe(1);
      expect(await followed(log, 8)).toEqual([]);
      expect(await followed(log, 5, 4)).toEqual([]);
      await log.close();
    });

    test("a refused entry also refuses all later ones, until its callback has run", async () => {
      const log = await harness.open();
      const outcomes = await Promise.all([
        appendOne(log, numbered(1)),
        appendOne(log, Buffer.alloc(0)),
        appendOne(log, numbered(2)),
      ]);
      expect(outcomes.map(({ index }) => index)).toEqual([1, 0, 0]);
      for (const { error } of outcomes.slice(1))
        expect(error).toMatchObject({ code: "LOG_ENTRY_SIZE" });
      expect((await appendOne(log, numbered(2))).index).toBe(2);
      await log.close();
    });

    test("acknowledged entries survive shutdowns and kills, new ones are accepted", async () => {
      let expected = 0;
      for (let incarnation = 0; incarnation < 6; incarnation++) {
        const log = await harness.open();
        expect([log.first, log.last]).toEqual([1, expected]);
        expect(await followed(log)).toEqual(
          Array.from({ length: expected }, (_, n) => numbered(n + 1)),
        );
        await log.start();
        for (let n = 0; n < incarnation; n++)
          expect(await appendOne(log, numbered(expected + 1))).toEqual({
            error: null,
            index: ++expected,
          });
        if (incarnation % 2 === 0) await log.close();
        else await harness.kill(log);
      }
    });

    test("truncation keeps the required entries; first and last survive restarts", async () => {
      let log = await harness.open();
      const outcomes: Promise<Outcome>[] = [];
      for (let n = 1; n <= 300; n++) outcomes.push(appendOne(log, numbered(n, 1000)));
      await Promise.all(outcomes);
      for (const before of [1, 150, 150, 301, 301]) {
        await log.truncate(before as LogIndex);
        expect(log.first).toBeLessThanOrEqual(before);
        expect(log.last).toBe(300);
        if (log.first > 1)
          await expect(followed(log, log.first - 1)).rejects.toThrow("LOG_TRUNCATED");
        expect((await followed(log)).length).toBe(300 - log.first + 1);
      }
      expect(300 - log.first + 1).toBeLessThanOrEqual(has.keptAfterTruncateMax);
      await log.close();
      for (let incarnation = 0; incarnation < 3; incarnation++) {
        log = await harness.open();
        expect(log.last).toBe(300 + incarnation);
        await log.start();
        await log.truncate((log.last + 1) as LogIndex);
        const kept = has.keepsNewest === true ? 1 : 0;
        expect(log.first).toBe(301 + incarnation - kept);
        expect((await followed(log)).length).toBe(kept);
        expect((await appendOne(log, numbered(1))).index).toBe(301 + incarnation);
        await harness.kill(log);
      }
    });

    test("a paused reader keeps its entries during a truncation", async () => {
      const log = await harness.open();
      const outcomes: Promise<Outcome>[] = [];
      for (let n = 1; n <= 300; n++) outcomes.push(appendOne(log, numbered(n, 1000)));
      await Promise.all(outcomes);
      const reader = log.follow(1 as LogIndex);
      expect((await reader.next()).value.index).toBe(1);
      await log.truncate(301 as LogIndex);
      for (let n = 301; n <= 600; n++) await appendOne(log, numbered(n, 1000));
      const step = await reader.next();
      expect(step.value.entry).toEqual(numbered(2, 1000));
      await reader.return(undefined);
      await log.close();
    });

    test("the leader receives every entry once, also those appended meanwhile", async () => {
      const log = await harness.open();
      for (let n = 1; n <= 5; n++) await appendOne(log, numbered(n));
      const seen: number[] = [];
      for await (const { index, entry } of log.follow(2 as LogIndex)) {
        expect(entry.readUInt32BE(0)).toBe(index);
        seen.push(index);
        if (index < 9) await appendOne(log, numbered(log.last + 1));
      }
      expect(seen).toEqual(Array.from({ length: log.last - 1 }, (_, n) => n + 2));
      expect(log.last).toBe(12);
      await log.close();
    });

    test("the leader may read, and a barrier confirms it", async () => {
      const log = await harness.open();
      await log.start();
      await log.barrier();
      expect(log.mayRead).toBe(true);
      const done = appendOne(log, numbered(1));
      await log.barrier();
      expect(await done).toEqual({ error: null, index: 1 });
      expect(log.mayRead).toBe(true);
      await log.close();
    });

    test("close waits for earlier appends and refuses later ones", async () => {
      const log = await harness.open();
      const before = Promise.all([1, 2, 3].map((n) => appendOne(log, numbered(n))));
      const closed = log.close();
      const late = await appendOne(log, numbered(4));
      await Promise.all([closed, log.close()]);
      expect((await before).map(({ index }) => index)).toEqual([1, 2, 3]);
      expect(late.error).toMatchObject({ code: "LOG_CLOSED" });
      const again = await harness.open();
      expect(again.last).toBe(3);
      await again.close();
    });

    test("random appends, truncations, shutdowns and kills agree with a list", async () => {
      const step = fc.oneof(
        { weight: 6, arbitrary: fc.array(fc.integer({ min: 4, max: 9000 }), { maxLength: 12 }) },
        { weight: 2, arbitrary: fc.constantFrom("stop", "kill", "truncate", "read") },
      );
      await fc.assert(
        fc.property(fc.array(step, { maxLength: 25 }), async (steps) => {
          await harness.reset();
          const oracle: Buffer[] = [];
          let log = await harness.open();
          for (const one of steps) {
            if (typeof one !== "string") {
              const entries = one.map((bytes, n) => numbered(oracle.length + n + 1, bytes));
              const outcomes = await Promise.all(entries.map((entry) => appendOne(log, entry)));
              oracle.push(...entries);
              const indexes = outcomes.map(({ index }) => index);
              expect(indexes).toEqual(entries.map((entry) => entry.readUInt32BE(0)));
            } else if (one === "truncate") await log.truncate((oracle.length - 3) as LogIndex);
            else if (one !== "read") {
              await (one === "stop" ? log.close() : harness.kill(log));
              log = await harness.open();
            }
            expect(log.last).toBe(oracle.length);
            expect(await followed(log)).toEqual(oracle.slice(log.first - 1));
          }
          await log.close();
        }),
        { numRuns: sized(10, 25) },
      );
    });
  });
}
