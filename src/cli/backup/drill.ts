/**
 * `backup drill` proves that the newest state can be restored, and measures how long that takes.
 * @module
 */
import { tmpdir } from "node:os";
import { noteDrill } from "../../backup/drills.ts";
import { StrongroomError } from "../../base/errors.ts";
import { drill } from "../../node/restore/drill.ts";
import { whereStateUsable } from "../../node/state-directory.ts";
import { whereUsable } from "../../platform/disk/path-errors.ts";
import { cutLines, cutsOf, describe, partsOf } from "./restore.ts";
import type { Session } from "./session.ts";

const seconds = (ms: number): string => `${(ms / 1000).toFixed(1)} s`;

/** @throws CONFIG_INVALID if the drill would write into the backup or into the node's data. */
function workDirOf({ context: { disk }, options, settings, source }: Session): string {
  const given = (options.workDir as string | undefined) ?? tmpdir();
  return whereUsable(given, () => {
    const workDir = disk.realPath(given);
    if (disk.status(workDir)?.kind !== "directory")
      throw new StrongroomError("CONFIG_INVALID", `--work-dir: ${given} is not a directory`);
    for (const other of [source.objects.url, settings["data-dir"]])
      if (`${workDir}/`.startsWith(`${disk.realPath(other)}/`))
        throw new StrongroomError("CONFIG_INVALID", `--work-dir must be outside ${other}`);
    return workDir;
  });
}

/** @returns the exit status. */
export async function drillCommand(session: Session): Promise<number> {
  const { context, settings, source } = session;
  const { disk, clock } = context;
  const workDir = workDirOf(session);
  const beganMs = clock.monotonicMs();
  // An erasure in a test copy must not fail the drills of the original.
  const cuts = await cutsOf(session, { apply: [], ignore: [], ignoresAll: true });
  const planMs = Math.round(clock.monotonicMs() - beganMs);
  const { sizes, deps } = partsOf(session);
  const { keys, checkMs, ...drilled } = await drill({ ...sizes, cuts, workDir }, deps);
  const restoreMs = planMs + drilled.restoreMs;
  const stateDir = settings["state-dir"];
  if (stateDir === "") source.warn("without --state-dir, `status` does not show this drill");
  else
    for (const { timeline } of cuts) {
      const place = { stateDir, destination: source.objects.url, timeline };
      whereStateUsable(stateDir, () => noteDrill(disk, place, clock.nowMs()));
    }
  session.print({ groups: cuts.map(describe), keys, restoreMs, checkMs }, () => [
    ...cutLines(cuts),
    `restored ${keys} keys in ${seconds(restoreMs)}, and verified them in ${seconds(checkMs)}`,
    "the drill has passed, and its files are removed",
  ]);
  return 0;
}
