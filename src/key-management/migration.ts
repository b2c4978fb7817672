/**
 * Encrypts an unencrypted database while clients keep writing. It creates the first keys
 * (bootstrap), encrypts the store, and encrypts the log once no plaintext segment is left. Each
 * step is one log entry, is idempotent, and resumes after a crash. Hazard: plaintext must not
 * remain in a forgotten file, such as a free log file, a half-written keyring file, or a segment
 * that the compactor finished late. See docs/operations/plaintext-to-sealed.md.
 * @module
 */

import { assert } from "../base/assert.ts";
import { StrongroomError } from "../base/errors.ts";
import { exponentialBackoff } from "../base/retry.ts";
import { moveToKeystore, wrappedDeks } from "../control/deks.ts";
import { planIncarnation, planMigration } from "../control/planning.ts";
import { proposeBootstrap, proposeChange, proposeRegistration } from "../control/start.ts";
import type { Stamp } from "../formats/codec/stamp.ts";
import type { Applied, RequestId } from "../replica/api/key-api.ts";
import { hasPlaintextEntries } from "../replica/keystate/key-usage.ts";
import { purgeLog } from "../replica/keystate/purge.ts";
import type { Replica } from "../replica/replica.ts";
import { incapacityOf } from "../replica/status.ts";
import { requireUnwrappable } from "./gate.ts";
import {
  awaitApplied,
  requireCapableMembers,
  requireEncryptedStores,
  requireKekAtMembers,
  requireKekInOtherGroups,
} from "./members.ts";
import { clearing } from "./retirement.ts";

function stampFor(replica: Replica, request: RequestId): Stamp {
  return { request: Buffer.from(request, "hex"), timeMs: replica.node.clock.nowMs() };
}

/**
 * @throws CONTROL_MEMBER_INCAPABLE with the member and the first condition that it does not meet.
 */
async function requireCapable(replica: Replica): Promise<void> {
  const missing = incapacityOf(replica);
  if (missing !== null) {
    const { nodeId } = replica.node.keeper.document;
    throw new StrongroomError("CONTROL_MEMBER_INCAPABLE", `${nodeId}: ${missing}`);
  }
  await requireCapableMembers(replica);
}

/**
 * Creates the first keys of an unencrypted database: new storage and log DEKs, and a DEK that wraps
 * the existing index key. After this step, only old log files contain the index key in plaintext.
 * @throws KEK_* from the providers; CONTROL_MEMBER_INCAPABLE.
 */
export function bootstrap(replica: Replica, request: RequestId): Promise<Applied> {
  return replica.node.keyTurns.run(async () => {
    const { keeper, kekSet, random, keystore } = replica.node;
    const { keks } = kekSet;
    const { control, session, storageKeys, store } = replica;
    if (control.bootstrapped) return { appliedIndex: control.bootstrapIndex, changed: false };
    if (keks.length === 0) throw new StrongroomError("KEK_NOT_CONFIGURED");
    // As on a first start, every configured KEK must wrap the first keys.
    await kekSet.retry();
    const [broken] = kekSet.broken;
    if (broken !== undefined) throw broken.error;
    await requireCapable(replica);
    const kekIds = keks.map(({ id }) => id);
    await requireKekAtMembers(replica, kekIds);
    await requireKekInOtherGroups(replica, kekIds);
    const { document, deks } = await planMigration(control, keeper.document, keks, random);
    // The new log key signs the entry. The keystore already holds the index key.
    const fresh = deks.filter(({ purpose }) => purpose !== "index");
    for (const { purpose, raw } of deks) if (purpose === "index") raw.fill(0);
    moveToKeystore(fresh, keystore);
    try {
      await requireUnwrappable(replica, wrappedDeks(document.keys)[0]);
      const incarnation = planIncarnation(control, document, random);
      const { log, storage } = incarnation;
      assert(storage !== null);
      keeper.plan(incarnation.epochs);
      replica.executor.planned(log.salt);
      replica.executor.planned(storage.salt);
      storageKeys.registered(storage.dek, storage.epoch);
      const proposal = proposeBootstrap(document, incarnation, false, stampFor(replica, request));
      const appliedIndex = await replica.propose(proposal, incarnation.session, () => {
        session.enter(incarnation.session);
        replica.proposer.restart();
      });
      // The store now has a MAC key. Rotate, so that its manifest authenticates the plaintext
      // segments.
      await store.rotate();
      // The bootstrap cannot be undone, so one store should have it in case etcd loses it.
      await replica.flusher.flush();
      return { appliedIndex, changed: true };
    } catch (error) {
      if (!control.bootstrapped) for (const { keyId } of fresh) keystore.drop(keyId);
      throw error;
    }
  });
}

/**
 * Encrypts every segment that is started from now on. The bootstrap or the startup has already
 * registered this incarnation under the storage key, so the registration is durable before the
 * first envelope.
 * @throws CONTROL_NOT_BOOTSTRAPPED, CONTROL_MEMBER_INCAPABLE.
 */
