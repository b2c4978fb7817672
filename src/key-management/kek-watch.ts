/**
 * Checks the KEKs of a running node. The node holds its data keys in memory, so it would not notice
 * a deleted key file or a disabled KMS key until the next start, which is too late. While the node
 * is still running, `keys rewrap --add` can save the data. See docs/operations/keks.md.
 * @module
 */
import { parseError, StrongroomError } from "../base/errors.ts";
import { wrapBinding } from "../control/deks.ts";
import { keksOfRewrap } from "../control/events.ts";
import type { KeyRow } from "../control/state.ts";
import type { KekHealth } from "../crypto/kek/health.ts";
import { isLocal } from "../crypto/kek/kek-set.ts";
import type { KekProvider } from "../crypto/kek/provider.ts";
import { missingWrapsRemedy } from "../replica/api/key-api.ts";
import type { Replica } from "../replica/replica.ts";
import { checkLockable } from "./kek-lock.ts";

/** Interval between checks of key files, and of key services that have failed. */
const localMs = 10_000;
/**
 * The interval between full checks, which include remote services and repeat outstanding alarms.
 */
const roundMs = 600_000;
/**
 * The number of replaced keys in a routine check. Years of rotations leave thousands, and checking
 * them all would use up the rate limit of a service that a starting node needs.
 */
const sampledKeysMax = 16;
/** The id of the replaced key with which the next routine check of each KEK begins. */
const nextKeyIds = new WeakMap<KekProvider, number>();

const isUsable = (row: KeyRow): boolean => row.state !== "retired";
const isWrappedBy = (row: KeyRow, id: string): boolean =>
  row.wrappedKeys.some(({ kekId }) => kekId === id);

/**
 * Returns the reason why a KEK cannot unwrap a key that it wraps, either now or after a restart.
 * Returns null if it can.
 * @throws only bugs, never a StrongroomError.
 */
export async function unwrapFailureOf(
  { control, node: { keystore } }: Replica,
  { id, purpose, wrappedKeys }: KeyRow,
  kek: KekProvider,
): Promise<StrongroomError | null> {
  const wrap = wrappedKeys.find(({ kekId }) => kekId === kek.id);
  if (wrap === undefined || control.cluster === null)
    return new StrongroomError("KEK_WRONG", `${kek.id} does not wrap key ${id}`);
  try {
    await kek.confirm?.();
    const raw = await kek.unwrap(wrap.bytes, wrapBinding(control.cluster, purpose, id));
    const same = keystore.matches(id, raw);
    raw.fill(0);
    return same ? null : new StrongroomError("KEY_WRAP_DAMAGED", `key ${id}, kek ${kek.id}`);
  } catch (error) {
    if (error instanceof StrongroomError) return error;
    throw error;
  }
}

/** The active keys, and the replaced keys whose turn it is. */
function sampleOf(rows: readonly KeyRow[], nextId = 0): KeyRow[] {
  const replaced = rows.filter(({ state }) => state !== "active").sort((a, b) => a.id - b.id);
  const inTurn = [
    ...replaced.filter(({ id }) => id >= nextId),
    ...replaced.filter(({ id }) => id < nextId),
  ];
  return [...rows.filter(({ state }) => state === "active"), ...inTurn.slice(0, sampledKeysMax)];
}

/** Checks that each KEK can wrap a key, and can unwrap the keys that it has wrapped. */
export function probeKeks(
  replica: Replica,
  scope: "all" | "sample",
  which?: (kek: KekProvider) => boolean,
): Promise<KekHealth[]> {
  const { kekSet, clock, random } = replica.node;
  const { control } = replica;
  const examine = async (kek: KekProvider): Promise<StrongroomError | null> => {
    const rows = [...control.keys.values()].filter((row) => isWrappedBy(row, kek.id));
    for (const row of scope === "all" ? rows : sampleOf(rows, nextKeyIds.get(kek))) {
      const error = await unwrapFailureOf(replica, row, kek);
      // The key may have been retired or rewrapped in the meantime.
      const fails = error !== null && isWrappedBy(row, kek.id);
      if (row.state !== "active") nextKeyIds.set(kek, fails ? row.id : row.id + 1);
      if (fails) return error;
    }
    return null;
  };
  return kekSet.probe({ clock, random, examine }, which);
}

