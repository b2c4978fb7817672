/**
 * Performs the effects of control entries. The effects must be durable before the entry counts as
 * applied, for its proposer and for the store. The executor unwraps new DEKs into the keystore,
 * writes the keyring file, and then drops retired keys. Later commands wait only for the first step
 * (docs/design/keys.md#key-changes). The executor retries while a KEK service is unreachable or
 * the disk is full. Every other error halts the group.
 * @module
 */

import type { Alarm } from "../../base/alarm.ts";
import { equalBytes } from "../../base/bytes.ts";
import { isStrongroomError, StrongroomError } from "../../base/errors.ts";
import type { Scheduler } from "../../base/ports.ts";
import { exponentialBackoff, type RetryPolicy, retry, stoppable } from "../../base/retry.ts";
import { applyControl, readSkip } from "../../control/apply.ts";
import {
  bootstrapDeks,
  type Kek,
  moveToKeystore,
  unwrapDek,
  type WrappedDek,
} from "../../control/deks.ts";
import type { KeyringFileKeeper } from "../../control/keeper.ts";
import type { VerifyMac } from "../../control/macs.ts";
import type { ControlResult } from "../../control/outcome.ts";
import { proposerOf } from "../../control/registry.ts";
import type { ControlState, KeyRow } from "../../control/state.ts";
import type { Keystore } from "../../crypto/keystore.ts";
import { bootstrapIn, type ControlOpcode, controlOpcodes } from "../../formats/codec/control.ts";
import type { EntryHeader, EntryTurn } from "../../formats/codec/log-entry.ts";
import { sameWrappedKeys, type WrappedKey } from "../../formats/codec/wrapped-keys.ts";
import { isDiskFull } from "../../formats/files/batch-file.ts";
import type { ControlApplier } from "../../state/machine/ports.ts";
import type { GroupLog } from "../../storage/log/group-log.ts";
import type { SegmentStore } from "../../storage/store/segments/store.ts";

const backoff = exponentialBackoff(200, 10_000);
/** Only the newest incarnations can still be waiting for their registration. */
const plannedMax = 256;

/** The error code that is reported for each cause while the executor waits for disk space. */
const fullCodes = {
  keyringFile: "SIDECAR_DISK_FULL",
  storage: "STORE_DISK_FULL",
  log: "LOG_DISK_FULL",
} as const;

interface ControlExecutorDeps {
  readonly state: ControlState;
  readonly keystore: Keystore;
  readonly keeper: KeyringFileKeeper;
  readonly keks: readonly Kek[];
  readonly verify: VerifyMac;
  readonly scheduler: Scheduler;
  readonly nodeId: string;
  readonly alarm: Alarm;
  /** True once the node has been asked to stop, even during startup. */
  readonly stopping: () => boolean;
  /** `isOwn` is true for the session in which this process proposes. */
  readonly session: { isOwn(session: bigint): boolean; forget(keyId: number): void };
  /** Called before a retired key is dropped. @throws if this node's store still needs it. */
  readonly retiring: (keyId: number) => void;
  /** Lets the store and the log prepare for their cutover before the keyring file records it. */
  readonly store: Pick<SegmentStore, "cutover">;
  readonly log: Pick<GroupLog, "forbidReuse">;
}

export class ControlExecutor implements ControlApplier {
  /** True from the time a control entry is applied until its effects are durable. */
  effectsPending = false;
  /** True while the effects wait for disk space or for a KEK. */
  waiting = false;
  private readonly deps: ControlExecutorDeps;
  private result: ControlResult | null = null;
  private stopped = false;
  /** The incarnations that this process has planned, used to recognize their registrations. */
  private readonly own: { readonly salt: Uint8Array; readonly passing: readonly string[] }[] = [];
  private readonly prepared = new Map<
    number,
    { wrappedKeys: readonly WrappedKey[]; raw: Buffer }
  >();

  constructor(deps: ControlExecutorDeps) {
    this.deps = deps;
  }

  /**
   * Must be called before the incarnation with this salt is proposed. If it is rejected, the node
   * halts.
   * @param passing - Codes of refusals after which the caller registers another incarnation.
   */
  planned(salt: Uint8Array, passing: readonly string[] = []): void {
    if (this.own.push({ salt, passing }) > plannedMax) this.own.shift();
  }

  proposerOf(header: EntryTurn): bigint {
    return proposerOf(this.deps.state, header);
  }

