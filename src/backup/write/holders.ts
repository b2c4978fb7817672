/**
 * Finds the objects at the destination that still hold a data key, for a proof. A writer epoch
 * contains the keys for all its data, and a base backup waits until the store has no wrapped copy
 * of a retired key. A key that no writer epoch lists is therefore not in the backup. Anything that
 * cannot be examined is assumed to hold the key.
 * @module
 */

import { equalBytes } from "../../base/bytes.ts";
import { isStrongroomError } from "../../base/errors.ts";
import { groupPrefix, parseObjectName, type TimelineName } from "../../formats/backup/names.ts";
import type { Leftovers } from "../../replica/api/backup-api.ts";
import type { ProofCount } from "../../replica/api/key-api.ts";
import { forAll } from "../for-all.ts";
import { groupsAt, timelinesWithKeys } from "../read/listing.ts";
import { keysOf, type Reader, withWriterEpoch } from "./writer-epochs.ts";

const namesMax = 100;
/** Without a key object, old versions of these cannot be decrypted. A year has tens of millions. */
const skipped = ["data", "entries", "log"];

interface Query {
  readonly database: Uint8Array;
  readonly group: number;
  /** True if a writer epoch in this timeline with these data keys counts as holding the key. */
  readonly isHolder: (keyIds: readonly number[], timeline: string) => boolean;
  /** A writer epoch that started after the key was retired. It may have been pruned since. */
  readonly after: { readonly timeline: string; readonly writerEpoch: number } | null;
}

interface Examined {
  /** The writer epochs that hold the key, in ascending order. */
  readonly holding: number[];
  /** No writer epoch from this number on holds the key, including deleted epochs. */
  readonly freeFrom: number;
}

async function examine(reader: Reader, place: TimelineName, query: Query): Promise<Examined> {
  const all = [...(await keysOf(reader, place)).values()];
  const own = all.filter((keys) => keys.some((key) => equalBytes(key.database, query.database)));
  if (own.length === 0) return { holding: [], freeFrom: all.length > 0 ? 0 : Infinity };
  const holding: number[] = [];
  let freeFrom = Number.POSITIVE_INFINITY;
  await forAll(own, async (keys) => {
    const [{ writerEpoch }] = keys;
    const holds = await withWriterEpoch(reader, keys, (ids) =>
      query.isHolder(ids, place.timeline),
    ).catch((error) => {
      if (!isStrongroomError(error) || error.code.startsWith("DESTINATION_")) throw error;
      return true;
    });
    if (holds === true) holding.push(writerEpoch);
    else if (holds === false) freeFrom = Math.min(freeFrom, writerEpoch);
  });
  holding.sort((one, other) => one - other);
  // Writer epochs from before the key was created do not list it either.
  return { holding, freeFrom: Math.max(freeFrom, (holding.at(-1) ?? 0) + 1) };
}

function surfaceOf(surface: string, names: readonly string[]): ProofCount {
  return { surface, count: names.length, bytes: 0, files: names.slice(0, namesMax) };
}

/** @throws DESTINATION_*. */
export async function leftoversOf(reader: Reader, query: Query): Promise<Leftovers> {
  const { objects, signal } = reader;
  const writerEpochs: Leftovers["writerEpochs"][number][] = [];
  const versions: string[] = [];
  const freeFrom = new Map<string, number>();
  for (const place of await timelinesWithKeys(reader, query.group)) {
    const { timeline } = place;
    const found = await examine(reader, place, query);
    const after = query.after?.timeline === timeline ? query.after.writerEpoch : Infinity;
    freeFrom.set(timeline, Math.min(found.freeFrom, after));
    writerEpochs.push(...found.holding.map((writerEpoch) => ({ ...place, writerEpoch })));
  }
  for (const { name } of await objects.oldVersions(groupPrefix(query.group), { signal, skipped })) {
    const parsed = parseObjectName(name);
    if (parsed?.kind === "keys" && parsed.writerEpoch < (freeFrom.get(parsed.timeline) ?? Infinity))
      versions.push(name);
  }
  return { writerEpochs, versions };
}

/**
 * Finds the backups of groups that are not members, because they were removed, or were added after
 * the restored time. Nothing prunes these backups, and they contain keys in slots that other groups
 * now own.
 * @param groups - For each group that the cluster lists, whether it is a member.
 * @throws DESTINATION_*.
 */
export async function leftoversOfFormer(
  reader: Reader,
  groups: ReadonlyMap<number, boolean>,
): Promise<Leftovers> {
  const { objects, signal } = reader;
  const writerEpochs: Leftovers["writerEpochs"][number][] = [];
  const versions: string[] = [];
  for (const group of new Set([...(await groupsAt(reader)), ...groups.keys()])) {
    if (groups.get(group) === true) continue;
    for (const place of await timelinesWithKeys(reader, group))
      for (const writerEpoch of (await keysOf(reader, place)).keys())
        writerEpochs.push({ ...place, writerEpoch });
    for (const { name } of await objects.oldVersions(groupPrefix(group), { signal, skipped }))
      if (parseObjectName(name)?.kind === "keys") versions.push(name);
  }
  return { writerEpochs, versions };
}

/** Counts the surfaces "backup" and "old version in the backup". Does not throw DESTINATION_*. */
export async function holdersOf(reader: Reader, query: Query): Promise<ProofCount[]> {
  const surfaces = (writerEpochs: readonly string[], versions: readonly string[]): ProofCount[] => [
    surfaceOf("backup", writerEpochs),
    surfaceOf("old version in the backup", versions),
  ];
  try {
    const { writerEpochs, versions } = await leftoversOf(reader, query);
    return surfaces(
      writerEpochs.map(
        ({ timeline, writerEpoch }) => `timeline ${timeline}, writer epoch ${writerEpoch}`,
      ),
      versions,
    );
  } catch (error) {
    if (!isStrongroomError(error)) throw error;
    return surfaces([`not examined: ${error.message}`], []);
  }
}
