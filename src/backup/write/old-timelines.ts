/**
 * Deletes a timeline that is no longer being written, or changes the KEKs that can open it. Both
 * operations can be retried after an interruption.
 * @module
 */
import { StrongroomError } from "../../base/errors.ts";
import type { Random } from "../../base/ports.ts";
import { parseObjectName, timelinePrefix } from "../../formats/backup/names.ts";
import { activityOf, describeTimeline, idleMsMax } from "../read/authorship.ts";
import { authorOfHead, overviewOf } from "../read/overview.ts";
import {
  ask,
  type BackupSource,
  inOrder,
  isCorruption,
  lacksKek,
  pagesBelow,
} from "../read/source.ts";
import type { TimelineReader } from "../read/timeline.ts";
import { changeWrappedKeys } from "./wrapped-keys.ts";
import { keysOf, unwrapWith } from "./writer-epochs.ts";

/** Even an idle node adds a record within this time. */
export const watchMs = idleMsMax + 2000;
export const pollMs = 500;
const deletionsAhead = 16;

/** @throws BACKUP_TIMELINE_IN_USE. */
async function requireQuiet(reader: TimelineReader): Promise<void> {
  const { source, name } = reader;
  const head = await reader.headNumber();
  for (let ms = pollMs; ms <= watchMs; ms += pollMs) {
    await source.scheduler.delay(pollMs);
    if ((await reader.headNumber()) > head)
      throw new StrongroomError("BACKUP_TIMELINE_IN_USE", name.timeline);
    source.progress("checking that no node is writing the timeline", ms / watchMs);
  }
}

async function deleteAll(source: BackupSource, names: readonly string[], step: string) {
  const remove = (name: string) => ask(source, (objects, options) => objects.delete(name, options));
  let done = 0;
  for await (const _ of inOrder(names, deletionsAhead, remove))
    source.progress(step, ++done / names.length);
}

/** A timeline without keys cannot be restored, so anyone may delete it. @throws KEK_*. */
async function requireKek({ source, name }: TimelineReader): Promise<void> {
  const keys = [...(await ask(source, () => keysOf(source, name))).values()].flat();
  if (keys.length === 0) return;
  let cause: StrongroomError | null = null;
  for (const key of keys)
    for (const kek of source.keks)
      try {
        if ((await unwrapWith(kek, key))?.fill(0)) return;
      } catch (error) {
        if (!lacksKek(error)) throw error;
        cause = error;
      }
  const detail = `none of the given KEKs can open timeline ${name.timeline}`;
  if (cause === null) throw new StrongroomError("KEK_WRONG", detail);
  const todo =
    "enable the KEK or its old version for the deletion, or remove " +
    `${timelinePrefix(name)} with the destination's own tools`;
  throw new StrongroomError(cause.code, `${detail}: ${cause.detail}`, { cause, todo });
}

/**
 * Describes the timeline's owner, so that the operator can confirm a deletion.
 * @throws KEK_* unless a KEK can open it; DESTINATION_*.
 */
export async function describeOwn(reader: TimelineReader, nowMs: number) {
  await requireKek(reader);
  const overview = await overviewOf(reader).catch((error: unknown) => {
    if (!isCorruption(error) && !lacksKek(error)) throw error;
    return null;
  });
  if (overview === null) return { text: "it has no readable records", isLive: false };
  const { content } = overview.head;
  const text = describeTimeline(content, await authorOfHead(overview));
  return { text, isLive: activityOf(content, nowMs) === "live" };
}

/**
 * The keys are deleted first, so that the rest cannot be mistaken for an older backup.
 * @returns the number of deleted objects, and how many of them a bucket keeps as old versions.
 * @throws BACKUP_TIMELINE_IN_USE, KEK_*, DESTINATION_*.
 */
export async function deleteTimeline(reader: TimelineReader) {
  const { source, name } = reader;
  const prefix = timelinePrefix(name);
  await requireKek(reader);
  await requireQuiet(reader);
  let deleted = 0;
  const steps = { "deleting the keys": timelinePrefix(name, "keys"), "deleting the data": prefix };
  for (const [step, below] of Object.entries(steps))
    for await (const page of pagesBelow(source, below)) {
      const isOwn = (one: string): boolean =>
        one.startsWith(below) && parseObjectName(one) !== null;
      const names = page.map((one) => one.name).filter(isOwn);
      await deleteAll(source, names, step);
      deleted += names.length;
    }
  const versions = await ask(source, (objects, options) => objects.oldVersions(prefix, options));
  return { deleted, oldVersions: versions.length };
}

/**
 * Makes the timeline readable with each of the source's KEKs, and removes the keys wrapped by
 * others.
 * @param removed - The ids of the KEKs that must no longer be able to open it.
 * @returns `unknown` lists the ids in `removed` that wrapped no key, and so may be mistyped.
 * @throws KEY_LAST_WRAP, KEK_*, BACKUP_*, DESTINATION_*. Each writer epoch still has a working
 *   wrapped key.
 */
export async function rewrapTimeline(
  reader: TimelineReader,
  removed: readonly string[],
  random: Random,
) {
  const { source, name } = reader;
  const keks = source.keks.filter(({ id }) => !removed.includes(id));
  if (keks.length === 0)
    throw new StrongroomError("KEY_LAST_WRAP", "specify a KEK to keep with --kek");
  if (removed.length > 0) await requireQuiet(reader);
  const wrappedKeys = async () =>
    [...(await ask(source, () => keysOf(source, name))).values()].flat();
  const former = await wrappedKeys();
  const before = new Set(former.map((key) => key.name));
  const unknown = removed.filter((id) => !former.some(({ wrap }) => wrap.kekId === id));
  const change = { keks, isRemoved: (id: string) => removed.includes(id), verifies: true };
  source.progress("wrapping the keys", 0);
  await ask(source, () => changeWrappedKeys(source, random, name, change));
  source.progress("wrapping the keys", 1);
  const after = await wrappedKeys();
  const added = after.filter((key) => !before.has(key.name)).length;
  const kekIds = [...new Set(after.map(({ wrap }) => wrap.kekId))];
  return { added, removed: before.size + added - after.length, kekIds, unknown };
}
