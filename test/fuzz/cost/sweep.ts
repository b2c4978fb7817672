/**
 * Runs the trials of all commands and of the Lua libraries
 * (docs/development/random-testing.md#fuzzing).
 * @module
 */
import { createContext, Script } from "node:vm";
import { specs } from "./bench.ts";
import { trialsOf } from "./commands.ts";
import { luaTrials } from "./scripts.ts";
import { catalogTrials, labelTrials, searchTrials } from "./search.ts";
import { type Finding, judge, type Trial } from "./trial.ts";

/** The trials by subject: the full name of a command, "search", "catalog" or "lua". */
export const subjects = new Map<string, () => Iterable<Trial> | AsyncIterable<Trial>>([
  ...specs
    .filter(({ readKind }) => readKind !== "search")
    .map((spec) => [spec.name, () => trialsOf(spec)] as const),
  ["search", searchTrials],
  ["labels", labelTrials],
  ["catalog", catalogTrials],
  ["lua", luaTrials],
]);

/** Only a script run through the vm module can be stopped by a timeout. */
const watched = new Script("work()");
const context = createContext();
const timeout = 120_000;

/**
 * The result of each trial of a subject; null: no finding.
 * @throws Error that names the trial, if it halts the state machine or does not end.
 */
export async function* sweep(subject: string, judgesTime = true): AsyncGenerator<Finding | null> {
  for await (const trial of subjects.get(subject)?.() ?? []) {
    context.work = () =>
      judge(trial, judgesTime, !["search", "labels", "catalog"].includes(subject));
    try {
      yield watched.runInContext(context, { timeout });
    } catch (cause) {
      throw new Error(`this trial has failed: ${trial.name}`, { cause });
    }
  }
}
