// Goal: no request costs far more than the budget charges for it.
// Method: the sweep of docs/development/random-testing.md#fuzzing. The short run takes a sample,
// and ignores CPU time, so its result is the same on every machine. A further test shows that
// faults are noticed.
import { expect, onTestFinished, test, vi } from "vitest";
import { sized } from "../../../src/platform/testing/sized.ts";
import { sadd } from "../../../src/state/commands/sets/sadd.ts";
import { subjects, sweep } from "./sweep.ts";
import { judge } from "./trial.ts";

const sample = [
  "xreadgroup",
  "hsetex",
  "zadd",
  "rpush",
  "blmove",
  "sinterstore",
  "json.merge",
  "bf.madd",
  "ts.madd",
  "lua",
];

test.each(sized(sample, []))(
  "costs: %s pays for its work in a sample of trials",
  async (subject) => {
    const all = await Array.fromAsync(subjects.get(subject)?.() ?? []);
    const trials = all.filter((_, n) => n % Math.ceil(all.length / 25) === 0);
    expect(trials.flatMap((trial) => judge(trial, false) ?? [])).toEqual([]);
  },
);

test.each(sized([], [...subjects.keys()]))("costs: %s pays for its work", async (subject) => {
  const results = await Array.fromAsync(sweep(subject));
  expect(results.filter((finding) => finding !== null)).toEqual([]);
});

// A sample would miss the few trials that compile the most.
test.each([
  ["json.get", /bytes> \(1000 times\), on a flat/],
  ["catalog", /filter !/],
])("costs: what %s compiles fits into a small node", async (subject, pattern) => {
  const all = await Array.fromAsync(subjects.get(subject)?.() ?? []);
  const trials = all.filter(({ name }) => pattern.test(name)).slice(0, 2);
  expect(trials.map((trial) => judge(trial, false)?.detail)).toEqual([undefined, undefined]);
});

test("costs: memory that is paid for, but does not fit into a small node, is found", async () => {
  const faulty = vi.spyOn(sadd, "run").mockImplementation(({ db }, args, reply) => {
    const kept: number[][] = [];
    for (let n = 0; n < args.count; n++) {
      db.budget.pay(50_000);
      if (args.count > 100) kept.push(Array(60_000).fill(n));
    }
    reply.integer(kept.length);
  });
  onTestFinished(() => faulty.mockRestore());
  let found = null;
  for await (found of sweep("sadd", false)) if (found !== null) break;
  expect(found?.kind).toBe("too much memory");
});

type Fault = [kind: string, work: (key: Buffer, charge: (units: number) => void) => unknown];

const faults: Fault[] = [
  ["above budget", (key, charge) => charge(key.length)],
  ["unpaid allocation", (key) => key.length < 20_000 && Buffer.from(key)],
  ["unpaid time", (key) => key.length > 20_000 && key.includes("12", 0.9 * key.length)],
];

test.each(sized(faults.slice(0, 2), faults))(
  "costs: work for each argument on a long key is found: %s",
  async (kind, work) => {
    const faulty = vi.spyOn(sadd, "run").mockImplementation(({ db }, args, reply) => {
      const key = args.bytes(0);
      for (let n = 0; n < args.count; n++) work(key, (units) => db.budget.charge(units));
      reply.ok();
    });
    onTestFinished(() => faulty.mockRestore());
    let found = null;
    for await (found of sweep("sadd", kind === "unpaid time")) if (found !== null) break;
    expect(found?.kind).toBe(kind);
    expect(found?.detail).toMatch(/sadd <\d+ bytes>/);
  },
);
