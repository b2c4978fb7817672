/**
 * Finds a given KEK that the database has removed. Hazard: a restore or a promotion wraps its keys
 * with every given KEK, so an old configuration file would undo the lockout of a leaked one.
 *
 * The latest change in the timeline decides, even if it came after the restored state. A KEK that
 * has been added again is therefore allowed, as is one that the database has never had. Only
 * authenticated records count as a removal, because a key object may merely be late.
 * @module
 */
import { historyAfter } from "../../backup/read/history.ts";
import type { Overview } from "../../backup/read/overview.ts";
import { checkSignal } from "../../backup/read/source.ts";
import type { TimelineReader } from "../../backup/read/timeline.ts";
import { orUnreadable } from "../../backup/write/writer-epochs.ts";
import type { Kek } from "../../control/deks.ts";
import { mayConcernKek } from "../../control/events.ts";
import type { BasePlace } from "../../formats/backup/content.ts";
import { keyChangeIn } from "../../formats/codec/key-change.ts";
import type { WrappedKey } from "../../formats/codec/wrapped-keys.ts";
import { readUnverified } from "../../formats/files/manifest.ts";
import type { Replica } from "../../replica/replica.ts";
import { manifestKind } from "../../storage/store/segments/format/file-names.ts";
import { decodeManifestEntries } from "../../storage/store/segments/format/manifest.ts";

/** What a timeline shows without its store, as ids of KEKs. */
export interface KekChanges {
  /** Those that the database has had. The store's key history may know more. */
  readonly used: ReadonlySet<string>;
  /** Those that it had last, or null if the timeline shows no change. */
  readonly latest: readonly string[] | null;
}

export const noKekChanges: KekChanges = { used: new Set(), latest: null };

const idsOf = (keys: readonly WrappedKey[]): string[] => keys.map(({ kekId }) => kekId);

/** The KEKs in a base's manifest, which its record authenticates. Older formats list none. */
async function keksOfBase(reader: TimelineReader, { record }: BasePlace): Promise<string[]> {
  const base = await orUnreadable(reader.base(record));
  if (base === null) return [];
  const { entries } = readUnverified(manifestKind, Buffer.from(base.content.manifest), "MANIFEST");
  return [...new Set([...decodeManifestEntries(entries).wrapped.values()].flatMap(idsOf))].sort();
}

/** Each change of KEKs starts a writer epoch, so the log of most base backups need not be read. */
async function hasOneWriterEpoch(reader: TimelineReader, base: BasePlace, next: BasePlace) {
  const last = await orUnreadable(reader.record(next.writerEpoch - 1));
  return last !== null && last.header.writerEpoch <= base.writerEpoch;
}

/** Reports the KEKs after each rewrap of the index key, up to the record `last`. */
async function readRewraps(
  reader: TimelineReader,
  base: BasePlace,
  last: number,
  found: (kekIds: string[]) => void,
): Promise<void> {
  let indexKey: number | undefined;
  for await (const { keys, entries, dropped } of historyAfter(reader, base, last)) {
    checkSignal(reader.source);
    indexKey ??= keys.find(({ purpose }) => purpose === "index")?.keyId;
    for (const { index, entry } of entries) {
      const change = dropped.has(index) ? null : keyChangeIn(entry);
      if (change?.kind === "rewrap" && change.keyId === indexKey) found(idsOf(change.wrappedKeys));
    }
  }
}

/**
 * Unreadable records are passed over, because they must not prevent the restore of another time.
 * @param index - The last entry of the restored state.
 * @throws DESTINATION_*, KEK_*, RESTORE_INTERRUPTED.
 */
export async function readKekChanges(overview: Overview, index: number): Promise<KekChanges> {
  const { reader, head, base } = overview;
  const { source, name } = reader;
  const given = source.keks.map(({ id }) => id);
  const keys = await reader.keysOf(head.header.writerEpoch);
  const opensHead = given.every((id) =>
    keys.some(({ key, object }) => key !== null && object?.wrap.kekId === id),
  );
  if (base === null || (opensHead && index >= head.content.lastIndex)) return noKekChanges;
  // If they all open the head, a removal can only be so recent that no writer epoch has followed.
  const bases = opensHead ? base.bases.slice(-1) : base.bases;
  const used = new Set<string>();
  let latest: readonly string[] | null = opensHead ? given : null;
  const found = (kekIds: string[]): void => {
    latest = kekIds;
    for (const id of kekIds) used.add(id);
  };
  let listed = await keksOfBase(reader, bases[0]);
  for (const [nth, place] of bases.entries()) {
    const next = bases.at(nth + 1);
    const listedNext = next === undefined ? [] : await keksOfBase(reader, next);
    for (const id of listed) used.add(id);
    // The entries of a change may have been lost in a gap.
    if (listed.length > 0 && base.gaps.some(({ to }) => to.index === place.index)) found(listed);
    const isSame = next !== undefined && `${listed}` === `${listedNext}`;
    if (!isSame || !(await hasOneWriterEpoch(reader, place, next)))
      await orUnreadable(readRewraps(reader, place, next?.record ?? head.header.number, found));
    listed = listedNext;
    source.progress(`group ${name.group}: checking the KEKs`, (nth + 1) / bases.length);
  }
  return { used, latest };
}

/** The id of a removed KEK among `keks`, as far as that is known before the download. */
export function removedKek(keks: readonly Kek[], { used, latest }: KekChanges): string | undefined {
  return keks.find(({ id }) => used.has(id) && latest?.includes(id) === false)?.id;
}

/** Like `removedKek`, with the key history of the restored state. */
export function removedKekIn({ control, node }: Replica, changes: KekChanges): string | undefined {
  const { keks } = node.kekSet;
  const own = idsOf(control.active("index")?.wrappedKeys ?? []);
  const rewraps = [...control.history.events.values()].filter(({ kind }) => kind === "rewrap");
  const earlier = keks
    .map(({ id }) => id)
    .filter((id) => rewraps.some(({ detail }) => mayConcernKek(detail, id)));
  const used = new Set([...changes.used, ...own, ...earlier]);
  return removedKek(keks, { used, latest: changes.latest ?? own });
}