export function enableStorage(replica: Replica, request: RequestId): Promise<Applied> {
  return replica.node.keyTurns.run(async () => {
    const { control } = replica;
    if (!control.bootstrapped) throw new StrongroomError("CONTROL_NOT_BOOTSTRAPPED");
    if (control.storageCutover > 0) return { appliedIndex: control.storageCutover, changed: false };
    await requireCapable(replica);
    // The cutover waits for the current flush, so flushing now keeps that wait short. It also puts
    // the keys into every store, so that losing etcd cannot undo the bootstrap.
    await clearing(replica).flush();
    const proposal = proposeChange({ kind: "enable-storage" }, stampFor(replica, request));
    const appliedIndex = await replica.propose(proposal, null);
    // The next command should find the other nodes ready.
    await awaitApplied(replica, appliedIndex);
    return { appliedIndex, changed: true };
  });
}

/**
 * Encrypts all log entries after this one. A new session starts in a new log file, after which the
 * plaintext entries are flushed and truncated, and their files are deleted.
 * @throws CONTROL_CUTOVER_ORDER while plaintext segments remain on any node;
 *   CONTROL_NOT_BOOTSTRAPPED; CONTROL_MEMBER_INCAPABLE; ENCRYPTION_NODE_DOWN; CLEARING_INCOMPLETE
 *   if etcd still has plaintext entries, which the leader keeps trying to delete.
 */
export function enableLog(replica: Replica, request: RequestId): Promise<Applied> {
  return replica.node.keyTurns.run(async () => {
    const { control, log } = replica;
    if (!control.bootstrapped) throw new StrongroomError("CONTROL_NOT_BOOTSTRAPPED");
    const changed = control.logCutover === 0;
    if (changed) {
      requireNothingClear(replica);
      await requireCapable(replica);
      await requireEncryptedStores(replica);
      // Delete the free files first, so that clients do not have to wait for that during the
      // cutover.
      await log.retireFiles();
      const proposal = proposeChange({ kind: "enable-log" }, stampFor(replica, request));
      await replica.propose(proposal, null);
      await beginSession(replica);
    }
    if (replica.cluster === null) await dropClearEntries(replica);
    else if (hasPlaintextEntries(control, log)) await purgeLog(clearing(replica));
    // A new node that is started with `--encryption on` needs a document with both cutovers.
    await replica.clusterRole.shareKeyring();
    return { appliedIndex: control.logCutover, changed };
  });
}

function requireNothingClear({ control, store }: Replica): void {
  if (control.storageCutover === 0)
    throw new StrongroomError("CONTROL_CUTOVER_ORDER", "run enable-storage first");
  const { keys, damage: corruption } = store.stats();
  const clear = keys.find(({ keyId }) => keyId === 0);
  if (clear === undefined) return;
  const left = `${clear.segments} unencrypted segments with ${clear.bytes} bytes are left`;
  const unread = corruption.length === 0 ? "" : `; corrupted: ${corruption.join("; ")}`;
  throw new StrongroomError("CONTROL_CUTOVER_ORDER", `${left}: run keys rewrite 0 first${unread}`);
}

/** Starts a session in which every entry is sealed. Its first entry moves the log to a new file. */
async function beginSession(replica: Replica): Promise<void> {
  const { keeper, random } = replica.node;
  const { control, session } = replica;
  const incarnation = planIncarnation(control, keeper.document, random);
  const { dek, epoch, salt } = incarnation.log;
  await keeper.raiseEpochs(new Map([[dek, epoch]]));
  replica.executor.planned(salt);
  await replica.propose(proposeRegistration(incarnation, "log"), incarnation.session, () => {
    session.enter(incarnation.session);
    replica.proposer.restart();
  });
}

/** After a failure, the next flush or restart deletes the files. */
async function dropClearEntries(replica: Replica): Promise<void> {
  const { alarm } = replica.node;
  const { log, store } = replica;
  if (!log.holdsRetiredFiles) return;
  try {
    await replica.flusher.flush();
    await log.truncate((store.durable.appliedIndex + 1) as never);
  } catch (error) {
    alarm("log-truncate", error as Error);
  }
}

/**
 * Deletes the plaintext entries that are left in a shared log after its cutover, because
 * `enable-log` was interrupted, or was run by a version that did not delete them.
 */
export function addPlaintextPurgeJob(replica: Replica): void {
  const { control, cluster, jobs, node } = replica;
  if (cluster === null || control.bornEncrypted) return;
  const isDue = (): boolean => hasPlaintextEntries(control, cluster);
  const options = { isDue, backoff: exponentialBackoff(5000, 60_000), alarm: "clearing" } as const;
  jobs.whileLeading("plaintext-purge", options, () =>
    node.keyTurns.run(async () => {
      if (isDue()) await purgeLog(clearing(replica));
    }),
  );
}
