// Goal: once all nodes have read a configuration, its password and parameters are in effect, and
// no other login works, even if it has returned to earlier values in the middle of a deployment.
// Method: random stories on three nodes, in which each setting has only a few possible values.
// @module-tag virtual-time
// @module-tag slow
import { expect, onTestFinished, test } from "vitest";
import { closeAll, inStep, leaderOf, TestCluster } from "../../cluster/testing/nodes.ts";
import type { TestNode } from "../../node/testing/harness.ts";
import { chooser } from "../../platform/testing/chooser.ts";
import { runSeed, sized } from "../../platform/testing/sized.ts";
import { accepted, type Configuration, parameterOf, startWith } from "../testing/starts.ts";

const choices = {
  password: ["a", "b", "c"],
  maxmemory: ["", "1", "2"],
  state: ["on", "on", "off", "absent"],
  credential: [">x", ">y", ">x >y", "nopass"],
  keys: ["~a", "~b"],
  other: ["~a", "~b"],
};
type Values = Record<keyof typeof choices, string>;

function configurationOf(values: Values): Configuration {
  const { password, maxmemory, state, credential, keys, other } = values;
  const app = state === "absent" ? [] : [`app ${state} ${credential} ${keys}`];
  const parameters = maxmemory === "" ? {} : { maxmemory };
  return { password, parameters, users: [...app, `other on ${other}`] };
}

const seeds = Array.from({ length: sized(10, 1000) }, (_, n) => runSeed() + n);

test.for(seeds)("group options: story %d with returns ends every old login", async (seed) => {
  const random = chooser(seed);
  const pick = <T>(all: readonly T[]): T => all[Math.floor(random() * all.length)];
  const cluster = new TestCluster();
  const nodes: TestNode[] = [];
  onTestFinished(() => closeAll(nodes));
  for (const name of ["one", "two", "three"]) nodes.push(await cluster.open(name));
  await leaderOf(nodes);
  const names = Object.keys(choices) as (keyof Values)[];
  const values = Object.fromEntries(names.map((name) => [name, choices[name][0]])) as Values;
  const steps: string[] = [];
  for (const count of [3, 1, 3, pick([1, 2]), pick([1, 2]), 3, pick([1, 2]), 3]) {
    for (const name of names) if (random() < 0.4) values[name] = pick(choices[name]);
    const first = pick([0, 1, 2]);
    steps.push(`${count} from ${first}: ${Object.values(values).join("|")}`);
    for (let step = 0; step < count; step++) {
      await startWith(nodes[(first + step) % 3], configurationOf(values));
      await inStep(nodes);
    }
    if (count < 3) continue;
    const { password, maxmemory, state, credential } = values;
    const isGranted = (word: string): boolean =>
      state === "on" && (credential === "nopass" || credential.includes(word));
    const others = [..."xyz"].filter((word) => !isGranted(word)).map((word) => `app ${word}`);
    const found = [accepted(nodes[0], ..."abc", ...others), parameterOf(nodes[0], "maxmemory")];
    expect(found, steps.join("\n")).toEqual([password, maxmemory || "0"]);
  }
});
