/**
 * Replaces the active DEK for a purpose with a new one. The first log entry adds the key, and the
 * second activates it once every live member holds it. The DEK is generated and wrapped before
 * anything is proposed, so no client waits for a KEK. If the node stops between the two entries,
 * the next rotation for that purpose uses the added key, unless it has been fenced. Hazard: a spare
 * KEK that cannot unwrap the new key would go unnoticed until it is the last one left. See
 * docs/operations/keks.md.
 * @module
 */

import { assert } from "../base/assert.ts";
import type { KeyId } from "../base/brand.ts";
import { StrongroomError } from "../base/errors.ts";
import type { ControlEvent } from "../control/history.ts";
import { keyringShare, keyringShares, requireKeyringShare } from "../control/keyring-size.ts";
import {
  pendingRotation,
  planActivation,
  planRotation,
  type RotatedPurpose,
} from "../control/planning.ts";
import { proposeChange } from "../control/start.ts";
import type { KeyRow } from "../control/state.ts";
import type { KekSet } from "../crypto/kek/kek-set.ts";
import type { Applied, RequestId } from "../replica/api/key-api.ts";
import { passGate, requireUnwrappable } from "./gate.ts";
import { awaitApplied, flushMembers, requireHeld } from "./members.ts";
import { doneBefore, type KeyRequests, reused } from "./requests.ts";

type Rotated = Applied & { readonly keyId: number };

/** The reasons of `--rotate-after` and `--rotate-on-startup`, which recur without an end. */
const routineReasons: ReadonlySet<string> = new Set(["age", "bytes", "writes", "startup"]);

export class Rotation {
  private readonly requests: KeyRequests;

  constructor(requests: KeyRequests) {
    this.requests = requests;
  }

  /** KeyOperations.rotate. */
  rotate(
    request: RequestId,
    purpose: RotatedPurpose,
    ifActive: number,
    without: readonly string[],
  ): Promise<Rotated> {
    return this.requests.mutate(
      request,
      (event) => this.known(event, purpose),
      (id) => this.once(id, purpose, ifActive, keyringShares.operator, without),
    );
  }

  /**
   * Rotates without an operator's request, at startup or by policy. Every node derives the same
   * request id from the same reason and key, so the rotation happens only once.
   */
  because(reason: string, purpose: RotatedPurpose): Promise<Rotated> {
    return this.requests.exclusive(async () => {
      const active = this.activeId(purpose);
      const request = this.requests.derived("rotate", reason, purpose, active);
      const event = this.requests.replica.control.history.find(request);
      if (event !== null) return this.known(event, purpose);
      await passGate(this.requests.replica);
      const shareMax = routineReasons.has(reason) ? keyringShares.policy : keyringShares.essential;
      const rotated = await this.once(request, purpose, active, shareMax);
      const detail = { keyId: rotated.keyId, purpose, reason };
      this.requests.replica.node.audit.note({ event: "keys", what: "rotate", detail });
      return rotated;
    });
  }

  /**
   * True if `because` created the active key for this reason, as long as the history still records
   * it.
   */
  wasBecause(reason: string, purpose: RotatedPurpose): boolean {
    const { keys, history } = this.requests.replica.control;
    const active = this.requests.replica.control.active(purpose);
    return [...keys.keys()].some((former) => {
      const event = history.find(this.requests.derived("rotate", reason, purpose, former));
      return event !== null && event.keyId === active?.id;
    });
  }

  private activeId(purpose: RotatedPurpose): number {
    const active = this.requests.replica.control.active(purpose);
    if (active === null) throw new StrongroomError("CONTROL_NOT_BOOTSTRAPPED");
    return active.id;
  }

  private known(event: ControlEvent, purpose: RotatedPurpose): Rotated {
    if (event.purpose !== purpose) throw reused(event.request);
    return { keyId: event.keyId, ...doneBefore("activate")(event) };
  }

  private async once(
    request: Buffer,
    purpose: RotatedPurpose,
    ifActive: number,
    shareMax: number,
    without: readonly string[] = [],
  ): Promise<Rotated> {
    const { control } = this.requests.replica;
    const active = control.keys.get(this.activeId(purpose));
    assert(active !== undefined);
    if (ifActive !== 0 && active.id !== ifActive)
      return { keyId: active.id, appliedIndex: active.activated, changed: false };
    const kekIds = successorKeks(active, without);
    if (pendingRotation(control, purpose, kekIds) === null)
      requireKeyringShare(keyringShare(control.keys.values()), shareMax);
    // An expired key would be copied to the new storage key, and its name logged under the new log
    // key.
    if (purpose !== "peer") await this.requests.replica.maintenance.deleteExpired();
    const keyId =
      pendingRotation(control, purpose, kekIds) ?? (await this.add(request, purpose, kekIds));
    await requireHeld(this.requests.replica, keyId);
    if (purpose === "peer") return { keyId, ...(await this.activatePeer(request, keyId, active)) };
    return { keyId, ...(await this.activate(request, keyId)) };
  }

