/**
 * Encrypts an unencrypted database while clients write. The steps are: create the first keys
 * (bootstrap), seal the store, and, once no plaintext segment is left, seal the log. Each step is
 * one log entry, can be repeated, and continues after a crash. Hazard: plaintext must not remain in
 * a forgotten file, such as a free log file, a half-written sidecar, or a segment that the
 * compactor finished late. docs/operations/plaintext-to-sealed.md.
 * @module
 */
import { assert } from "../base/assert.ts";
import { StrongroomError } from "../base/errors.ts";
import { moveToKeystore } from "../control/deks.ts";
import { planIncarnation, planMigration } from "../control/planning.ts";
import { proposeBootstrap, proposeChange, proposeRegistration } from "../control/start.ts";
import type { Stamp } from "../formats/codec/stamp.ts";
import type { Applied, RequestId } from "../replica/api/key-api.ts";
import type { GroupRuntime } from "../replica/replica.ts";
import { incapacityOf } from "../replica/status.ts";
import { needCapableMembers } from "./members.ts";

function stampFor(runtime: GroupRuntime, request: RequestId): Stamp {
  return { request: Buffer.from(request, "hex"), timeMs: runtime.node.clock.nowMs() };
}

/** @throws CONTROL_MEMBER_INCAPABLE with the first missing condition and the member. */
async function needCapable(runtime: GroupRuntime): Promise<void> {
  const missing = incapacityOf(runtime);
  if (missing !== null) {
    const { nodeId } = runtime.node.keeper.document;
    throw new StrongroomError("CONTROL_MEMBER_INCAPABLE", `${nodeId}: ${missing}`);
  }
  await needCapableMembers(runtime);
}

/**
 * Creates the first keys of an unencrypted database: new storage and log DEKs, and a DEK that wraps
 * the existing index key. After this step only old log files contain the index key in plaintext.
 * @throws KEK_* of the providers; CONTROL_MEMBER_INCAPABLE.
 */
export function bootstrap(runtime: GroupRuntime, request: RequestId): Promise<Applied> {
  return runtime.node.keyTurns.run(async () => {
    const { keeper, kekSet, random, keystore } = runtime.node;
    const { keks } = kekSet;
    const { state, session, port, store } = runtime.deps;
    if (state.bootstrapped) return { appliedIndex: state.bootstrapIndex, changed: false };
    if (keks.length === 0) throw new StrongroomError("KEK_NOT_CONFIGURED");
    // As at a first start, every configured KEK must wrap the first keys.
    await kekSet.retry();
    const [broken] = kekSet.broken;
    if (broken !== undefined) throw broken.error;
    await needCapable(runtime);
    const { document, deks } = await planMigration(state, keeper.document, keks, random);
    // The new log key signs the entry. The keystore already holds the index key.
    const fresh = deks.filter(({ purpose }) => purpose !== "index");
    for (const { purpose, raw } of deks) if (purpose === "index") raw.fill(0);
    moveToKeystore(fresh, keystore);
    try {
      const load = planIncarnation(state, document, random);
      const { log, storage } = load;
      assert(storage !== null);
      keeper.plan(load.epochs);
      runtime.executor.planned(log.salt);
      runtime.executor.planned(storage.salt);
      port.registered(storage.dek, storage.epoch);
      const proposal = proposeBootstrap(document, load, false, stampFor(runtime, request));
      const appliedIndex = await runtime.propose(proposal, load.session, () => {
        session.enter(load.session);
        runtime.proposer.restart();
      });
      // The store now has a MAC key. Rotate, so that its manifest authenticates the plaintext
      // segments.
      await store.rotate();
      return { appliedIndex, changed: true };
    } catch (error) {
      if (!state.bootstrapped) for (const { keyId } of fresh) keystore.drop(keyId);
      throw error;
    }
  });
}

/**
 * Seals every segment that is started from now on. The registry already holds this incarnation
 * under the storage key, since the bootstrap or the start. It is therefore durable before the first
 * envelope.
 * @throws CONTROL_NOT_BOOTSTRAPPED, CONTROL_MEMBER_INCAPABLE.
 */
export function enableStorage(runtime: GroupRuntime, request: RequestId): Promise<Applied> {
  return runtime.node.keyTurns.run(async () => {
    const { state } = runtime.deps;
    if (!state.bootstrapped) throw new StrongroomError("CONTROL_NOT_BOOTSTRAPPED");
    if (state.storageCutover > 0) return { appliedIndex: state.storageCutover, changed: false };
    await needCapable(runtime);
    // The cutover waits for the current flush. Flush now, so that this wait is short.
    await runtime.flusher.flush();
    const proposal = proposeChange({ kind: "enable-storage" }, stampFor(runtime, request));
    const appliedIndex = await runtime.propose(proposal, null);
    return { appliedIndex, changed: true };
  });
}

/**
 * Seals all log entries after this one. A new session starts in a new log file. Then the plaintext
 * entries are flushed and truncated, and their files deleted.
 * @throws CONTROL_CUTOVER_ORDER while plaintext segments are left; CONTROL_NOT_BOOTSTRAPPED;
 *   CONTROL_MEMBER_INCAPABLE.
 */
export function enableLog(runtime: GroupRuntime, request: RequestId): Promise<Applied> {
  return runtime.node.keyTurns.run(async () => {
    const { state, log } = runtime.deps;
    if (!state.bootstrapped) throw new StrongroomError("CONTROL_NOT_BOOTSTRAPPED");
    const changed = state.logCutover === 0;
    if (changed) {
      needNothingClear(runtime);
      await needCapable(runtime);
      // Delete free files first, so that clients do not wait for it during the cutover.
      await log.retireFiles();
      const proposal = proposeChange({ kind: "enable-log" }, stampFor(runtime, request));
      await runtime.propose(proposal, null);
      await beginSession(runtime);
    }
    await dropClearEntries(runtime);
    return { appliedIndex: state.logCutover, changed };
  });
}

function needNothingClear({ deps: { state, store } }: GroupRuntime): void {
  if (state.storageCutover === 0)
    throw new StrongroomError("CONTROL_CUTOVER_ORDER", "run enable-storage first");
  const { keys, damage } = store.stats();
  const clear = keys.find(({ keyId }) => keyId === 0);
  if (clear === undefined) return;
  const left = `${clear.segments} unencrypted segments with ${clear.bytes} bytes are left`;
  const unread = damage.length === 0 ? "" : `; damaged: ${damage.join("; ")}`;
  throw new StrongroomError("CONTROL_CUTOVER_ORDER", `${left}: run keys rewrite 0 first${unread}`);
}

/** Starts a session in which every entry is sealed. Its first entry moves the log to a new file. */
async function beginSession(runtime: GroupRuntime): Promise<void> {
  const { keeper, random } = runtime.node;
  const { state, session } = runtime.deps;
  const load = planIncarnation(state, keeper.document, random);
  const { dek, epoch, salt } = load.log;
  await keeper.raiseEpochs(new Map([[dek, epoch]]));
  runtime.executor.planned(salt);
  await runtime.propose(proposeRegistration(load, "log"), load.session, () => {
    session.enter(load.session);
    runtime.proposer.restart();
  });
}

/** After a failure the next flush or the next start deletes the files. */
async function dropClearEntries(runtime: GroupRuntime): Promise<void> {
  const { alarm } = runtime.node;
  const { log, store } = runtime.deps;
  if (!log.holdsRetiredFiles) return;
  try {
    await runtime.flusher.flush();
    await log.truncate((store.durable.appliedIndex + 1) as never);
  } catch (error) {
    alarm("log-truncate", (error as Error).message);
  }
}
