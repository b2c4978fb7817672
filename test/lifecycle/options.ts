/**
 * The options of `npm run test:lifecycle`.
 * @module
 */
import { randomInt } from "node:crypto";
import { Command, InvalidArgumentError, Option } from "commander";
import { noBallast, type Size } from "./ballast.ts";
import { histories } from "./histories.ts";
import { type Condition, conditions, type Step } from "./plan.ts";
import { appliesTo, procedures } from "./procedures/index.ts";

interface Options extends Size {
  readonly cacheBytes?: string;
  readonly seed: number;
  readonly walks: number;
  readonly length: number;
  readonly histories: readonly string[];
  readonly procedures: readonly string[];
  readonly conditions: readonly Condition[];
  readonly steps?: readonly Step[];
  readonly coverage?: string;
}

function count(text: string): number {
  if (!/^\d{1,9}$/.test(text)) throw new InvalidArgumentError("It must be a whole number.");
  return Number(text);
}

function oneOf<T extends string>(known: readonly T[], text: string): T {
  if (known.includes(text as T)) return text as T;
  throw new InvalidArgumentError(`'${text}' must be one of ${known.join(", ")}.`);
}

function selection(flag: string, known: readonly string[]): Option {
  return new Option(`--${flag} <list>`, "choose only from these")
    .default(known, known.join(", "))
    .argParser((text) => text.split(",").map((name) => oneOf(known, name)));
}

function stepsIn(text: string): Step[] {
  const [history] = text.split(/[:,]/);
  const applicable = Object.keys(procedures).filter((name) => appliesTo(history, name));
  return text.split(",").map((step, n) => {
    const [name, condition = "leader"] = step.split(":");
    const possible = conditions.filter((one) => n > 0 || one !== "node-down");
    const names = n === 0 ? Object.keys(histories) : applicable;
    return { name: oneOf(names, name), condition: oneOf(possible, condition) };
  });
}

const examples = `
Examples:
  $ npm run test:lifecycle -- --steps migrated,lock-out:follower,replace-node:interrupted
  $ npm run test:lifecycle -- --coverage /tmp/covered --walks 50    # until everything is covered
  $ npm run test:lifecycle -- --coverage /tmp/covered --walks 0     # list what is missing`;

const command = new Command("npm run test:lifecycle --")
  .description(
    "Creates a cluster with one of several histories, takes it through a random sequence of " +
      "procedures, and checks it after each step. Exits with status 1 after a finding.",
  )
  .option("--seed <n>", "seed of the first walk", count, randomInt(1_000_000))
  .option("--walks <n>", "maximum number of walks", count, 1)
  .option("--length <n>", "number of procedures in a walk", count, 20)
  .addOption(selection("histories", Object.keys(histories)))
  .addOption(selection("procedures", Object.keys(procedures)))
  .addOption(selection("conditions", conditions))
  .option(
    "--steps <list>",
    "run exactly this history and these procedures, as NAME[:CONDITION]",
    stepsIn,
  )
  .option("--coverage <file>", "record of what has passed, which several runs can share")
  .option("--keys <n>", "number of ballast keys to load first", count, 0)
  .option("--value-bytes <n>", "size of their values", count, noBallast.valueBytes)
  .option("--write-rate <n>", "bytes of ballast to overwrite per second", count, 0)
  .option("--cache-bytes <size>", "cache of each node (default: 16mb)")
  .addHelpText("after", examples)
  .parse();

export const options = command.opts<Options>();
if (options.writeRate > 0 && options.keys === 0) command.error("--write-rate requires --keys");
