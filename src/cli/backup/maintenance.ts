/**
 * `backup cleanup`, `delete` and `rewrap`: the commands that change a timeline without its node.
 * @module
 */
import { timelineNamed, timelinesAt } from "../../backup/read/source.ts";
import { cleanUpTimeline } from "../../backup/write/cleanup.ts";
import { deleteTimeline, describeOwn, rewrapTimeline } from "../../backup/write/old-timelines.ts";
import { isStrongroomError, StrongroomError } from "../../base/errors.ts";
import { confirmed } from "../admin/call.ts";
import { listOf, type Session } from "./session.ts";

/**
 * A timeline that cannot be read does not stop the cleanup of the others. @returns the exit status.
 */
export async function cleanupCommand(session: Session): Promise<number> {
  const { source, timelines } = session;
  const names = await timelinesAt(source);
  if (names.length === 0) throw new StrongroomError("BACKUP_NOT_FOUND", source.objects.url);
  let deleted = 0;
  let skipped = 0;
  for (const name of names)
    try {
      deleted += await cleanUpTimeline(timelines.of(name));
    } catch (error) {
      if (!isStrongroomError(error) || !/^(BACKUP|KEK)_/.test(error.code)) throw error;
      source.warn(`skipped timeline ${name.timeline}: ${error.message}`);
      skipped++;
    }
  session.print({ deleted, skipped }, () => [`deleted ${deleted} expired objects`]);
  return skipped > 0 ? 1 : 0;
}

/** @returns the exit status. */
export async function deleteCommand(session: Session, id: string): Promise<number> {
  const { context, options, source, timelines } = session;
  const name = timelineNamed(await timelinesAt(source), id);
  const { text, isLive } = await describeOwn(timelines.of(name), context.clock.nowMs());
  const about = `timeline ${name.timeline} (${text})`;
  if (isLive && options.yes !== true) throw new StrongroomError("BACKUP_TIMELINE_IN_USE", about);
  confirmed(options, `this deletes ${about}, and none of it can be restored afterwards`);
  const { deleted, oldVersions } = await deleteTimeline(timelines.of(name));
  if (oldVersions > 0) source.warn(`the bucket keeps ${oldVersions} of them as old versions`);
  session.print({ ...name, deleted, oldVersions }, () => [
    `deleted the ${deleted} objects of timeline ${name.timeline}`,
  ]);
  return 0;
}

/** @returns the exit status. */
export async function rewrapCommand(session: Session, id: string): Promise<number> {
  const { context, options, source, timelines, kekSet } = session;
  const [broken] = kekSet.broken;
  if (broken !== undefined) throw broken.error;
  const name = timelineNamed(await timelinesAt(source), id);
  const going = listOf(options, "remove");
  const { unknown, ...done } = await rewrapTimeline(timelines.of(name), going, context.random);
  for (const id of unknown) source.warn(`--remove: no wrapped key has the id ${id}`);
  session.print({ ...name, ...done }, () => [
    `added ${done.added} wrapped keys and removed ${done.removed}`,
    `these KEKs open timeline ${name.timeline}: ${done.kekIds.join(", ")}`,
  ]);
  return unknown.length > 0 ? 1 : 0;
}
