/**
 * Finds out whether a node is writing to the destination right now. Hazard: the last record of a
 * node that has just died is recent too, so only a further authentic record counts.
 * @module
 */
import type { Clock, Scheduler } from "../../base/ports.ts";
import type { Author } from "../../formats/backup/content.ts";
import { withinAnswer } from "../../platform/objects/objects.ts";
import { activityOf } from "../read/authorship.ts";
import { watchMs } from "./old-timelines.ts";
import { answerMsMax } from "./start.ts";
import { type Reader, readableHeads } from "./writer-epochs.ts";

/**
 * Watches the timelines of the first group, but only if one of them has a recent record.
 * @param isWanted - Selects the writers that matter.
 * @throws DESTINATION_*, KEK_*.
 */
export async function findRunningWriter(
  { clock, scheduler }: { readonly clock: Clock; readonly scheduler: Scheduler },
  reader: Omit<Reader, "signal">,
  isWanted: (author: Author) => boolean,
): Promise<Author | null> {
  const recent = async () => {
    const askedMs = clock.nowMs();
    const heads = await withinAnswer(reader.objects, answerMsMax, (objects, signal) =>
      readableHeads({ ...reader, objects, signal }, 0),
    );
    return heads.filter(
      ({ content, author }) => isWanted(author) && activityOf(content, askedMs) === "live",
    );
  };
  const before = await recent();
  if (before.length === 0) return null;
  await scheduler.delay(watchMs);
  const isNew = (digest: Buffer): boolean => !before.some((one) => one.digest.equals(digest));
  return (await recent()).find(({ digest }) => isNew(digest))?.author ?? null;
}
