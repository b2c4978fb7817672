// Goal: no request costs far more than the budget charges for it.
// Method: the sweep of docs/fuzzing.md. The short run takes a sample, and ignores CPU time, so its
// result is the same on every machine. A further test shows that faults are noticed.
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
