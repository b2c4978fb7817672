// Goal: ranges and the destinations of rules equal the aggregates of a simple model, whatever the
// order of the samples, and also after a crash, a failover or a restore.
// Method: seeded random writes with late samples, duplicates, deletions and retention. The cache is
// emptied often. Values are small multiples of a quarter, so their sums are exact in any order.
// @module-tag virtual-time
import { expect, onTestFinished, test } from "vitest";
import { closeAll, inStep, leaderOf, TestCluster } from "../cluster/testing/nodes.ts";
import { chooser } from "../platform/testing/chooser.ts";
import { MemoryDisk } from "../platform/testing/memory-disk.ts";
import { runSeed, sized } from "../platform/testing/sized.ts";
import { SearchClient } from "../replica/search/testing/client.ts";
import { aggregators } from "../state/commands/timeseries/bucket.ts";
import { openTestNode } from "./testing/harness.ts";

type Pair = [time: number, value: number];

const sum = (values: number[]): number => values.reduce((all, one) => all + one, 0);
const numbersOf = (samples: Pair[]): Pair[] => samples.filter(([, value]) => !Number.isNaN(value));

function variance(values: number[], less: number): number {
  const mean = sum(values) / values.length;
  return values.length === 1 ? 0 : sum(values.map((v) => (v - mean) ** 2)) / (values.length - less);
}

/** The mean height of the line through the points, over the part of [start, end] that it covers. */
function weighted(points: Pair[], start: number, end: number): number {
  const from = Math.max(start, points[0][0]);
  const to = Math.min(end, points[points.length - 1][0]);
  if (from >= to) return (points.find(([time]) => time === from) as Pair)[1];
  const areas = points.slice(1).map(([right, high], n) => {
    const [left, low] = points[n];
    const a = Math.max(left, from);
    const b = Math.min(right, to);
    return Math.max(0, b - a) * (low + (((a + b) / 2 - left) * (high - low)) / (right - left));
  });
  return sum(areas) / (to - from);
}

/** @returns null if the aggregator ignores all samples. */
function aggregate(name: string, samples: Pair[]): number | null {
  const values = numbersOf(samples).map(([, value]) => value);
  if (name === "countall") return samples.length;
  if (name === "countnan") return samples.length - values.length || null;
  if (values.length === 0) return null;
  const min = Math.min(...values);
  const max = Math.max(...values);
  const spread = variance(values, Number(name.endsWith(".s")));
  if (name.includes(".")) return name.startsWith("std") ? Math.sqrt(spread) : spread;
  const count = values.length;
  const first = values[0];
  const last = values.at(-1);
  const simple = { min, max, range: max - min, sum: sum(values), count, first, last };
  return { ...simple, avg: sum(values) / count, twa: 0 }[name] as number;
}

interface Buckets {
  name: string;
  duration: number;
  alignment: number;
}

/** @param line - The points through which `twa` draws its line, for a bucket with this end. */
function bucketsOf(samples: Pair[], grid: Buckets, line: (start: number, end: number) => number) {
  const { name, duration, alignment } = grid;
  const startOf = ([time]: Pair) =>
    alignment + duration * Math.floor((time - alignment) / duration);
  return [...Map.groupBy(samples, startOf)].flatMap(([start, own]): Pair[] => {
    const value = aggregate(name, own);
    if (value === null) return [];
    return [[Math.max(0, start), name === "twa" ? line(start, start + duration) : value]];
  });
}

class Model {
  /** All samples that were not deleted, including those beyond the retention. */
  private readonly samples = new Map<number, number>();
  private readonly below: (bound: number) => number;
  private readonly retention: number;
  private readonly rules: Buckets[];
  client: SearchClient;

