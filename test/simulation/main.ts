/**
 * `npm run simulate`: runs seeds of the simulation (docs/development/random-testing.md#simulation).
 * Exit status 1: a finding.
 * @module
 */
import { randomInt } from "node:crypto";
import { Command, InvalidArgumentError, Option } from "commander";
import {
  hasBackupIn,
  hasDecayIn,
  hasHomesIn,
  hasMigrationIn,
  hasPoisonIn,
  type LeadershipScene,
  leadershipScenes,
  type Mode,
  modeOf,
  modes,
  type ProcedureName,
  procedureNames,
} from "./plan.ts";
import { removeSafeguard, safeguards } from "./safeguards.ts";

interface Options {
  readonly seed?: number;
  readonly count?: number;
  readonly mode?: Mode;
  readonly backup?: true;
  readonly migration?: true;
  readonly homes?: true;
  readonly scene?: string;
  readonly procedures?: true | ProcedureName[];
  readonly leadership?: true | LeadershipScene[];
  readonly poison?: true;
  readonly decay?: true;
  readonly trace?: true | "all";
  readonly keepGoing?: true;
  readonly without?: string;
  readonly counts?: true;
}

function whole(text: string): number {
  if (!/^\d{1,9}$/.test(text)) throw new InvalidArgumentError("It must be a whole number.");
  return Number(text);
}

const options = new Command("npm run simulate --")
  .description("Runs whole clusters with faults in virtual time, and checks them.")
  .option("--seed <n>", "the first seed; each run takes the next one (default: random)", whole)
  .option("--count <n>", "number of runs (default: 100, or 1 with --seed)", whole)
  .addOption(new Option("--mode <name>", "run only the seeds of this mode").choices(modes))
  .option("--poison", "run only the seeds with poison entries")
  .option("--decay", "run only the seeds with flipped bits")
  .option("--backup", "run only the seeds with a backup")
  .option("--migration", "run only the seeds with a migration to encryption")
  .option("--homes", "run only the seeds with several etcds")
  .option(
    "--scene <name>",
    "as --homes, but play only this scene, or `all` in turn, without faults",
  )
  .addOption(
    new Option("--trace [all]", "print faults and alarms; all: also clients and etcd").choices([
      "all",
    ]),
  )
  .addOption(
    new Option("--procedures [names...]", "interrupt these procedures, or any one or two").choices(
      procedureNames,
    ),
  )
  .addOption(
    new Option("--leadership [names...]", "play these lasting faults in turn, or all").choices(
      leadershipScenes,
    ),
  )
  .option("--keep-going", "continue after a finding")
  .option("--counts", "print how often each fault, command and alarm has occurred")
  .addOption(
    new Option("--without <safeguard>", "take a safeguard out of the product").choices(
      Object.keys(safeguards),
    ),
  )
  .parse()
  .opts<Options>();

if (options.without !== undefined) removeSafeguard(options.without);
const { simulate } = await import("./run.ts");
const { scenes } = await import("./homes/scenes.ts");
const played = Object.keys(scenes).filter((name) => [name, "all"].includes(options.scene ?? ""));
if (options.scene !== undefined && played.length === 0) {
  console.error(`--scene must be all or one of ${Object.keys(scenes).join(", ")}`);
  process.exit(2);
}

const count = options.count ?? (options.seed === undefined ? 100 : 1);
const trace = options.trace ? { print: console.log, isDetailed: options.trace === "all" } : null;
const without = options.without === undefined ? "" : ` --without ${options.without}`;
const procedures = options.procedures === true ? [] : (options.procedures ?? null);
const interrupted = procedures === null ? "" : [" --procedures", ...procedures].join(" ");
const lasting = options.leadership === true ? leadershipScenes : (options.leadership ?? []);
const counts = new Map<string, number>();
const total = { runs: 0, findings: 0, virtualMs: 0, fingerprint: 0 };
let shownMs = performance.now();

function summary(): string {
  const { user, system } = process.cpuUsage();
  const virtual = `${Math.round(total.virtualMs / 1000)} s of virtual time`;
  const cpu = `${((user + system) / 1e6).toFixed(1)} s of CPU`;
  return `${total.runs} runs, ${total.findings} findings, ${virtual}, ${cpu}`;
}

let seed = options.seed ?? randomInt(10 ** 8);
console.log(`first seed ${seed}`);
for (; total.runs < count && (total.findings === 0 || options.keepGoing); seed++) {
  if (modeOf(seed) !== (options.mode ?? modeOf(seed))) continue;
  if (options.backup && !hasBackupIn(seed)) continue;
  if (options.migration && !hasMigrationIn(seed)) continue;
  if (options.decay && !hasDecayIn(seed)) continue;
  if (options.poison && !hasPoisonIn(seed)) continue;
  const scene = played.at(total.runs % played.length) ?? null;
  if ((options.homes || scene !== null) && !hasHomesIn(seed)) continue;
  const leadership = lasting.at(seed % lasting.length) ?? null;
  const outcome = await simulate(seed, trace, { scene, procedures, leadership });
  total.runs++;
  total.virtualMs += outcome.virtualMs;
  total.fingerprint = outcome.fingerprint;
  for (const [name, times] of outcome.counts) counts.set(name, (counts.get(name) ?? 0) + times);
  if (outcome.finding !== null) {
    total.findings++;
    const only = scene === null ? "" : ` --scene ${scene}`;
    const lasted = leadership === null ? "" : ` --leadership ${leadership}`;
    const again = without + interrupted + only + lasted;
    console.log(`FINDING in seed ${seed} (${outcome.mode}): ${outcome.finding.message}`);
    console.log(`  To see it again: npm run simulate -- --seed ${seed} --trace${again}`);
  }
  if (performance.now() < shownMs + 30_000) continue;
  shownMs = performance.now();
  console.log(summary());
}
for (const name of options.counts ? [...counts.keys()].sort() : [])
  console.log(`${String(counts.get(name)).padStart(8)}  ${name}`);
console.log(`fingerprint of the last run: ${total.fingerprint.toString(16).padStart(8, "0")}`);
console.log(summary());
process.exitCode = total.findings === 0 ? 0 : 1;
