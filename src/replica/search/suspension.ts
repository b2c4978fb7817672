/**
 * Decides which indexes this node does not build. Hazard: a client can define hundreds of harmful
 * indexes, and each must not cost two restarts of its own. So the suspension widens as the crashes
 * continue. See docs/design/commands.md#poison-requests.
 * @module
 */
import { StrongroomError } from "../../base/errors.ts";
import type { SearchIndex } from "../../state/search/index/search-index.ts";
import { nameTag, workKind } from "../api/activity.ts";
import { type Crash, latestOf } from "../files/activity-file.ts";
import type { LocalIndex } from "./local-index.ts";

export const indexingJob = "search-indexing";
/** An index is suspended at this many exhausted allowances for each indexed document, plus one. */
const exhaustionsMax = 8;

const suspended = ({ version }: LocalIndex, reason: string): StrongroomError =>
  new StrongroomError("SEARCH_INDEX_SUSPENDED", `index number ${version}: ${reason}`);

/** Equal for indexes that do the same work. */
const programOf = ({ definition }: LocalIndex): string =>
  JSON.stringify({ ...definition, version: 0 });

const programsIn = (crashes: readonly Crash[], all: readonly LocalIndex[]): string[] =>
  crashes
    .filter(({ kind }) => kind === workKind.index)
    .flatMap(({ subject }) => all.filter(({ version }) => version === subject).map(programOf));

/** The number of crashes in this index, and in those that do the same work. */
export const crashesOf = (
  crashes: readonly Crash[],
  local: LocalIndex,
  all: readonly LocalIndex[],
): number => programsIn(crashes, all).filter((program) => program === programOf(local)).length;

/**
 * An index that has crashed the node once is built last. The next crash then shows whether it is
 * the only harmful one.
 */
export function waitsForOthers(local: LocalIndex, all: readonly LocalIndex[]): boolean {
  if (!local.hasCrashed || local.isBuilt) return false;
  return all.some(({ index, isBuilt, hasCrashed }) => index !== null && !isBuilt && !hasCrashed);
}

/** The error for an index that this node's crashes forbid it to build, or null. */
export function suspensionAfter(
  crashes: readonly Crash[],
  local: LocalIndex,
  all: readonly LocalIndex[],
): StrongroomError | null {
  const inJob = crashes.filter(({ subject }) => subject === nameTag(indexingJob));
  const inIndexes = crashes.filter(({ kind }) => kind === workKind.index);
  const latest = latestOf(inIndexes);
  if (latest.length >= 4 || latestOf(inJob).length >= 2)
    return suspended(local, "indexing keeps crashing the node");
  if (crashesOf(crashes, local, all) >= 2)
    return suspended(local, "its definition has crashed the node twice");
  const areSeveral = latest.length >= 3 || new Set(programsIn(latest, all)).size >= 2;
  if (areSeveral && latest.some(({ subject }) => subject <= local.version))
    return suspended(local, "several indexes have crashed the node, and it is no older than they");
  return null;
}

/**
 * The error for an index that only wastes time, or null. A few documents from one writer must not
 * suspend an index that works for the others.
 */
export function suspensionForCost(local: LocalIndex, index: SearchIndex): StrongroomError | null {
  const exhausted = Math.min(index.exhaustions, index.failureCount);
  if (exhausted < exhaustionsMax * (index.documents.count + 1)) return null;
  return suspended(local, "nearly all its documents are too complex to index");
}
