/**
 * `npm run test:lifecycle`: checks that every procedure of the operations guides works after every
 * other. See docs/development/testing.md.
 * @module
 */
import { appendFileSync, existsSync, readFileSync, rmSync } from "node:fs";
import { Choices } from "../differential/random.ts";
import { options } from "./options.ts";
import { coveredBy, Planner } from "./plan.ts";
import { appliesTo } from "./procedures/index.ts";
import { textOf, Walk } from "./walk.ts";

const planner = new Planner(options.histories, options.procedures, options.conditions, appliesTo);
const covered = new Set<string>();
let current: Walk | undefined;

/** Includes what other runs have covered meanwhile. */
function missing(): string[] {
  if (options.coverage !== undefined && existsSync(options.coverage))
    for (const line of readFileSync(options.coverage, "utf8").split("\n")) covered.add(line);
  return Object.values(planner.combinations).flatMap((all) =>
    all.filter((one) => !covered.has(one)),
  );
}

const hasWork = (): boolean => missing().length > 0 || options.steps !== undefined;

async function takeSteps(walk: Walk, choices: Choices): Promise<void> {
  const length = options.steps?.length ?? 1 + options.length;
  do {
    // A cluster never returns to one group, which is the usual case and needs less CPU time.
    const deferred = walk.steps.length < 0.6 * length ? ["add-group", "balance"] : [];
    await walk.take(
      options.steps?.[walk.steps.length] ?? planner.next(walk.steps, covered, choices, deferred),
    );
    for (const combination of coveredBy(walk.steps)) {
      covered.add(combination);
      if (options.coverage !== undefined) appendFileSync(options.coverage, `${combination}\n`);
    }
  } while (walk.steps.length < length && hasWork());
  await walk.finish();
}

/** @returns false after a finding. */
async function runWalk(seed: number): Promise<boolean> {
  const walk = new Walk(seed, options, options.cacheBytes);
  current = walk;
  console.log(`walk with seed ${seed} in ${walk.site.directory}`);
  try {
    await takeSteps(walk, new Choices(seed));
  } catch (error) {
    console.log(`FINDING: ${(error as Error).stack}`);
    console.log(`The logs, and the commands in operator.txt, are in ${walk.site.directory}`);
    const flags = [`--seed ${seed} --steps ${walk.steps.map(textOf)}`];
    const { keys, valueBytes, writeRate, cacheBytes } = options;
    if (keys > 0)
      flags.push(`--keys ${keys} --value-bytes ${valueBytes} --write-rate ${writeRate}`);
    if (cacheBytes !== undefined) flags.push(`--cache-bytes ${cacheBytes}`);
    console.log(`To replay: npm run test:lifecycle -- ${flags.join(" ")}`);
    return false;
  } finally {
    await walk.close();
  }
  rmSync(walk.site.directory, { recursive: true });
  return true;
}

process.on("exit", () => void current?.close());
for (const signal of ["SIGINT", "SIGTERM", "SIGHUP"] as const)
  process.on(signal, () => process.exit(1));

let findings = 0;
for (let n = 0; hasWork() && n < options.walks; n++)
  if (!(await runWalk(options.seed + n))) findings++;
if (options.walks === 0)
  for (const combination of missing()) console.log(`missing: ${combination}`);
for (const [kind, all] of Object.entries(planner.combinations))
  console.log(`${kind}: ${all.filter((one) => covered.has(one)).length} of ${all.length}`);
console.log(`findings: ${findings}`);
process.exit(findings === 0 ? 0 : 1);
