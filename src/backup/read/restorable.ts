/**
 * The last step of a verification: it plans a restore of the newest state of each timeline. Hazard:
 * every object can be intact although the timelines do not add up to a database.
 * @module
 */
import { isStrongroomError } from "../../base/errors.ts";
import { timelinePrefix } from "../../formats/backup/names.ts";
import { deviations } from "./deviations.ts";
import { noChoices } from "./erasures.ts";
import { planRestore } from "./plan.ts";
import { type BackupSource, lacksKek } from "./source.ts";
import { Timelines } from "./timeline.ts";
import type { Problem, Verified } from "./verify.ts";

/** Foreign erasures and deviations only need a decision by the operator who restores. */
const request = {
  target: { by: "newest" },
  expected: [],
  partial: false,
  foreignErasures: { ...noChoices, ignoresAll: true },
} as const;

/**
 * Selects the timelines that no given KEK opens, such as that of an old test copy, unless the
 * operator has named them. Each group still needs one timeline that can be restored.
 */
function passedOver(results: readonly Verified[], areNamed: boolean) {
  return ({ group, isClosed }: Verified): boolean =>
    isClosed && !areNamed && results.some((one) => one.group === group && one.overview?.base);
}

/**
 * @param areNamed - True if the operator has chosen these timelines. Otherwise, that of a removed
 *   group is acceptable, because it serves restores to earlier times.
 * @returns the problems of the objects or, if there are none, the reasons why a restore would fail.
 * @throws DESTINATION_*, RESTORE_INTERRUPTED; KEK_* unless it is simply the wrong KEK.
 */
export async function problemsOf(
  source: BackupSource,
  results: readonly Verified[],
  areNamed: boolean,
): Promise<Problem[]> {
  const isPassedOver = passedOver(results, areNamed);
  for (const {
    timeline,
    problems: [{ detail }],
  } of results.filter(isPassedOver))
    source.warn(`timeline ${timeline} was not checked, because no given KEK opens it: ${detail}`);
  const problems = results.flatMap((one) => (isPassedOver(one) ? [] : one.problems));
  if (problems.length > 0) return problems;
  await using all = new Timelines({ ...source, accepted: deviations });
  const names = results.flatMap(({ overview }) =>
    overview !== null && (areNamed || overview.base !== null) ? [overview.reader.name] : [],
  );
  const isOneChoice = areNamed && new Set(names.map(({ group }) => group)).size === names.length;
  const choices = isOneChoice && names.length > 0 ? [names] : names.map((name) => [name]);
  const planned = new Set<string>();
  for (const choice of choices) {
    const timelines = choice.map(({ timeline }) => timeline);
    if (planned.has(timelines[0])) continue;
    try {
      for (const cut of await planRestore(all, { ...request, timelines }))
        planned.add(cut.timeline);
    } catch (error) {
      if (!isStrongroomError(error) || !(/^BACKUP_/.test(error.code) || lacksKek(error)))
        throw error;
      if (!areNamed && /^BACKUP_TIMELINE_(UNUSED|NEEDED)$/.test(error.code)) continue;
      const detail = `timeline ${timelines[0]} cannot be restored: ${error.detail}`;
      problems.push({ object: timelinePrefix(choice[0]), code: error.code, detail });
    }
  }
  return problems;
}
