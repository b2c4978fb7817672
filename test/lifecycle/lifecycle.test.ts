// Goal: procedures work after each other, on a cluster that is set up as the guides prescribe.
// Method: two short walks of `npm run test:lifecycle`, and tests of its planner and its record.
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { sized } from "../../src/platform/testing/sized.ts";
import { Choices } from "../differential/random.ts";
import { Process, root } from "../support/server.ts";
import { Appends } from "./appends.ts";
import { Blocks } from "./blocks.ts";
import { Deadline } from "./deadline.ts";
import { coveredBy, Planner, type Step } from "./plan.ts";

const steps = ["migrated:follower", "lose-etcd", "rotate-storage:interrupted"];
const short = ["--seed", "1", "--steps", steps.join(), "--keys", "1000"];
// A clone may lack the commit of the first release.
const long = ["--walks", "4", "--histories", "encrypted,migrated,converted,restored"];

async function requireNoFinding(flags: readonly string[]): Promise<void> {
  const main = ["sh", join(root, "scripts/run.sh"), join(import.meta.dirname, "main.ts")];
  const walk = new Process(["env", "-u", "STRONGROOM_STATE_DIR", ...main, ...flags]);
  onTestFinished(async () => {
    walk.signal("SIGTERM");
    await walk.ended;
  });
  const { status, output } = await walk.ended;
  expect(status, output).toBe(0);
  expect(output).toContain("final checks");
}

const timeout = sized(900_000, 3_600_000);

test("lifecycle: no procedure loses a write, exposes plaintext or prevents the next one", {
  tags: ["etcd", "openssl"],
  timeout,
}, async () => {
  await requireNoFinding(sized(short, long));
});

test("lifecycle: the procedures also work on a cluster that runs its own etcd", {
  tags: ["salvage", "openssl"],
  timeout,
}, async () => {
  const few = ["--seed", "1", "--steps", "own-etcd,rotate-peer:follower"];
  await requireNoFinding(sized(few, ["--histories", "own-etcd"]));
});

function coveredIn20Walks(planner: Planner): Set<string> {
  const covered = new Set<string>();
  for (let seed = 1; seed <= 20; seed++) {
    const choices = new Choices(seed);
    for (const walk: Step[] = []; walk.length <= 20;) {
      walk.push(planner.next(walk, covered, choices));
      for (const combination of coveredBy(walk)) covered.add(combination);
    }
  }
  expect(covered).toEqual(new Set(Object.values(planner.combinations).flat()));
  return covered;
}

test("lifecycle: the planner covers all 324 pairs and all histories within 20 walks", () => {
  const planner = new Planner([..."ABCDE"], [..."abcdefghijklmnopqr"]);
  expect(coveredIn20Walks(planner).size).toBe(18 * (18 + 5 + 4));
});

test("lifecycle: the planner combines only procedures that apply to the same history", () => {
  const appliesTo = (history: string, name: string) => "Aa Ac Bb Bc".includes(history + name);
  const covered = coveredIn20Walks(new Planner([..."ABC"], [..."abc"], ["leader"], appliesTo));
  expect(covered).not.toContain("a after b");
  expect(covered.size).toBe(4 + 7 + 3);
});

test("lifecycle: the record finds lost, doubled, refused and invented writes", () => {
  const appends = new Appends();
  appends.record("a", "acknowledged");
  appends.record("r", "refused");
  appends.record("u", "unknown");
  const read = (values: string) => appends.compare(appends.required, [...values]);
  expect(read("a")).toEqual([]);
  expect(read("")).toEqual(["a is lost"]);
  expect(read("aa")).toEqual(["a was applied twice"]);
  expect(read("arx")).toEqual(["r exists, but was refused", "x exists, but was never sent"]);
  expect(read("au")).toEqual([]);
  expect(read("a")).toEqual(["u is lost"]);
});

test("lifecycle: the ballast's record finds lost, misplaced, stale and refused values", () => {
  const blocks = new Blocks(2, 32);
  const [old, current, refused, unanswered] = Array.from({ length: 4 }, () => blocks.begin());
  for (const version of [old, current, refused]) blocks.end(0, version, version !== refused);
  const read = (found: unknown[]) => blocks.compare(0, current, found);
  const values: unknown[] = blocks.valuesOf(0, current);
  expect(values[99]).toHaveLength(32);
  expect(read(values)).toBeNull();
  expect(read(blocks.valuesOf(0, unanswered))).toBeNull();
  for (const at of [0, 99]) expect(read(values.with(at, null))).toContain(`:${at} is lost`);
  expect(read(values.with(7, values[8]))).toContain(":7 has a wrong value");
  expect(read(blocks.valuesOf(1, current))).toContain("has a wrong value");
  for (const version of [old, refused])
    expect(read(blocks.valuesOf(0, version))).toContain(`has version ${version} instead`);
});

test("lifecycle: progress extends a deadline according to the size, but not forever", () => {
  const secondsOf = (passMs: number, progressAt: (second: number) => number): number => {
    const deadline = new Deadline(passMs, 0);
    let second = 0;
    while (!deadline.hasPassed(String(progressAt(second)), second * 1000)) second++;
    return second;
  };
  expect(secondsOf(0, (second) => second)).toBe(90);
  expect(secondsOf(100_000, () => 0)).toBe(190);
  expect(secondsOf(100_000, (second) => Math.min(second, 500))).toBe(690);
  expect(secondsOf(100_000, (second) => second)).toBe(1090);
});
