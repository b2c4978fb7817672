/**
 * The options of `npm run test:faults`, and the machines that follow from them.
 * @module
 */
import { randomInt } from "node:crypto";
import { parseArgs } from "node:util";

const { values } = parseArgs({
  options: {
    minutes: { type: "string", default: "2" },
    groups: { type: "string", default: "1" },
    seed: { type: "string", default: String(randomInt(1_000_000)) },
  },
});

export const durationMs = Number(values.minutes) * 60_000;
export const seed = Number(values.seed);
if (!(durationMs > 0) || !Number.isInteger(seed) || !/^[1-9]$/.test(values.groups)) {
  console.error("usage: npm run test:faults -- [--minutes 2] [--groups 1] [--seed N]");
  process.exit(2);
}

export const members = ["etcd-1", "etcd-2", "etcd-3"];
/** The three nodes of each group. */
export const groups = Array.from({ length: Number(values.groups) }, (_, group) =>
  [1, 2, 3].map((n) => `node-${3 * group + n}`),
);
export const nodes = groups.flat();
