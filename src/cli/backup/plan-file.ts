/**
 * The `--plan` file, which records the state that a restore chose for each group. Restores on other
 * machines then use the same states, even if the backup has grown. It contains no secrets.
 * @module
 */

import type { ErasureChoices } from "../../backup/read/erasures.ts";
import { renderMs, type Target } from "../../backup/read/overview.ts";
import type { Cut } from "../../backup/read/plan.ts";
import { StrongroomError } from "../../base/errors.ts";
import type { Disk } from "../../base/ports.ts";
import { fileText } from "../../base/text-file.ts";
import { isSystemError } from "../../platform/disk/path-errors.ts";

const version = 1;

interface PlanFile {
  /** Keyed by timeline. */
  readonly targets: ReadonlyMap<string, Target>;
  /** The value of `--time` or `--before` for which the plan was made. */
  readonly wanted: string;
  readonly partial: boolean;
  readonly foreignErasures: ErasureChoices;
}

function usable<T>(path: string, work: () => T): T {
  try {
    return work();
  } catch (cause) {
    const isText = cause instanceof SyntaxError || cause instanceof TypeError;
    if (!isText && !isSystemError(cause)) throw cause;
    const why = isText ? "it is not a plan file" : (cause as NodeJS.ErrnoException).code;
    throw new StrongroomError("RESTORE_PLAN_INVALID", `${path}: ${why}`, { cause });
  }
}

/** @returns null if there is no such file. @throws RESTORE_PLAN_INVALID. */
export function readPlanFile(disk: Disk, path: string): PlanFile | null {
  return usable(path, () => {
    if (disk.status(path) === null) return null;
    const read = JSON.parse(fileText(disk.readFile(path), path));
    const targets = new Map<string, Target>();
    for (const { timeline, index } of read.groups) {
      if (!/^[0-9a-f]{32}$/.test(timeline) || !Number.isSafeInteger(index)) throw new TypeError();
      targets.set(timeline, { by: "index", value: index });
    }
    if (read.version !== version || targets.size === 0) throw new TypeError();
    const { apply, ignore } = read.foreignErasures;
    const foreignErasures = { apply: apply.map(String), ignore: ignore.map(String) };
    return {
      targets,
      wanted: String(read.wanted),
      partial: read.partial === true,
      foreignErasures,
    };
  });
}

/** @throws RESTORE_PLAN_INVALID. */
export function writePlanFile(
  disk: Disk,
  path: string,
  cuts: readonly Cut[],
  about: Omit<PlanFile, "targets">,
): void {
  const groups = cuts.map(({ group, timeline, index, timeMs }) => {
    return { group, timeline, index, time: renderMs(timeMs) };
  });
  const text = `${JSON.stringify({ version, ...about, groups }, null, 2)}\n`;
  usable(path, () => disk.replaceFile(path, Buffer.from(text)));
}
