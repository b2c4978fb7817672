// Goal: a process near its limit gives memory back, but never spends most of its time on that.
import { runInNewContext } from "node:vm";
import { expect, onTestFinished, test, vi } from "vitest";
import { installCollector } from "../../base/garbage.ts";
import { residentBytesBesideEtcd } from "../../base/memory-budget.ts";
import {
  checkMemoryPeriodically,
  collectGarbage,
  collectorAbove,
  collectorWithin,
} from "./collector.ts";

const mebibyte = 1 << 20;

/** A process in which shrinking takes a second, and frees nothing. */
function processOf(mebibytes: number) {
  const state = { mebibytes, ms: 0, shrinks: 0 };
  const collector = collectorAbove(500 * mebibyte, 800 * mebibyte, {
    residentBytes: () => state.mebibytes * mebibyte,
    cpuMs: () => state.ms,
    collect(shrinks) {
      if (!shrinks) return;
      state.shrinks++;
      state.ms += 1000;
    },
  });
  return { state, collector };
}

/** A process with this much anonymous memory, and 50 MiB of the program's files. */
function containerOf(memory: number, mebibytes: number) {
  const state = { mebibytes };
  const collector = collectorWithin(memory * mebibyte, {
    residentBytes: () => (state.mebibytes + 50) * mebibyte,
    anonymousBytes: () => state.mebibytes * mebibyte,
    cpuMs: () => 0,
    collect() {},
  });
  return { state, collector };
}

test("collector: the heap is shrunk near the limit, and again only after it has grown", () => {
  const { state, collector } = processOf(700);
  expect([collector(0, false), collector(0, true), state.shrinks]).toEqual([false, true, 0]);
  for (let n = 0; n < 10; n++) collector(128 * mebibyte, false);
  expect(state.shrinks).toBe(1);
  state.mebibytes = 850;
  collector(0, false);
  expect(state.shrinks).toBe(2);
});

test("collector: shrinking takes about half of the time at most", () => {
  const { state, collector } = processOf(900);
  for (; state.ms < 100_000; state.ms += 10) collector(0, true);
  expect(state.shrinks).toBeGreaterThan(45);
  expect(state.shrinks).toBeLessThan(55);
});

test("collector: without a node's settings, it runs only near the limit of a container", () => {
  const collects = (mebibytes: number, memory: number) =>
    containerOf(memory, mebibytes).collector?.(mebibyte, true);
  expect([collects(500, 1024), collects(700, 1024)]).toEqual([false, true]);
  expect(collects(15_000, 16_384)).toBeUndefined();
});

test("collector: with little memory, it ignores the program's files, and takes small steps", () => {
  const { state, collector } = containerOf(192, 0);
  const shrinks = [140, 145, 149, 152].map((mebibytes) => {
    state.mebibytes = mebibytes;
    return collector?.(0, false);
  });
  expect(shrinks).toEqual([false, true, false, true]);
});

test("collector: periodic checks find growth that no request has announced", () => {
  const { state, collector } = processOf(700);
  vi.useFakeTimers({ toFake: ["setInterval", "clearInterval"] });
  installCollector(collector);
  const end = checkMemoryPeriodically();
  onTestFinished(() => {
    end();
    installCollector(null);
    vi.useRealTimers();
  });
  vi.advanceTimersByTime(1000);
  expect(state.shrinks).toBe(0);
  state.mebibytes = 850;
  vi.advanceTimersByTime(1000);
  expect(state.shrinks).toBe(1);
});

test("collector: a node leaves room for its etcd and its supervisor", () => {
  const sizes = [192, 768, 1024].map((memory) => residentBytesBesideEtcd(memory * mebibyte));
  expect(sizes.map((bytes) => bytes / mebibyte)).toEqual([180, 480, 672]);
});

test("collector: an application's contexts get no function gc", () => {
  collectGarbage();
  expect(runInNewContext("typeof gc")).toBe(typeof globalThis.gc);
});