/** The open KEKs that the key history shows to have been removed. They may have leaked. */
export function removedKekIds({ control, node }: Replica): string[] {
  const isUnused = (id: string) => !control.keys.values().some((row) => isWrappedBy(row, id));
  const wasUsed = (id: string) =>
    control.history.events
      .values()
      .some(({ kind, detail }) => kind === "rewrap" && keksOfRewrap(detail).includes(id));
  return node.kekSet.keks.map(({ id }) => id).filter((id) => isUnused(id) && wasUsed(id));
}

/** Raises an alarm for each mismatch between the configured KEKs and the wrapped keys. */
export function reportMismatch(replica: Replica): void {
  const { alarm, kekSet } = replica.node;
  const { keks } = kekSet;
  const removed = removedKekIds(replica);
  const usable = [...replica.control.keys.values()].filter(isUsable);
  const named = new Set(usable.flatMap((row) => row.wrappedKeys.map((wrap) => wrap.kekId)));
  for (const kekId of named)
    if (!keks.some((kek) => kek.id === kekId))
      alarm("kek-not-configured", `${kekId} wraps data keys, but the node cannot use it`);
  for (const kek of keks) {
    const lacking = usable.filter((row) => !isWrappedBy(row, kek.id)).map((row) => row.id);
    const todo = missingWrapsRemedy(kek.id, removed);
    if (lacking.length > 0)
      alarm("kek-wraps-missing", `${kek.id} does not wrap key ${lacking.join(", ")}: ${todo}`);
  }
}

/**
 * Applies the KEKs from a reloaded configuration. Later operations can use only these KEKs.
 * @throws KEK_NOT_CONFIGURED if keys are wrapped but no KEK is configured; KEK_SPEC_INVALID,
 *   KEK_PERMISSIONS, KEK_UNAVAILABLE. In these cases nothing has changed.
 */
export function configureKeks(replica: Replica, specs: readonly string[]): Promise<void> {
  return replica.node.keyTurns.run(async () => {
    const { kekSet, alarm } = replica.node;
    const { control } = replica;
    if (specs.length === 0 && control.bootstrapped) throw new StrongroomError("KEK_NOT_CONFIGURED");
    checkLockable({ ...replica.node.options, keks: specs });
    await kekSet.configure(specs);
    await kekSet.rereadFiles((id) => control.keys.values().some((row) => isWrappedBy(row, id)));
    for (const { error } of kekSet.broken) alarm("kek-broken", error);
    reportMismatch(replica);
  });
}

/** Maps a description of each failing KEK to the reason. */
function failing(found: readonly KekHealth[]): Map<string, string> {
  const lines = new Map<string, string>();
  for (const { id, provider, healthy, reason } of found)
    if (!healthy) lines.set(id === `${provider}:` ? reason : `${id}: ${reason}`, reason);
  return lines;
}

/** Checks the KEKs periodically, and raises an alarm when a KEK starts to fail. */
export function addKekCheckJob(replica: Replica): void {
  const { kekSet, keyTurns, clock, alarm } = replica.node;
  // Failures that persist and have been reported. Startup has reported the first ones.
  let reported: ReadonlyMap<string, string> = failing(kekSet.known());
  let roundAtMs = 0;
  replica.jobs.whileServing("kek-check", { everyMs: localMs, backoff: localMs }, async (signal) => {
    const isRound = clock.monotonicMs() >= roundAtMs;
    if (isRound && roundAtMs > 0) reported = new Map();
    if (isRound) roundAtMs = clock.monotonicMs() + roundMs;
    if (kekSet.broken.length > 0) await keyTurns.run(() => kekSet.retry());
    const failed = kekSet.known().flatMap(({ id, healthy }) => (healthy ? [] : [id]));
    const isDue = (kek: KekProvider): boolean => isRound || isLocal(kek) || failed.includes(kek.id);
    // A KEK cannot respond if a shutdown or a reload closes it during the check.
    const probed = await probeKeks(replica, "sample", isDue).catch(() => null);
    if (probed === null || signal.aborted) return;
    const found = failing(probed);
    for (const [line, reason] of found)
      if (!reported.has(line)) alarm("kek-unhealthy", parseError(reason) ?? line, line);
    reported = found;
  });
}

/** Renews the credentials that would otherwise expire while the node is running. */
export function addKekRenewalJob({ jobs, node: { kekSet } }: Replica): void {
  const due = () => kekSet.keks.filter(({ renewal }) => renewal?.isDue() === true);
  const options = { alarm: "kek-renewal-failed", isDue: () => due().length > 0 } as const;
  jobs.whileServing("kek-renewal", options, async () => {
    const results = await Promise.allSettled(due().map(({ renewal }) => renewal?.run()));
    for (const result of results) if (result.status === "rejected") throw result.reason;
  });
}