  constructor(client: SearchClient, seed: number, retention: number) {
    const chance = chooser(seed);
    const below = (bound: number): number => Math.floor(chance() * bound);
    this.below = below;
    this.client = client;
    this.retention = retention;
    // A bucket beyond the retention is final, but with `twa` it would depend on its successor.
    const names = aggregators.filter((name) => retention === 0 || name !== "twa");
    this.rules = names.map((name) => ({ name, duration: 5 + below(400), alignment: below(900) }));
  }

  private get all(): Pair[] {
    return [...this.samples].sort(([one], [other]) => one - other);
  }

  private get newest(): number {
    return Math.max(0, ...this.samples.keys());
  }

  private get cutoff(): number {
    return this.retention === 0 ? 0 : Math.max(0, this.newest - this.retention);
  }

  create(): Promise<void> {
    const rules = this.rules.flatMap(({ name, duration, alignment }) => [
      `TS.CREATE ${name}`,
      `TS.CREATERULE t ${name} AGGREGATION ${name} ${duration} ${alignment}`,
    ]);
    return this.client.setUp(`TS.CREATE t RETENTION ${this.retention}`, ...rules);
  }

  private add(time: number): [string, unknown] {
    const { samples, below } = this;
    const value = below(12) === 0 ? Number.NaN : (below(400) - 150) / 4;
    const policy = ["block", "first", "last", "min", "max", "sum"][below(6)];
    const line = `TS.ADD t ${time} ${value} ON_DUPLICATE ${policy}`;
    if (time < this.cutoff) return [line, expect.stringContaining("older than retention")];
    const old = samples.get(time);
    const [kept, other] = policy === "first" ? [old as number, value] : [value, old as number];
    const merged = { min: Math.min(kept, other), max: Math.max(kept, other), sum: kept + other };
    const picked = policy === "first" || policy === "last";
    const result = picked ? (Number.isNaN(kept) ? other : kept) : merged[policy as "sum"];
    if (old !== undefined && !picked && (result === undefined || Number.isNaN(result)))
      return [line, expect.stringContaining("Error at upsert")];
    samples.set(time, old === undefined ? value : result);
    return [line, time];
  }

  private delete(): [string, unknown] {
    const { samples, below, newest, cutoff, retention } = this;
    const from = Math.max(0, newest - below(retention || (below(2) ? 60 : newest + 1)));
    // Without its newest sample, a series may show old ones again, if it still stores them.
    const to = Math.min(from + below(below(8) ? 40 : 900), retention ? newest - 1 : Infinity);
    const line = `TS.DEL t ${from} ${Math.max(0, to)}`;
    const startOf = ({ duration, alignment }: Buckets) =>
      Math.max(0, alignment + duration * Math.floor((from - alignment) / duration));
    if (to < 0) return this.add(newest + 1);
    if (this.rules.some((rule) => startOf(rule) < cutoff))
      return [line, expect.stringContaining("beyond the series retention")];
    const deleted = [...samples.keys()].filter((time) => time >= from && time <= to);
    for (const time of deleted) samples.delete(time);
    return [line, deleted.length];
  }

  async write(count: number): Promise<void> {
    const { below } = this;
    const steps = Array.from({ length: count }, () => {
      const { newest } = this;
      const choice = below(40);
      if (choice === 0) return this.delete();
      if (choice < 5) return this.add(newest);
      if (choice < 14) return this.add(Math.max(0, newest - below(below(2) ? 40 : 2000)));
      return this.add(newest + 1 + below(below(30) ? 12 : 300));
    });
    const replies = await Promise.all(steps.map(([line]) => this.client.send(line)));
    expect(replies).toEqual(steps.map(([, reply]) => reply));
  }

  private async expectRange(line: string, expected: Pair[]): Promise<void> {
    const found = (await this.client.send(line)) as [number, string][];
    expect(found, line).toBeInstanceOf(Array);
    const close = (value: number) => (Number.isNaN(value) ? value : expect.closeTo(value, 5));
    expect(
      found.map(([time, text]) => [time, Number(text)]),
      line,
    ).toEqual(expected.map(([time, value]) => [time, close(value)]));
  }