  applyControl(index: number, header: EntryHeader, code: number, body: Buffer): void {
    const { state, verify } = this.deps;
    const opcode = code as ControlOpcode;
    const result = applyControl(state, { index, header, opcode, body }, verify);
    const { outcome } = result;
    if (outcome.kind === "halt") throw new StrongroomError(outcome.code, outcome.detail);
    this.result = result;
    this.effectsPending = true;
  }

  /** Parses an authentic skip entry before it is applied. Returns the entry that it skips. */
  skipIn(index: number, header: EntryHeader, body: Buffer) {
    const { state, verify } = this.deps;
    return readSkip(state, { index, header, opcode: controlOpcodes.keyChange, body }, verify);
  }

  /** Called when an entry was skipped. Discards its partial result. */
  passed(index: number): void {
    this.result = null;
    this.effectsPending = false;
    this.deps.alarm("entry-skipped", `entry ${index}`);
  }

  /**
   * The reason why the last entry was rejected, or null if its change took effect, either now or
   * earlier.
   */
  refusal(): StrongroomError | null {
    const outcome = this.result?.outcome;
    if (outcome?.kind === "refused") return new StrongroomError(outcome.code, outcome.detail);
    if (outcome?.kind !== "noop") return null;
    if (!outcome.alarm) return null;
    return new StrongroomError("NODE_ENTRY_REFUSED", outcome.reason);
  }

  /** True if the last entry made its change, and false if the change had already been made. */
  get accepted(): boolean {
    return this.result?.outcome.kind === "accepted";
  }

  /** Index of an earlier entry that made the same change, or 0 if none is known. */
  get before(): number {
    const outcome = this.result?.outcome;
    return outcome?.kind === "noop" ? outcome.first : 0;
  }

  /**
   * Keeps the DEK that this node is about to add, so that applying the entry needs no KEK. The DEK
   * is used only if the entry has the same wrapped keys. A second DEK with the same id replaces the
   * first.
   * @param raw - Owned by the executor from now on, which zeroes it.
   */
  prepare(keyId: number, wrappedKeys: readonly WrappedKey[], raw: Buffer): void {
    this.prepared.get(keyId)?.raw.fill(0);
    this.prepared.set(keyId, { wrappedKeys, raw });
  }

  /** Zeroes DEKs that no entry used. Call at the end of a key operation. */
  dropPrepared(): void {
    for (const { raw } of this.prepared.values()) raw.fill(0);
    this.prepared.clear();
  }

  /** Moves the prepared DEK into the keystore. Returns false if a KEK must unwrap the key. */
  private takePrepared(row: KeyRow): boolean {
    const prepared = this.prepared.get(row.id);
    if (prepared === undefined) return false;
    this.prepared.delete(row.id);
    const same = sameWrappedKeys(prepared.wrappedKeys, row.wrappedKeys);
    if (same) this.deps.keystore.add(row.id, row.purpose, prepared.raw);
    prepared.raw.fill(0);
    return same;
  }

  /** Performs the effects that later entries may need. `persistKeyringFile` does the rest. */
  async applyKeyEffects(): Promise<void> {
    const { result, deps } = this;
    if (result === null) return;
    const { outcome, effects } = result;
    if (outcome.kind === "noop" && outcome.alarm) deps.alarm("control-noop", outcome.reason);
    if (outcome.kind === "refused")
      deps.alarm("control-refused", new StrongroomError(outcome.code), `[${outcome.code}]`);
    for (const { registration, code, detail } of effects.refusedLoads)
      if (
        this.own.some(
          (one) => equalBytes(one.salt, registration.salt) && !one.passing.includes(code),
        )
      )
        throw new StrongroomError(code, detail);
    const { clearIndexKey } = effects;
    if (clearIndexKey !== null)
      deps.keystore.add(clearIndexKey.keyId, "index", Buffer.from(clearIndexKey.raw));
    for (const keyId of effects.unwrap) await this.unwrap(keyId);
    if (effects.cutover !== null) await this.cutOver(effects.cutover);
    for (const session of effects.closed)
      if (deps.session.isOwn(session) && effects.opened.length === 0)
        throw new StrongroomError("WRITER_SUPERSEDED");
  }

