// Goal: a cluster keeps its promises under faults, commands and attacks, and heals afterwards.
// Method: runs of the simulation with fixed seeds (docs/development/random-testing.md#simulation),
// in processes of their own.
import { execFile } from "node:child_process";
import { join } from "node:path";
import { expect, test } from "vitest";
import { sized } from "../../src/platform/testing/sized.ts";
import {
  leadershipSafeguards,
  procedureSafeguards,
  safeguards,
  sceneSafeguards,
} from "./safeguards.ts";

/** @returns the output. */
function simulate(...flags: (string | number)[]): Promise<string> {
  const all = [join(import.meta.dirname, "../../scripts/simulate.sh"), ...flags.map(String)];
  return new Promise((resolve) =>
    execFile("sh", all, (_, output, errors) => resolve(output + errors)),
  );
}

const fingerprintIn = (output: string) => /^fingerprint.*: (\w{8})$/m.exec(output)?.[1];

test("simulation: seeds find nothing, and a seed alone repeats its run exactly", async () => {
  const count = sized(3, 1000);
  const all = await simulate("--seed", 1, "--count", count);
  expect(all).toContain(`${count} runs, 0 findings`);
  const last = await simulate("--seed", count, "--trace");
  expect(fingerprintIn(last)).toBe(fingerprintIn(all) ?? "a fingerprint");
});

test("simulation: at the newest feature level, filters and series keep their items", {
  tags: "slow",
}, async () => {
  const output = await simulate("--seed", 27, "--count", 1, "--counts");
  expect(output).toMatch(/\d\d +filter additions/);
  expect(output).toMatch(/\d\d +samples/);
  expect(output).toContain("1 runs, 0 findings");
});

test("simulation: migrations to encryption find nothing", { tags: "slow" }, async () => {
  const count = sized(1, 200);
  const output = await simulate("--seed", 1, "--count", count, "--migration");
  expect(output).toContain(`${count} runs, 0 findings`);
});

test("simulation: flipped bits find nothing", { tags: "slow" }, async () => {
  const count = sized(1, 200);
  const output = await simulate("--seed", 10, "--count", count, "--decay");
  expect(output).toContain(`${count} runs, 0 findings`);
});

test("simulation: interrupted procedures keep their promises", { tags: "slow" }, async () => {
  const count = sized(1, 200);
  const names = sized(["upgrade", "lockout", "repair"], []);
  const output = await simulate("--seed", 1, "--count", count, "--procedures", ...names);
  expect(output).toContain(`${count} runs, 0 findings`);
});

test("simulation: lasting faults keep their promises", { tags: "slow" }, async () => {
  const count = sized(2, 110);
  const output = await simulate("--seed", 0, "--count", count, "--leadership");
  expect(output).toContain(`${count} runs, 0 findings`);
});

/** The flags that select the runs which need a safeguard. */
function flagsFor(name: string): string[] {
  if (name in sceneSafeguards) return ["--scene", sceneSafeguards[name].scene];
  if (name in leadershipSafeguards) return ["--leadership", leadershipSafeguards[name].scene];
  return name in procedureSafeguards ? ["--procedures", procedureSafeguards[name].procedure] : [];
}

const removed = sized(["alarm-member"], Object.keys(safeguards));

test.each(removed)(
  "simulation: it finds a fault without the safeguard %s",
  { tags: "slow" },
  async (name) => {
    const only = flagsFor(name);
    // The short run begins at a seed that is known to need its safeguard.
    const seed = sized(6, 1);
    const output = await simulate("--seed", seed, "--count", 2000, "--without", name, ...only);
    expect(output).toMatch(/^FINDING in seed/m);
  },
);