  async check(): Promise<void> {
    const { all, cutoff, newest } = this;
    const visible = all.filter(([time]) => time >= cutoff);
    await this.expectRange("TS.RANGE t - +", visible);
    expect(((await this.client.send("TS.INFO t")) as unknown[])[1]).toBe(visible.length);
    for (const rule of this.rules) {
      const buckets = bucketsOf(all, rule, (start, end) => {
        // A rule closes a bucket with the next sample, and cannot wait for a number.
        const next = all.filter(([time]) => time >= end).slice(0, 1);
        return weighted(numbersOf([...all.filter(([time]) => time < end), ...next]), start, end);
      });
      const [[openAt] = [0]] = bucketsOf([[newest, 1]], { ...rule, name: "sum" }, () => 0);
      const closed = buckets.filter(([time]) => time < openAt);
      await this.expectRange(`TS.RANGE ${rule.name} - +`, closed);
      await this.expectRange(`TS.RANGE ${rule.name} - + LATEST`, buckets);
      await this.checkQuery(visible, rule);
    }
  }

  private async checkQuery(visible: Pair[], { name }: Buckets): Promise<void> {
    const { below, newest, cutoff } = this;
    const grid = { name, duration: 1 + below(200), alignment: below(500) };
    const from = cutoff + below(newest - cutoff + 1);
    const to = from + below(2000);
    const selected = visible.filter(([time]) => time >= from && time <= to);
    const line = (start: number, end: number) =>
      weighted(numbersOf(visible), Math.max(from, start), Math.min(to, end));
    const count = 1 + below(12);
    const words = `t ${from} ${to} ALIGN ${grid.alignment} AGGREGATION ${name} ${grid.duration}`;
    await this.expectRange(`TS.RANGE ${words}`, bucketsOf(selected, grid, line));
    const mirrored = { ...grid, name: { first: "last", last: "first" }[name] ?? name };
    const reversed = bucketsOf(selected, mirrored, line).reverse();
    await this.expectRange(`TS.REVRANGE ${words} COUNT ${count}`, reversed.slice(0, count));
    const withEmpty = (await this.client.send(`TS.REVRANGE ${words} EMPTY`)) as unknown[];
    const limited = await this.client.send(`TS.REVRANGE ${words} EMPTY COUNT ${count}`);
    expect(limited, words).toEqual(withEmpty.slice(0, count));
  }
}

const seeds = Array.from({ length: sized(1, 12) }, (_, n) => runSeed() + n);
const cases = seeds.flatMap((seed) => [0, 700].map((retention) => ({ seed, retention })));

test.each(cases)(
  "time series: the model holds across crashes, %j",
  { tags: "slow" },
  async (one) => {
    let disk = new MemoryDisk();
    const model = new Model(new SearchClient(await openTestNode(disk)), one.seed, one.retention);
    const { client } = model;
    onTestFinished(() => client.node.node.close());
    await model.create();
    for (let round = 0; round < 12; round++) {
      await model.write(120);
      if (round % 2 === 0) await client.node.node.engine.evictAll();
      if (round % 4 === 1) {
        disk = disk.fork({ kind: "dropped" });
        await client.node.node.close();
        client.node = await openTestNode(disk);
      }
      await model.check();
    }
    expect(client.node.alarms).toEqual([]);
  },
);

test("time series: the model holds across a failover", { tags: "slow" }, async () => {
  const cluster = new TestCluster();
  const nodes = [await cluster.open("a"), await cluster.open("b")];
  onTestFinished(() => closeAll(nodes));
  const first = await leaderOf(nodes);
  const model = new Model(new SearchClient(first), runSeed(), 0);
  await model.create();
  await model.write(500);
  await inStep(nodes);
  await first.node.close();
  model.client.node = await leaderOf(nodes.filter((one) => one !== first));
  await model.check();
  await model.write(200);
  await model.check();
});
