/**
 * Lists and verifies the backup with the node's own destination and KEKs, as `backup list` and
 * `backup verify` do without a node.
 * @module
 */

import type { MessageInitShape } from "@bufbuild/protobuf";
import { problemsOf } from "../../backup/read/restorable.ts";
import { lacksKek, timelinesAt } from "../../backup/read/source.ts";
import { listTimelines } from "../../backup/read/summary.ts";
import { Timelines } from "../../backup/read/timeline.ts";
import { type Problem, type Verified, verifyTimeline } from "../../backup/read/verify.ts";
import { StrongroomError } from "../../base/errors.ts";
import { timelinePrefix } from "../../formats/backup/names.ts";
import { systemClock } from "../../platform/process/clock.ts";
import type { VerifyBackupResponseSchema } from "../../proto/strongroom/admin/v1/admin_pb.ts";
import type { AdminBackend } from "./backend.ts";
import type { BrokenTimes } from "./broken-times.ts";
import { withProgress } from "./streams.ts";

type Verification = MessageInitShape<typeof VerifyBackupResponseSchema>;

const findingsMax = 100;

const msOf = ({ time }: { readonly time: string }): bigint => BigInt(Date.parse(time));

/**
 * Only each request has a timeout, because their number grows with the backup.
 * @throws BACKUP_NOT_CONFIGURED, DESTINATION_*, KEK_*.
 */
export async function listBackup(backend: AdminBackend, brokenTimes: BrokenTimes) {
  const { source, keks } = backend.openBackup(new AbortController().signal, () => {});
  await using all = new Timelines(source);
  const { timelines } = await listTimelines(all, systemClock.nowMs());
  return {
    destination: source.objects.url,
    kekSpecs: [...keks],
    timelines: timelines.map(({ group, timeline, periods, gaps, bases, bytes, problem }) => ({
      group,
      timeline,
      problem,
      baseBytes: BigInt(bytes),
      baseMs: bases.map(msOf),
      broken: brokenTimes.periodsOf(timeline, bases.map(msOf)),
      periods: periods.map(({ from, to }) => ({ fromMs: msOf(from), toMs: msOf(to) })),
      gaps: gaps.map(({ from, to }) => ({ fromMs: msOf(from), toMs: msOf(to) })),
    })),
  };
}

/** @param problems - They may add that the newest state cannot be restored, for whatever reason. */
function brokenTimesOf(result: Verified, problems: readonly Problem[]): readonly number[] {
  const newest = result.overview?.base?.bases.at(-1);
  const isRefused = problems.some(({ object }) => object === timelinePrefix(result));
  return isRefused && newest !== undefined ? [newest.timeMs] : result.brokenMs;
}

async function verifyAll(
  backend: AdminBackend,
  brokenTimes: BrokenTimes,
  all: Timelines,
  full: boolean,
  begins: (nth: number, of: number) => void,
) {
  const own = (await backend.status()).backup?.timeline;
  const names = await timelinesAt(all.source);
  const results: Verified[] = [];
  for (const [nth, name] of names.entries()) {
    begins(nth, names.length);
    const result = await verifyTimeline(all.of(name), full);
    // Another timeline may be intact, but need a KEK that this node does not have.
    const isOwn = name.timeline === own;
    const errors = result.problems.map(({ code, detail }) => new StrongroomError(code, detail));
    const found = errors.find((error) => isOwn || !lacksKek(error));
    if (found) backend.reportBackupCorruption(found);
    results.push({ ...result, isClosed: result.isClosed && !isOwn });
  }
  const warnings: string[] = [];
  const warn = (text: string): void => void warnings.push(text);
  const problems = await problemsOf({ ...all.source, progress: () => {}, warn }, results, false);
  brokenTimes.record(
    new Map(results.map((one) => [one.timeline, brokenTimesOf(one, problems)])),
    full,
  );
  if (problems.length === 0 && !results.some(({ overview }) => overview?.base))
    throw new StrongroomError("BACKUP_NOT_FOUND", "no timeline has a base backup");
  return {
    isDone: true,
    part: 1,
    warnings,
    failures: problems.length,
    records: BigInt(results.reduce((sum, { records }) => sum + records, 0)),
    bytes: BigInt(results.reduce((sum, { bytes }) => sum + bytes, 0)),
    findings: problems.slice(0, findingsMax).map(({ code, detail }) => ({ code, place: detail })),
  };
}

/** @throws BACKUP_NOT_CONFIGURED, BACKUP_NOT_FOUND, DESTINATION_*, KEK_*. */
export async function* verifyBackup(
  backend: AdminBackend,
  brokenTimes: BrokenTimes,
  full: boolean,
  signal: AbortSignal,
): AsyncGenerator<Verification> {
  let before = 0;
  let count = 1;
  let part = 0;
  const { source } = backend.openBackup(signal, (_step, own) => {
    part = (before + own) / count;
  });
  await using all = new Timelines(source);
  const work = verifyAll(backend, brokenTimes, all, full, (nth, of) => {
    before = nth;
    count = of;
  });
  yield* withProgress(work, () => ({ part }));
}
