/**
 * The readers' view of a destination. A request that gets no response is retried for minutes,
 * because a restore that takes hours must survive a short outage.
 * @module
 */

import { formatDuration } from "../../base/duration.ts";
import { isStrongroomError, StrongroomError } from "../../base/errors.ts";
import type { Clock, Scheduler } from "../../base/ports.ts";
import { exponentialBackoff, type RetryPolicy, retry } from "../../base/retry.ts";
import type { Kek } from "../../control/deks.ts";
import type { TimelineName } from "../../formats/backup/names.ts";
import { objectError } from "../../formats/backup/place.ts";
import type { Primitives } from "../../platform/crypto/primitives.ts";
import type { CallOptions, ObjectStore } from "../../platform/objects/objects.ts";
import { systemClock } from "../../platform/process/clock.ts";
import type { Tolerance } from "./deviations.ts";
import { groupsAt, type Lister, timelinesOf } from "./listing.ts";

export interface BackupSource extends Tolerance {
  readonly objects: ObjectStore;
  readonly keks: readonly Kek[];
  readonly primitives: Primitives;
  readonly scheduler: Scheduler;
  /** Defaults to the system clock. */
  readonly clock?: Clock;
  /** Aborts the work with RESTORE_INTERRUPTED. */
  readonly signal: AbortSignal;
  /** How long one request is retried. Defaults to ten minutes. */
  readonly retryMs?: number | undefined;
  /** @param part - The completed fraction of this step, from 0 to 1. */
  progress(step: string, part: number): void;
  /**
   * Reports an outage immediately, even if warnings are collected for the result. Defaults to
   * `warn`.
   */
  notify?(text: string): void;
}

const retryMsDefault = 600_000;
const backoff = exponentialBackoff(100, 5000);
/** An outage is first reported after a short delay, and then at regular intervals. */
const noticeMs = { first: 500, every: 30_000 } as const;
/** A week of records cannot be listed within the timeout of one request. */
const pageNames = { min: 50_000, max: 400_000 } as const;

/** @throws RESTORE_INTERRUPTED. */
export function checkSignal({ signal }: Pick<BackupSource, "signal">): void {
  if (signal.aborted) throw new StrongroomError("RESTORE_INTERRUPTED");
}

/**
 * For each source, the one request that reports the current outage, so that the others stay silent.
 */
const reporters = new WeakMap<BackupSource, object>();

/**
 * Retries `work` while the destination or a KEK is not responding.
 * @throws its last error after `retryMs`; RESTORE_INTERRUPTED.
 */
export async function withRetries<T>(source: BackupSource, work: () => Promise<T>): Promise<T> {
  const { retryMs = retryMsDefault, notify = source.warn } = source;
  const { clock = systemClock, scheduler } = source;
  const call = {};
  let noticeAtMs: number = noticeMs.first;
  const policy: RetryPolicy = {
    backoff,
    deadlineMs: retryMs,
    signal: source.signal,
    retryIf: (error) => isStrongroomError(error, "DESTINATION_UNREACHABLE", "KEK_UNAVAILABLE"),
    onRetry: (error, { elapsedMs }) => {
      if (elapsedMs < noticeAtMs || (reporters.get(source) ?? call) !== call) return;
      reporters.set(source, call);
      noticeAtMs = elapsedMs + noticeMs.every;
      const left = formatDuration(Math.ceil((retryMs - elapsedMs) / 1000) * 1000);
      notify(`${error.message}; retrying for ${left} more`);
    },
  };
  try {
    const result = await retry({ clock, scheduler }, policy, () => work());
    if (reporters.get(source) === call) notify("the outage is over, and the work continues");
    return result;
  } catch (error) {
    checkSignal(source);
    throw error;
  } finally {
    if (reporters.get(source) === call) reporters.delete(source);
  }
}

