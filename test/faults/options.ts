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
    etcds: { type: "string", default: "1" },
    "own-etcd": { type: "boolean", default: false },
    machines: { type: "string", default: "3" },
    seed: { type: "string", default: String(randomInt(1_000_000)) },
  },
});

export const durationMs = Number(values.minutes) * 60_000;
/** A repair among other faults takes longer than a short run lasts. */
export const hasDecay = durationMs >= 60_000;
export const seed = Number(values.seed);
/** The cluster is made by `cluster init`, so etcd has no machines of its own. */
export const hasOwnEtcd = values["own-etcd"];
const groupSize = Number(values.machines);
/** How many machines of a group may fail at once. */
export const toleratedFailures = (groupSize - 1) / 2;
const areCountsValid =
  (groupSize === 3 || (groupSize === 5 && hasOwnEtcd)) &&
  [values.groups, values.etcds].every((text) => /^[1-9]$/.test(text)) &&
  Number(values.etcds) <= Number(values.groups) &&
  (!hasOwnEtcd || values.groups === "1");
if (!(durationMs > 0) || !Number.isInteger(seed) || !areCountsValid) {
  console.error("usage: npm run test:faults -- [--minutes 2] [--groups 1] [--etcds 1] [--seed N]");
  console.error("       npm run test:faults -- [--minutes 2] --own-etcd [--machines 5] [--seed N]");
  process.exit(2);
}

export interface Etcd {
  readonly name: string;
  readonly members: readonly string[];
}

const etcdNamed = (name: string): Etcd => ({ name, members: [1, 2, 3].map((n) => `${name}-${n}`) });

/** With one etcd, the directory also holds all logs. */
export const directoryEtcd = etcdNamed("etcd");
const homes = Array.from({ length: Number(values.etcds) }, (_, n) => etcdNamed(`home-${n + 1}`));
export const etcds = hasOwnEtcd ? [] : [directoryEtcd, ...(homes.length === 1 ? [] : homes)];
export const members = etcds.flatMap((etcd) => etcd.members);

/** The etcd that holds a group's log. */
export function homeOf(group: number): Etcd {
  return homes.length === 1 ? directoryEtcd : homes[group % homes.length];
}

/** The nodes of each group. */
export const groups = Array.from({ length: Number(values.groups) }, (_, group) =>
  Array.from({ length: groupSize }, (_, n) => `node-${groupSize * group + n + 1}`),
);
export const nodes = groups.flat();
