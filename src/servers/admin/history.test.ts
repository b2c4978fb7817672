// Goal: the samples are rates and percentiles of their own period, in order and bounded.
import { expect, test } from "vitest";
import type { CommandMetrics } from "../../replica/metrics.ts";
import { History, withLoadOf } from "./history.ts";
import { NodeDouble } from "./testing/double.ts";

const node = new NodeDouble();
const at = (uptimeMs: number, more: object = {}) => ({ ...node.metrics(), uptimeMs, ...more });

test("history: a sample describes only the time since the last one", () => {
  const history = new History();
  node.writes.add(2000, 1000);
  history.add(1000, at(0, { hits: 500 }), null);
  node.writes.add(0.7, 98);
  node.writes.add(40, 2);
  history.add(3000, at(2000, { hits: 700 }), null);
  history.add(5000, at(4000, { hits: 0 }), null);
  const [busy, idle] = history.samples;
  expect(busy).toMatchObject({ writes: 50, hits: 100, writeSlowMs: expect.closeTo(37.5) });
  expect(busy.writeMedianMs).toBeCloseTo(0.75, 1);
  expect(idle).toMatchObject({ writes: 0, hits: 0, writeSlowMs: undefined });
});

test("history: it has one hour, and stays in order", () => {
  const history = new History();
  for (let ms = 0; ms < 4_000_000; ms += 2000) history.add(ms + 1, at(ms), null);
  expect(history.samples).toHaveLength(1800);
  history.add(3_000_000, at(4_000_000), null);
  expect(history.samples.slice(-2).map(({ timeMs }) => timeMs)).toEqual([2_998_001, 3_000_000]);
});

test("history: another node's load is added for the same moments, despite its clock", () => {
  const history = new History();
  for (const ms of [0, 2000, 4000, 6000, 8000]) history.add(ms, at(ms, { hits: ms }), null);
  const [first] = history.samples;
  const other = { ...first, timeMs: 63_000, writes: 7, writeMedianMs: 3, storeBytes: 1e9 };
  const samples = withLoadOf(history.samples, [other], 60_000);
  expect(samples.map(({ writes }) => writes)).toEqual([0, 7, 7, 0]);
  expect(samples[1]).toMatchObject({ hits: 2000, writeMedianMs: 3, storeBytes: first.storeBytes });
});

test("history: after CONFIG RESETSTAT, no sample includes the earlier load", () => {
  const history = new History();
  const after = (resets: number) => ({ resets, commands: [] }) as unknown as CommandMetrics;
  history.add(1000, at(0), after(0));
  history.add(2000, at(1000, { hits: 5000 }), after(0));
  history.add(3000, at(2000, { hits: 9000 }), after(1));
  history.add(4000, at(3000, { hits: 9010 }), after(1));
  expect(history.samples.map(({ hits }) => hits)).toEqual([10]);
});
