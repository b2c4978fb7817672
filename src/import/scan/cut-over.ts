/**
 * Ends an import without PSYNC. The target equals the source only if nobody wrote while the last
 * keys were copied. The write counters of all masters prove that; where a service hides them, the
 * keys are read a second time and compared.
 * @module
 */
import { setTimeout as delay } from "node:timers/promises";
import { isStrongroomError } from "../../base/errors.ts";
import { compare, type Snapshots } from "../compare/compare.ts";
import { checkStop, type ImportRequest, type Report } from "../report.ts";
import { layoutOf, mastersOf } from "../shards.ts";
import { together } from "../target.ts";
import { FeedGap, type ScanFollower } from "./follower.ts";
import { expiryDriftMs } from "./values.ts";

/** The source must execute no write for this long before the last keys are copied. */
export const quietMs = 1000;
/** After a write, it must be quiet for this many such periods, since the writer may be slow. */
const periodsAfterWrite = 5;
/** A write after this many periods fails the cut-over. */
const periodsMax = 10;
/** A blocking command that times out counts as a write, so one copy may fail for no reason. */
const copiesMax = 3;

export function forAll(
  followers: readonly ScanFollower[],
  work: (follower: ScanFollower) => Promise<unknown>,
): Promise<void> {
  // After a failure, the others would wait for a connection that is about to be closed anyway.
  const close = () => followers.forEach(({ parts }) => void parts.source.client.close());
  return together(followers.map(work), close);
}

/** Gives all groups of the target the function libraries of all masters. */
export async function replaceLibraries(followers: readonly ScanFollower[]): Promise<void> {
  const { target, write } = followers[0].parts;
  for (const group of target.groups.keys()) await write(group, 0, [["FUNCTION", "FLUSH"]]);
  for (const follower of followers) await follower.copyLibraries();
}

/** @throws FeedGap if keys may have moved to a master that the import does not follow. */
export async function checkMasters(followers: readonly ScanFollower[]): Promise<void> {
  const masters = followers.map(({ parts }) => parts.master);
  if (masters[0].slots === null) return;
  const present = await mastersOf(masters[0].endpoint);
  const addressesOf = (all: typeof masters) =>
    all.map(({ endpoint }) => `${endpoint.host}:${endpoint.port}`).join();
  if (layoutOf(present) !== layoutOf(masters) || addressesOf(present) !== addressesOf(masters))
    throw new FeedGap("the source's masters have changed");
}

async function countWrites(followers: readonly ScanFollower[]): Promise<number> {
  const counts = await Promise.all(followers.map((follower) => follower.check()));
  return counts.reduce((sum, count) => sum + count);
}

/** True if the target has what the masters without write counters show now. */
async function isUnchanged(followers: readonly ScanFollower[], request: ImportRequest) {
  const uncounted = followers.filter(({ first }) => first.calls === null);
  if (uncounted.length === 0) return true;
  const { report } = request;
  const silent: Report = {
    progress: () => {},
    note: () => {},
    list: () => {},
    get stopping() {
      return report.stopping;
    },
  };
  const isWhole = uncounted.every(({ needsFullCopy }) => needsFullCopy);
  const filled = isWhole && uncounted.length === followers.length ? "refuse" : "merge";
  const reread: Snapshots = async (read) => {
    for (const follower of uncounted)
      for await (const input of follower.reread()) await read(input, follower.parts.master);
  };
  try {
    await compare({ ...request, filled, skips: true, report: silent }, [], reread, expiryDriftMs);
    return true;
  } catch (error) {
    if (isStrongroomError(error, "IMPORT_DIFFERS")) return false;
    throw error;
  }
}

/**
 * Copies changes until the source has executed no write for some periods of `quietMs`.
 * @returns its number of writes, or null if they do not stop.
 */
async function awaitQuiet(followers: readonly ScanFollower[], report: Report, periods: number) {
  let writes = await countWrites(followers);
  for (let period = 1, left = periods; left > 0; period++) {
    checkStop(report);
    await Promise.all([delay(quietMs), forAll(followers, (each) => each.copyChanges(true))]);
    const earlier = writes;
    writes = await countWrites(followers);
    if (writes !== earlier && period >= periodsMax) return null;
    left = writes === earlier ? left - 1 : periodsAfterWrite;
  }
  return writes;
}

/** @returns false if the source keeps receiving writes. @throws FeedGap, IMPORT_* errors. */
export async function cutOver(followers: readonly ScanFollower[], request: ImportRequest) {
  for (let copies = 0; copies < copiesMax; copies++) {
    const periods = copies === 0 ? 1 : periodsAfterWrite;
    const writes = await awaitQuiet(followers, request.report, periods);
    if (writes === null) return false;
    await forAll(followers, (follower) => follower.settle());
    await replaceLibraries(followers);
    if (followers.some(({ first }) => first.calls === null)) await delay(quietMs);
    if (!(await isUnchanged(followers, request))) continue;
    await checkMasters(followers);
    if ((await countWrites(followers)) !== writes) continue;
    // The source may have expired or evicted keys meanwhile.
    await forAll(followers, (follower) => follower.copyChanges(true));
    return true;
  }
  return false;
}