/** @throws DESTINATION_*, RESTORE_INTERRUPTED. */
export function ask<T>(
  source: BackupSource,
  call: (objects: ObjectStore, options: CallOptions) => Promise<T>,
): Promise<T> {
  // Each request gets its own signal, because Node warns about a signal with many listeners.
  const options = () => ({ signal: AbortSignal.any([source.signal]) });
  return withRetries(source, () => call(source.objects, options()));
}

/** Calls a function from `listing.ts`. @throws the same errors as `ask`. */
export function listing<T>(source: BackupSource, call: (lister: Lister) => Promise<T>): Promise<T> {
  return ask(source, (objects, { signal = source.signal }) => call({ objects, signal }));
}

/**
 * The objects under a prefix, in pages, because a year has tens of millions. The pages grow,
 * because a directory is read as a whole for each. @throws the same errors as `ask`.
 */
export async function* pagesBelow(source: BackupSource, prefix: string) {
  let after = "";
  for (let limit: number = pageNames.min; ; limit = Math.min(2 * limit, pageNames.max)) {
    const range = { after, limit };
    const page = await ask(source, (objects, one) => objects.list(prefix, { ...one, ...range }));
    yield page;
    if (page.length < limit) return;
    after = page[limit - 1].name;
  }
}

/** @throws BACKUP_OBJECT_MISSING, and the errors of `ask`. */
export async function fetchObject(source: BackupSource, name: string): Promise<Buffer> {
  const object = await ask(source, (objects, options) => objects.get(name, options));
  if (object === null) throw objectError("BACKUP_OBJECT_MISSING", name);
  return object;
}

/** True for an error that concerns a single object. Other objects may still be intact. */
export function isCorruption(error: unknown): error is StrongroomError {
  return isStrongroomError(
    error,
    "BACKUP_OBJECT_DAMAGED",
    "BACKUP_OBJECT_MISSING",
    "BACKUP_OBJECT_ARCHIVED",
  );
}

/**
 * True if none of the given KEKs opens a timeline. Nothing rewraps an old timeline when a version
 * of a KEK is retired, so this must not keep a command from its work on other timelines.
 */
export function lacksKek(error: unknown): error is StrongroomError {
  return isStrongroomError(error, "KEK_WRONG", "KEK_DISABLED");
}

/** The result of `work`, or its error if that concerns a single object. */
export function orCorruption<T>(work: Promise<T>): Promise<T | StrongroomError> {
  return work.catch((error: unknown) => {
    if (!isCorruption(error)) throw error;
    return error;
  });
}

/** All timelines that have objects, sorted by group and id. */
export async function timelinesAt(source: BackupSource): Promise<TimelineName[]> {
  const found: TimelineName[] = [];
  for (const group of await listing(source, groupsAt))
    found.push(...(await listing(source, (lister) => timelinesOf(lister, group))));
  return found;
}

/**
 * @param id - A timeline's id, or at least its first 8 digits.
 * @throws BACKUP_TIMELINE_UNKNOWN.
 */
export function timelineNamed(all: readonly TimelineName[], id: string): TimelineName {
  const found = all.filter(({ timeline }) => id.length >= 8 && timeline.startsWith(id));
  if (found.length !== 1) throw new StrongroomError("BACKUP_TIMELINE_UNKNOWN", id.slice(0, 40));
  return found[0];
}

/** Yields the results of `load` in the order of `items`, with up to `ahead` calls in flight. */
export async function* inOrder<T, U>(
  items: Iterable<T>,
  ahead: number,
  load: (item: T) => Promise<U>,
): AsyncGenerator<U> {
  const loading: Promise<U>[] = [];
  try {
    for (const item of items) {
      const result = load(item);
      // The error is thrown when the caller reaches this item, if it gets that far.
      result.catch(() => {});
      loading.push(result);
      if (loading.length >= ahead) yield await (loading.shift() as Promise<U>);
    }
    while (loading.length > 0) yield await (loading.shift() as Promise<U>);
  } finally {
    await Promise.allSettled(loading);
  }
}

/** The integers from `first` to `last`. */
export function* numbers(first: number, last: number): Generator<number> {
  for (let number = first; number <= last; number++) yield number;
}
