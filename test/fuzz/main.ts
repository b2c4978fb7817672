/**
 * `npm run fuzz`: runs rounds until the time is over or one finds a fault
 * (docs/development/random-testing.md#fuzzing). Exit status 1: a finding.
 * @module
 */
import { randomInt } from "node:crypto";
import { readFileSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { Command, InvalidArgumentError, Option } from "commander";
import { subjects, sweep } from "./cost/sweep.ts";
import { type Input, inputs, makeRound } from "./generate/round.ts";
import { type Failure, Runner } from "./runner.ts";
import { describeStep, type Round } from "./steps.ts";

interface Options {
  readonly seed: number;
  readonly minutes: number;
  readonly rounds?: number;
  readonly steps: number;
  readonly only?: Input[];
  readonly cost?: string[] | true;
  readonly sanitize?: true;
  readonly replay?: string;
  readonly shortenSeconds: number;
  readonly keepGoing?: true;
}

function amount(text: string): number {
  if (!/^\d+(\.\d+)?$/.test(text)) throw new InvalidArgumentError("It must be a number.");
  return Number(text);
}

function count(text: string): number {
  if (!/^\d{1,9}$/.test(text)) throw new InvalidArgumentError("It must be a whole number.");
  return Number(text);
}

const options = new Command("npm run fuzz --")
  .description("Sends hostile input to two replicas, and checks that it harms nobody else.")
  .addOption(
    new Option("--seed <n>", "seed of the first round; each round takes the next one")
      .argParser(count)
      .default(randomInt(10 ** 8), "random"),
  )
  .option("--minutes <n>", "begin no round after this time", amount, 1)
  .option("--rounds <n>", "run so many rounds, however long they take", count)
  .option("--steps <n>", "steps of a round", count, 400)
  .addOption(new Option("--only <inputs...>", "use only these kinds of input").choices(inputs))
  .option("--cost [commands...]", "only sweep the costs of all commands, or of these")
  .option("--sanitize", "run the addon with AddressSanitizer and UBSan, on real files")
  .option("--replay <file>", "run the steps that an earlier finding has saved")
  .option("--shorten-seconds <n>", "time for shortening a finding", amount, 120)
  .option("--keep-going", "continue after a finding")
  .parse()
  .opts<Options>();

const runner = new Runner(options.sanitize === true);
const sanitize = options.sanitize ? " --sanitize" : "";
let beginMs = performance.now();
const seconds = (): number => Math.round((performance.now() - beginMs) / 1000);

function show({ finding, round }: Failure): void {
  console.log(`${finding.kind}: ${finding.detail}\n`);
  const lines = round.steps.flatMap(describeStep);
  if (lines.length > 40) console.log(`(the last 40 of ${lines.length} lines)`);
  console.log(`${lines.slice(-40).join("\n")}\n`);
}

async function report(failure: Failure): Promise<void> {
  const { seed, steps } = failure.round;
  const only = options.only === undefined ? "" : ` --only ${options.only.join(" ")}`;
  console.log(`FINDING in step ${steps.length} of seed ${seed}: ${failure.finding.kind}`);
  const endMs = performance.now() + options.shortenSeconds * 1000;
  const short = await runner.shorten(failure, () => performance.now() < endMs);
  const path = join(tmpdir(), `strongroom-fuzz-${seed}.json`);
  writeFileSync(path, JSON.stringify(short.round));
  show(short);
  const again = `--seed ${seed} --rounds 1 --steps ${options.steps}${only}`;
  console.log(`The whole round: npm run fuzz -- ${again}${sanitize}`);
  console.log(`These steps:     npm run fuzz -- --replay ${path}${sanitize}\n`);
}

/** @returns the number of findings. */
async function replay(path: string): Promise<number> {
  const round: Round = JSON.parse(readFileSync(resolve(process.env.INIT_CWD ?? "", path), "utf8"));
  const failure = await runner.run(round);
  if (failure === null) console.log("no finding");
  else show(failure);
  return failure === null ? 0 : 1;
}

/** @returns the number of findings. */
async function fuzz(): Promise<number> {
  const { seed, minutes, rounds, steps, only, keepGoing } = options;
  let done = 0;
  let findings = 0;
  let shownSeconds = 0;
  const state = (): string => `${done} rounds of ${steps} steps in ${seconds()} s`;
  console.log(`first seed ${seed}`);
  while (rounds === undefined ? seconds() < minutes * 60 : done < rounds) {
    const failure = await runner.run(makeRound(seed + done++, steps, only));
    if (failure !== null) {
      findings++;
      await report(failure);
      if (!keepGoing) break;
    }
    if (seconds() < shownSeconds + 30) continue;
    shownSeconds = seconds();
    console.log(state());
  }
  console.log(`${state()}, ${findings} findings`);
  return findings;
}

/** @returns the number of findings. */
async function sweepCosts(names: readonly string[]): Promise<number> {
  const unknown = names.find((name) => !subjects.has(name));
  if (unknown !== undefined)
    throw new Error(`"${unknown}" is not a data command, "search" or "lua"`);
  let trials = 0;
  let findings = 0;
  for (const [done, name] of names.entries()) {
    if (done > 0 && done % 25 === 0) console.log(`${done} of ${names.length} commands are swept`);
    for await (const finding of sweep(name)) {
      trials++;
      if (finding === null) continue;
      findings++;
      console.log(`FINDING ${finding.kind}: ${finding.detail}`);
      if (!options.keepGoing) break;
    }
    if (findings > 0 && !options.keepGoing) break;
  }
  console.log(`${trials} trials of costs in ${seconds()} s, ${findings} findings`);
  return findings;
}

/** @returns the number of findings. */
async function run(): Promise<number> {
  const { cost, only, rounds, keepGoing } = options;
  if (options.replay !== undefined) return replay(options.replay);
  if (cost !== undefined) return sweepCosts(cost === true ? [...subjects.keys()] : cost);
  const findings = await fuzz();
  const isPartial = only !== undefined || rounds !== undefined || options.sanitize === true;
  if (isPartial || (findings > 0 && !keepGoing)) return findings;
  beginMs = performance.now();
  console.log("sweeping the costs of all commands, which takes a few minutes");
  return findings + (await sweepCosts([...subjects.keys()]));
}

try {
  const findings = await run();
  process.exitCode = findings === 0 ? 0 : 1;
} finally {
  await runner.close();
}
