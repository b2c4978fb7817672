/**
 * `npm run test:upgrade`: upgrades databases from a real, older release under load. See
 * docs/development/testing.md.
 * @module
 */
import assert from "node:assert/strict";
import { randomInt } from "node:crypto";
import { existsSync, rmSync } from "node:fs";
import { Argument, Command } from "commander";
import { oldestRolling, Run, releases } from "./run.ts";
import { scenarios } from "./scenarios.ts";

const names = Object.keys(scenarios);
const command = new Command("npm run test:upgrade --")
  .description(
    "Creates databases with a release, and upgrades, downgrades and restores them under load. " +
      "Exits with status 1 after a finding.",
  )
  .addArgument(new Argument("[scenario...]", "run only these").choices(names))
  .option("--seed <n>", "seed of the random commands", Number, randomInt(1_000_000))
  .option("--keys <n>", "load this many more keys, and verify them", Number, 0)
  .option("--from <release>", `${releases.join(", ")}, or a built checkout`, releases.at(-1))
  .parse();
const { seed, keys, from } = command.opts<{ seed: number; keys: number; from: string }>();
if (!releases.includes(from) && !existsSync(`${from}/scripts/program.sh`))
  command.error(`--from must be ${releases.join(", ")}, or the directory of a built checkout`);
const oldestFor: Record<string, string> = { "own-etcd": "rc.2", standby: oldestRolling };
const possible = names.filter(
  (name) => !releases.includes(from) || from >= (oldestFor[name] ?? ""),
);
const tooNew = command.args.find((name) => !possible.includes(name));
if (tooNew !== undefined)
  command.error(`The scenario ${tooNew} needs --from ${oldestFor[tooNew]} or a later version`);

for (const signal of ["SIGINT", "SIGTERM", "SIGHUP"] as const)
  process.on(signal, () => process.exit(1));

let findings = 0;
for (const name of command.args.length > 0 ? command.args : possible) {
  const run = new Run(seed, from, keys);
  process.on("exit", () => void run.close());
  console.log(`${name} with seed ${seed} in ${run.site.directory}`);
  try {
    await scenarios[name](run).finally(() => run.close());
    const { outages } = run.traffic;
    assert(outages.length === 0, `the service was interrupted:\n${outages.join("\n")}`);
    rmSync(run.site.directory, { recursive: true });
  } catch (error) {
    findings++;
    console.log(`FINDING: ${(error as Error).stack}`);
    console.log(`The logs, and the commands in operator.txt, are in ${run.site.directory}`);
  }
}
console.log(`findings: ${findings}`);
process.exit(findings === 0 ? 0 : 1);