  /**
   * Writes the keyring file, and drops retired keys. In the meantime commands may be applied, but
   * control entries may not. Until it resolves, no store commit may include the entry
   * (`effectsPending`). If the node crashes before then, it replays the entry from the log at
   * startup.
   */
  async persistKeyringFile(): Promise<void> {
    const { result, deps } = this;
    for (const keyId of result?.effects.forget ?? []) deps.retiring(keyId);
    if (result?.effects.keyringFile === true) await this.writeKeyringFile();
    for (const keyId of result?.effects.forget ?? []) {
      deps.keystore.drop(keyId);
      deps.session.forget(keyId);
    }
    this.effectsPending = false;
  }

  /** Aborts all waits with an error. The work is redone at the next start. */
  stop(): void {
    this.stopped = true;
    this.dropPrepared();
  }

  /** Sets `waiting` from the first failure on. @throws NODE_STOPPING. */
  private retryEffect(
    policy: Omit<RetryPolicy, "backoff">,
    effect: () => Promise<void>,
  ): Promise<void> {
    const scheduler = stoppable(this.deps.scheduler, () => this.stopped || this.deps.stopping());
    const delay = (ms: number): Promise<void> => {
      this.waiting = true;
      return scheduler.delay(ms);
    };
    return retry({ scheduler: { delay } }, { ...policy, backoff }, effect).finally(() => {
      this.waiting = false;
    });
  }

  private writeKeyringFile(): Promise<void> {
    const { keeper, state, nodeId } = this.deps;
    return this.withRoom("keyringFile", () => keeper.follow(state, nodeId));
  }

  private cutOver(of: "storage" | "log"): Promise<void> {
    const { state, store, log } = this.deps;
    return this.withRoom(of, async () => {
      if (state.bornEncrypted) return;
      if (of === "storage") await store.cutover();
      else log.forbidReuse();
    });
  }

  /** Retries while the disk is full. */
  private withRoom(of: keyof typeof fullCodes, work: () => Promise<void>): Promise<void> {
    const retryIf = (error: Error): boolean =>
      isStrongroomError(error, "STORE_DISK_FULL", "LOG_DISK_FULL") || isDiskFull(error);
    const onRetry = (error: Error): void => {
      const isCoded = isStrongroomError(error, "STORE_DISK_FULL", "LOG_DISK_FULL");
      const full = isCoded ? error : new StrongroomError(fullCodes[of]);
      const what = of === "keyringFile" ? "encryption/keys.json" : `enabling ${of} encryption`;
      this.deps.alarm(
        "disk-full",
        full,
        `${what} is waiting for free disk space: ${full.explain()}`,
      );
    };
    return this.retryEffect({ retryIf, onRetry }, work);
  }

  /**
   * Unwraps the keys that are missing from the keystore, for example after starting with an older
   * keyring file.
   */
  async unwrapMissing(): Promise<void> {
    for (const { id, state } of this.deps.state.keys.values())
      if (state !== "retired") await this.unwrap(id);
  }

  /**
   * Adds the keys of a bootstrap entry to the keystore before it is applied, because one of them
   * verifies its MAC. Does nothing for other entries.
   */
  async openBootstrapKeys(entry: Buffer): Promise<void> {
    const { state, keystore } = this.deps;
    if (state.bootstrapped) return;
    const bootstrap = bootstrapIn(entry);
    if (bootstrap === null) return;
    for (const key of bootstrapDeks(bootstrap))
      if (!keystore.has(key.keyId)) await this.open(key, bootstrap.cluster);
  }

  private async unwrap(keyId: number): Promise<void> {
    const { state, keystore } = this.deps;
    if (keystore.has(keyId)) return;
    const row = state.keys.get(keyId);
    if (row === undefined || state.cluster === null)
      throw new StrongroomError("CRYPTO_KEY_UNKNOWN");
    if (this.takePrepared(row)) return;
    await this.open(
      { keyId: row.id, purpose: row.purpose, wrappedKeys: row.wrappedKeys },
      state.cluster,
    );
  }

  /** Unwraps a DEK into the keystore. Retries while no KEK can be reached. */
  private open(key: WrappedDek, cluster: Uint8Array): Promise<void> {
    const { keystore, keks, alarm } = this.deps;
    const onRetry = (error: Error): void =>
      alarm("kek-unavailable", error, `key ${key.keyId}: ${error.message}`);
    return this.retryEffect({ onRetry }, async () => {
      const raw = await unwrapDek(key, cluster, keks);
      moveToKeystore([{ keyId: key.keyId, purpose: key.purpose, raw }], keystore);
    });
  }
}
