/**
 * Deletes a timeline that no node writes any more, or changes the KEKs that open it. Both can be
 * repeated after an interruption.
 * @module
 */
import { StrongroomError } from "../../base/errors.ts";
import type { Random } from "../../base/ports.ts";
import { parseObjectName, timelinePrefix } from "../../formats/backup/names.ts";
import { activityOf, describeTimeline, idleMsMax } from "../read/authorship.ts";
import { authorOfHead, overviewOf } from "../read/overview.ts";
import { ask, type BackupSource, inOrder, orCorruption, sizesBelow } from "../read/source.ts";
import type { TimelineReader } from "../read/timeline.ts";
import { changeWrappedKeys } from "./wrapped-keys.ts";
import { keysOf, unwrapWith } from "./writer-epochs.ts";

/** Even an idle node adds a record within this time. */
export const watchMs = idleMsMax + 2000;
export const lookMs = 500;
const deletionsAhead = 16;

/** @throws BACKUP_TIMELINE_IN_USE. */
async function requireQuiet(reader: TimelineReader): Promise<void> {
  const { source, name } = reader;
  const head = await reader.headNumber();
  for (let ms = lookMs; ms <= watchMs; ms += lookMs) {
    await source.scheduler.delay(lookMs);
    if ((await reader.headNumber()) > head)
      throw new StrongroomError("BACKUP_TIMELINE_IN_USE", name.timeline);
    source.progress("checking that no node writes the timeline", ms / watchMs);
  }
}

async function deleteAll(source: BackupSource, names: readonly string[], step: string) {
  const remove = (name: string) => ask(source, (objects, options) => objects.delete(name, options));
  let done = 0;
  for await (const _ of inOrder(names, deletionsAhead, remove))
    source.progress(step, ++done / names.length);
}

/** A timeline without keys restores nothing, so anybody may delete it. @throws KEK_*. */
async function requireKek({ source, name }: TimelineReader): Promise<void> {
  const keys = [...(await ask(source, () => keysOf(source, name))).values()].flat();
  if (keys.length === 0) return;
  for (const key of keys)
    for (const kek of source.keks) if ((await unwrapWith(kek, key))?.fill(0)) return;
  throw new StrongroomError("KEK_WRONG", `no given KEK opens timeline ${name.timeline}`);
}

/**
 * Says whose timeline it is, for the confirmation of a deletion.
 * @throws KEK_* unless a KEK opens it; DESTINATION_*.
 */
export async function describeOwn(reader: TimelineReader, nowMs: number) {
  await requireKek(reader);
  const overview = await orCorruption(overviewOf(reader));
  if (overview === null || overview instanceof StrongroomError)
    return { text: "it has no readable record", isLive: false };
  const { content } = overview.head;
  const text = describeTimeline(content, await authorOfHead(overview));
  return { text, isLive: activityOf(content, nowMs) === "live" };
}

/**
 * The keys go first, so that the rest cannot pass for an older backup.
 * @returns the number of deleted objects, and of those that a bucket keeps as old versions.
 * @throws BACKUP_TIMELINE_IN_USE, KEK_*, DESTINATION_*.
 */
export async function deleteTimeline(reader: TimelineReader) {
  const { source, name } = reader;
  const prefix = timelinePrefix(name);
  await requireKek(reader);
  await requireQuiet(reader);
  const names = [...(await sizesBelow(source, prefix)).keys()].filter(
    (one) => parseObjectName(one) !== null,
  );
  const kinds = Object.groupBy(names, (one) => (one.includes("/keys/") ? "keys" : "rest"));
  await deleteAll(source, kinds.keys ?? [], "deleting the keys");
  await deleteAll(source, kinds.rest ?? [], "deleting the data");
  const versions = await ask(source, (objects, options) => objects.oldVersions(prefix, options));
  return { deleted: names.length, oldVersions: versions.length };
}

/**
 * Lets each KEK of the source open the timeline, and removes the wrapped copies of others.
 * @param going - Ids of the KEKs that must no longer open it.
 * @returns also `unknown`: those of `going` that no wrapped key has had, which may be mistyped.
 * @throws KEY_LAST_WRAP, KEK_*, BACKUP_*, DESTINATION_*. Each writer epoch still has a working
 *   wrapped key.
 */
export async function rewrapTimeline(
  reader: TimelineReader,
  going: readonly string[],
  random: Random,
) {
  const { source, name } = reader;
  const keks = source.keks.filter(({ id }) => !going.includes(id));
  if (keks.length === 0)
    throw new StrongroomError("KEY_LAST_WRAP", "give --kek for one that stays");
  if (going.length > 0) await requireQuiet(reader);
  const wrappedKeys = async () =>
    [...(await ask(source, () => keysOf(source, name))).values()].flat();
  const former = await wrappedKeys();
  const before = new Set(former.map((key) => key.name));
  const unknown = going.filter((id) => !former.some(({ wrap }) => wrap.kekId === id));
  const change = { keks, goes: (id: string) => going.includes(id), verifies: true };
  source.progress("wrapping the keys", 0);
  await ask(source, () => changeWrappedKeys(source, random, name, change));
  source.progress("wrapping the keys", 1);
  const after = await wrappedKeys();
  const added = after.filter((key) => !before.has(key.name)).length;
  const kekIds = [...new Set(after.map(({ wrap }) => wrap.kekId))];
  return { added, removed: before.size + added - after.length, kekIds, unknown };
}
