// Goal: a balance by bytes evens out skewed data with few ranges, moves no slot twice, shows its
// plan before it moves anything, and can be interrupted and repeated.
// Method: plans for given and random sizes, and the command against a model of the groups.
// @module-tag slow
import * as fc from "fast-check";
import { expect, test } from "vitest";
import { difference, formatSlots, parseSlots, slotCount, union } from "../../base/slots.ts";
import { systemClock } from "../../platform/process/clock.ts";
import { sized } from "../../platform/testing/sized.ts";
import type { SlotMove } from "../../servers/admin/client.ts";
import type { Options } from "../admin/target.ts";
import type { CliContext } from "../context.ts";
import { balance } from "./balance.ts";
import type { PlannedMove } from "./plan.ts";
import { planByBytes } from "./plan-bytes.ts";

const mib = 2 ** 20;

/** Groups that carry out each migration immediately. */
class Model {
  readonly groups: { group: number; slots: string; leader: string; move?: SlotMove }[];
  readonly bytes: Float64Array;
  /** The output and the migrations, in order. */
  readonly events: string[] = [];

  constructor(slots: readonly string[], sizes: Readonly<Record<number, number>>, others = 0) {
    this.groups = slots.map((own, group) => ({ group, slots: own, leader: "a:1" }));
    this.bytes = Float64Array.from({ length: slotCount }, (_, slot) => sizes[slot] ?? others);
  }

  get loads(): number[] {
    return this.groups.map(({ slots }) =>
      parseSlots(slots).reduce((sum, is, slot) => sum + is * this.bytes[slot], 0),
    );
  }

  move({ source, target, slots }: PlannedMove): number {
    const from = this.groups[source];
    const to = this.groups[target];
    const table = parseSlots(slots);
    expect(difference(table, parseSlots(from.slots)).includes(1)).toBe(false);
    from.slots = formatSlots(difference(parseSlots(from.slots), table));
    to.slots = formatSlots(union(parseSlots(to.slots), table));
    const number = (from.move?.number ?? 0) + 1;
    from.move = { number, state: "ended", target, slots, problem: "" };
    this.events.push(`moved ${slots}`);
    return number;
  }

  plan(): PlannedMove[] {
    return planByBytes(this.groups, this.bytes, 0.02);
  }

  balanced(): number[] {
    for (const move of this.plan()) this.move(move);
    return this.loads;
  }

  /** Every group reports all slots, as if it still had the keys that it has given away. */
  run(options: Options, beforeLook = () => {}): Promise<void> {
    const say = (line: string) => this.events.push(line);
    const context = { clock: systemClock, out: say, err: say } as unknown as CliContext;
    const halves = [...this.bytes].map((size) => size / 2);
    const client = {
      getSlots: async () => {
        beforeLook();
        return structuredClone({ groups: this.groups });
      },
      moveSlots: async (move: PlannedMove) => ({ number: this.move(move) }),
      measureSlots: async ({ cursor }: { cursor: number }) => {
        return { bytes: halves, cursor: 1 - cursor, share: (cursor + 1) / 2 };
      },
    };
    return balance(context, options, async () => client as never);
  }
}

const grown = ["0-16383", "none", "none"];

test("balance: even data, or none at all, is divided into one range for each new group", () => {
  for (const size of [0, 1000]) {
    const moves = new Model(grown, {}, size).plan();
    expect(moves.map(({ slots }) => slots).sort()).toEqual(["10923-16383", "5462-10922"]);
  }
});

test("balance: large slots are spread, although the groups have equally many slots", () => {
  const tenants = { 10: mib, 20: mib, 30: mib, 40: mib, 50: mib };
  const model = new Model(["0-5460", "5461-10921", "10922-16383"], tenants);
  expect(model.balanced().sort()).toEqual([mib, 2 * mib, 2 * mib]);
});

test("balance: a dominant slot stays in place, and the other groups share the rest", async () => {
  const model = new Model(grown, { 5000: 100 * mib }, 2048);
  await model.run({ by: "bytes" });
  expect(model.groups[0].slots).toContain("5000");
  expect(model.loads.map((bytes) => Math.round(bytes / mib))).toEqual([100, 16, 16]);
  expect(model.events).toContainEqual(expect.stringMatching(/^slot 5000 alone holds 100.0 MiB/));
});

test("balance: a difference within the threshold moves nothing", () => {
  expect(new Model(["0-8291", "8292-16383"], {}, 1000).plan()).toEqual([]);
  expect(new Model(["0-8491", "8492-16383"], {}, 1000).plan()).toHaveLength(1);
});

test("balance: a plan never widens the gap, and leaves nothing for a second one", async () => {
  const sizes = fc.dictionary(fc.nat(slotCount - 1).map(String), fc.nat(100 * mib));
  const property = fc.property(sizes, fc.nat(5000), fc.nat(4), (large, others, added) => {
    const slots = ["0-999", "1000-16383", ...new Array<string>(added).fill("none")];
    const model = new Model(slots, large, others);
    const before = model.loads;
    const after = model.balanced();
    const largest = Math.max(others, ...Object.values(large));
    const average = after.reduce((sum, bytes) => sum + bytes) / after.length;
    expect(Math.max(...after)).toBeLessThanOrEqual(Math.max(...before) + slotCount);
    expect(Math.max(...after)).toBeLessThanOrEqual(1.05 * average + largest + slotCount);
    expect(model.plan()).toEqual([]);
  });
  await fc.assert(property, { numRuns: sized(10, 300), ...sized({ seed: 1 }, {}) });
});

test("balance: the plan comes first, and a dry run stops after it", async () => {
  const model = new Model(["0-8191", "8192-16383"], { 1: mib, 2: mib });
  await model.run({ by: "bytes", dryRun: true });
  const plan = model.events.filter((line) => !line.includes("measuring")).slice(0, -1);
  expect(plan.slice(0, 2)).toEqual([
    "group  slots now  bytes now  slots after  bytes after",
    expect.stringMatching(/^ +0 +8192 +2.0 MiB +\d+ +1.0 MiB$/),
  ]);
  expect(model.loads).toEqual([2 * mib, 0]);
  model.events.length = 0;
  await model.run({ by: "bytes" });
  const lines = model.events.filter((line) => !line.includes("measuring"));
  expect(lines.slice(0, plan.length)).toEqual(plan);
  expect(lines.slice(plan.length).join("\n")).toMatch(/ 0% +migration 1 of 1.*moved.*100%/s);
  expect(model.loads).toEqual([mib, mib]);
});

test("balance: a repeated command counts the migration that is still running", async () => {
  const model = new Model(grown, {});
  const running = { source: 0, target: 1, slots: "10923-16383" };
  const copying = { ...running, number: 1, state: "copying", problem: "" };
  model.groups[0].move = copying;
  await expect(model.run({ dryRun: true })).rejects.toMatchObject({ code: "SLOTS_MOVE_RUNNING" });
  let looks = 0;
  // It ends between two looks, so the command must not start it again.
  await model.run({ by: "slots" }, () => {
    if (++looks === 2) model.move(running);
  });
  const moved = model.events.filter((line) => line.startsWith("moved"));
  expect(moved).toEqual(["moved 10923-16383", "moved 5461-10922"]);
});

test("balance: nothing is planned while a group is missing from the list", async () => {
  const model = new Model(["0-8191", "none"], {});
  let looks = 0;
  await model.run({ by: "slots" }, () => {
    if (++looks === 3) model.groups[1].slots = "8192-16383";
  });
  expect(model.events.at(-1)).toMatch(/^nothing to do/);
});