  /**
   * Nothing is written under a peer key. A node that is down can get it only from the shared
   * storage.
   */
  private async activatePeer(request: Buffer, keyId: KeyId, active: KeyRow): Promise<Applied> {
    const { requests } = this;
    await requests.replica.clusterRole.shareKeyring();
    const change = { keyId, purpose: "peer", previous: active.id, registrations: [] } as const;
    const applied = await requests.entry({
      stamp: requests.stamp(request),
      make: (stamp) => proposeChange({ kind: "activate", ...change }, stamp),
    });
    // Nodes reject older peer keys from now on, so losing etcd, even together with this node, must
    // not undo the entry. A failed flush raises its own alarm.
    await requests.replica.flusher.flush().catch(() => {});
    await awaitApplied(requests.replica, applied.appliedIndex);
    await flushMembers(requests.replica).catch(() => {});
    return applied;
  }

  private async add(
    request: Buffer,
    purpose: RotatedPurpose,
    kekIds: readonly string[],
  ): Promise<KeyId> {
    const { requests } = this;
    const { kekSet, random, keeper } = requests.replica.node;
    const { control } = requests.replica;
    const { executor } = requests.replica;
    // A missing key file may have been restored since startup.
    if (kekIds.some((id) => kekSet.of(id) === null)) await kekSet.retry();
    const keks = kekIds.map((id) => kekSet.of(id) ?? refuseMissing(id, kekSet));
    const above = purpose === "peer" ? keeper.document.replacedPeerKey : 0;
    const plan = await planRotation(control, purpose, keks, random, above).catch(throwKekNeeded);
    executor.prepare(plan.keyId, plan.add.wrappedKeys, plan.dek.raw);
    try {
      await requireUnwrappable(requests.replica, plan.add);
      // The step's id includes the key id. An earlier attempt of this request may have added a key
      // that was since fenced or activated by another rotation.
      await requests.entry({
        stamp: requests.stamp(requests.stepOf(request, `add ${plan.keyId}`)),
        make: (stamp) => proposeChange(plan.add, stamp),
      });
    } finally {
      executor.dropPrepared();
    }
    return plan.keyId;
  }

  private async activate(request: Buffer, keyId: KeyId): Promise<Applied> {
    const { requests } = this;
    const { replica } = requests;
    const { keeper, random } = replica.node;
    const { control, session, storageKeys, store } = replica;
    // A member that loses its keyring file finds a storage key in its store's records, or in the
    // group's document. The document may not have this key yet.
    if (replica.cluster !== null && control.keys.get(keyId)?.purpose === "storage")
      await replica.flusher.flushIfPossible();
    const plan = planActivation(control, keeper.document, keyId, random);
    await keeper.raiseEpochs(plan.epochs);
    replica.executor.planned(plan.registration.salt);
    // Register before proposing the entry, because the store uses this key as soon as it is
    // applied.
    if (plan.session === null) storageKeys.registered(keyId, plan.registration.epoch);
    const applied = await requests.entry({
      stamp: requests.stamp(request),
      make: (stamp) => proposeChange(plan.activate, stamp),
      accepted: () => {
        if (plan.session === null) return;
        session.enter(plan.session);
        replica.proposer.restart();
      },
    });
    if (plan.session === null) await store.rotate();
    return applied;
  }
}

/**
 * Returns the KEKs for the new key. They are those of the active key, so that every KEK that can
 * open the data today still can after the rotation. A KEK that is configured but was never added
 * does not wrap anything until `keys rewrap` adds it to all keys.
 * @param without - The ids of KEKs that the operator excludes.
 * @throws KEK_NOT_IN_USE, KEY_LAST_WRAP.
 */
function successorKeks(active: KeyRow, without: readonly string[]): string[] {
  const ids = active.wrappedKeys.map(({ kekId }) => kekId);
  for (const id of without) if (!ids.includes(id)) throw new StrongroomError("KEK_NOT_IN_USE", id);
  const left = ids.filter((id) => !without.includes(id));
  if (left.length === 0) throw new StrongroomError("KEY_LAST_WRAP", `key ${active.id}`);
  return left;
}

/** @throws KEK_NEEDED. */
function refuseMissing(kekId: string, { broken }: KekSet): never {
  const reasons = broken.map(({ error }) => error.message).join("; ");
  throw new StrongroomError("KEK_NEEDED", `${kekId}: ${reasons || "it is not configured"}`);
}

/**
 * Turns a permanent KEK error into KEK_NEEDED, which explains the remedy. Rethrows temporary
 * errors.
 * @throws KEK_NEEDED, or `error`.
 */
function throwKekNeeded(error: unknown): never {
  const lasting = error instanceof StrongroomError && /^KEK_/.test(error.code) && !error.retryable;
  if (!lasting) throw error;
  throw new StrongroomError("KEK_NEEDED", error.message, { cause: error });
}
