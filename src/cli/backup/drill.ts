/**
 * `backup drill` proves that the newest state can be restored, and measures how long that takes.
 * @module
 */
import { tmpdir } from "node:os";
import { join } from "node:path";
import { noteDrill } from "../../backup/drills.ts";
import type { Cut } from "../../backup/read/plan.ts";
import { StrongroomError } from "../../base/errors.ts";
import { drill } from "../../node/restore/drill.ts";
import { whereStateUsable } from "../../node/state-directory.ts";
import { whereUsable } from "../../platform/disk/path-errors.ts";
import { cutLines, cutsOf, describe, partsOf, requireOutside } from "./restore.ts";
import type { Session } from "./session.ts";

const seconds = (ms: number): string => `${(ms / 1000).toFixed(1)} s`;

/** @throws CONFIG_INVALID, RESTORE_TARGET_UNSAFE. */
async function workDirOf(session: Session): Promise<string> {
  const { options } = session;
  const { disk } = session.context;
  const given = (options.workDir as string | undefined) ?? tmpdir();
  const workDir = whereUsable(given, () => disk.realPath(given));
  if (whereUsable(given, () => disk.status(workDir))?.kind !== "directory")
    throw new StrongroomError("CONFIG_INVALID", `--work-dir: ${given} is not a directory`);
  await requireOutside(session, join(workDir, "strongroom-drill"));
  return workDir;
}

function note({ context: { disk, clock }, settings, source }: Session, cuts: readonly Cut[]): void {
  const stateDir = settings["state-dir"];
  if (stateDir === "") source.warn("without --state-dir, `status` does not show this drill");
  // The node would be unable to read a record written by root, and its own drills could no longer
  // write one.
  else if (disk.status(disk.realPath(stateDir))?.isForeign)
    source.warn(`\`status\` does not show this drill: run it as the owner of ${stateDir}`);
  else
    for (const { timeline } of cuts)
      noteDrill(disk, { stateDir, destination: source.objects.url, timeline }, clock.nowMs());
}

/** @returns the exit status. */
export async function drillCommand(session: Session): Promise<number> {
  const { context, settings } = session;
  const { clock } = context;
  const workDir = await workDirOf(session);
  const beganMs = clock.monotonicMs();
  // An erasure in a test copy must not fail the drills of the original.
  const cuts = await cutsOf(session, { apply: [], ignore: [], ignoresAll: true });
  const planMs = Math.round(clock.monotonicMs() - beganMs);
  const { sizes, deps } = partsOf(session);
  const { keys, checkMs, ...drilled } = await drill({ ...sizes, cuts, workDir }, deps);
  const restoreMs = planMs + drilled.restoreMs;
  whereStateUsable(settings["state-dir"], () => note(session, cuts));
  session.print({ groups: cuts.map(describe), keys, restoreMs, checkMs }, () => [
    ...cutLines(cuts),
    `restored ${keys} keys in ${seconds(restoreMs)}, and verified them in ${seconds(checkMs)}`,
    "the drill passed, and its files have been removed",
  ]);
  return 0;
}
