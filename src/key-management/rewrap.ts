/**
 * Adds, removes and replaces KEKs while the node is serving, without touching the data. Each key
 * gets one log entry that lists the wrapped keys it replaces, so that retrying an interrupted
 * request completes it. Hazard: a key is lost if its last working wrapped copy is removed. Every
 * new copy is therefore unwrapped and compared before it is proposed, and a copy is removed only
 * after another of this node's KEKs has unwrapped the key. See docs/operations.
 * @module
 */

import { StrongroomError } from "../base/errors.ts";
import { retry, stoppable } from "../base/retry.ts";
import { availableFirst, wrapDek } from "../control/deks.ts";
import { keksOfRewrap, newestKek } from "../control/events.ts";
import { keyringShare, keyringShares, requireKeyringShare } from "../control/keyring-size.ts";
import { proposeChange } from "../control/start.ts";
import type { KeyRow } from "../control/state.ts";
import { rateLimitRetries } from "../crypto/kek/kek-retry.ts";
import type { KekProvider } from "../crypto/kek/provider.ts";
import { wrappedKeysDigest } from "../formats/codec/key-change.ts";
import { type WrappedKey, wrappedKeysPerKeyMax } from "../formats/codec/wrapped-keys.ts";
import type { Applied, RequestId } from "../replica/api/key-api.ts";
import { requireBackupOpens, rewrapBackup } from "./backup-keys.ts";
import { unwrapFailureOf } from "./kek-watch.ts";
import { alignMemberFiles, requireMemberFilesOpen } from "./member-files.ts";
import { requireAllRunning, requireKekAtMembers } from "./members.ts";
import { purgeRemovedWrappedKeys, requireRemovalAtMembers } from "./removed-wrapped-keys.ts";
import { doneBefore, type KeyRequests } from "./requests.ts";

/**
 * The timeout is long, because rewrapping calls KEK services for every key and the purge copies
 * segments.
 */
const rewrapMsMax = 600_000;
type WithKek = Applied & { readonly kekId: string };

/** Returns a key's new wrapped copies, or null if they do not change. */
type Rewrap = (row: KeyRow) => Promise<readonly WrappedKey[] | null>;

export class Rewrapping {
  private readonly requests: KeyRequests;

  constructor(requests: KeyRequests) {
    this.requests = requests;
  }

  /** KeyOperations.addKek. */
  add(request: RequestId, name: string): Promise<WithKek> {
    return this.withNew(request, name, (kek) => async (row) => {
      const wrap = await this.wrapBy(row, kek);
      return wrap === null ? null : [...without(row, kek.id), wrap];
    });
  }

  /**
   * Implements `KeyOperations.replaceKek`. One entry per key swaps the wrapped copies, so that no
   * key is ever without both. If the two KEKs are the same, the keys are rewrapped under its newest
   * version in the service.
   */
  replace(
    request: RequestId,
    kekId: string,
    name: string,
    ignoreBackup: boolean,
  ): Promise<WithKek> {
    const wanted = (kek: KekProvider): Rewrap => {
      this.requireKnown(kekId);
      if (kek.id === kekId)
        return async (row) => [...without(row, kekId), await this.freshWrap(row, kek)];
      return async (row) => {
        const wrap = await this.wrapBy(row, kek);
        const others = without(row, kekId, kek.id);
        if (wrap !== null) return [...others, wrap];
        return others.length + 1 === row.wrappedKeys.length
          ? null
          : [...others, wrapOf(row, kek.id)];
      };
    };
    return this.withNew(request, name, wanted, kekId, ignoreBackup);
  }

  /**
   * Implements `KeyOperations.removeKek`.
   * @throws KEY_LAST_WRAP, KEK_NOT_IN_USE, BACKUP_NEEDS_KEK.
   */
  async remove(request: RequestId, kekId: string, ignoreBackup: boolean): Promise<Applied> {
    const { requests } = this;
    const applied = await requests.mutate(
      request,
      doneBefore("rewrap"),
      async (id) => {
        this.requireKnown(kekId);
        for (const [nth, row] of this.rows()
          .filter((one) => names(one, kekId))
          .entries())
          await this.retrying(() => this.requireAnother(row, kekId, nth > 0));
        if (!ignoreBackup) await requireBackupOpens(requests.replica, kekId);
        const rewrapped = await this.rewrap(id, async (row) =>
          names(row, kekId) ? without(row, kekId) : null,
        );
        requests.replica.node.kekSet.remove(kekId);
        await purgeRemovedWrappedKeys(requests.replica);
        return rewrapped;
      },
      rewrapMsMax,
    );
    return this.removed(applied, ignoreBackup ? undefined : kekId);
  }

  /**
   * Leaves each key wrapped by exactly this node's KEKs. A restored database's original KEKs may be
   * gone, or may have leaked.
   */
  async adopt(request: Buffer): Promise<void> {
    const { replica } = this.requests;
    await this.rewrap(request, async (row) => {
      const wrappedKeys: WrappedKey[] = [];
      for (const kek of replica.node.kekSet.keks)
        wrappedKeys.push((await this.wrapBy(row, kek)) ?? wrapOf(row, kek.id));
      const isSame =
        wrappedKeys.length === row.wrappedKeys.length &&
        wrappedKeys.every((w) => row.wrappedKeys.includes(w));
      return isSame ? null : wrappedKeys;
    });
  }

  /**
   * Applies the change to the backup, etcd and the member files. A retry also completes an
   * interrupted purge.
   * @param gone - The id of the KEK whose old wrapped keys must be removed from the backup.
   */
  private async cleared<T extends Applied>(applied: T, gone: string | undefined): Promise<T> {
    const { requests } = this;
    // A new KEK can rebuild a lost keyring file only once the store and its manifest have its keys.
    await requests.replica.flusher.flushIfPossible();
    if (!applied.changed)
      await requests.exclusive(() => purgeRemovedWrappedKeys(requests.replica), rewrapMsMax);
    await requests.exclusive(() => rewrapBackup(requests.replica, gone), rewrapMsMax);
    await requests.replica.clusterRole.shareKeyring();
    await alignMemberFiles(requests.replica);
    return applied;
  }

  /** Like `cleared`. An append-only backup always fails that, which must not hide a late node. */
  private removed<T extends Applied>(applied: T, gone: string | undefined): Promise<T> {
    return this.cleared(applied, gone).finally(() =>
      requireRemovalAtMembers(this.requests.replica),
    );
  }

  /** @param replacedId - The id of the KEK that the new one replaces, or null if there is none. */
  private async withNew(
    request: RequestId,
    name: string,
    wanted: (kek: KekProvider) => Rewrap,
    replacedId: string | null = null,
    ignoreBackup = true,
  ): Promise<WithKek> {
    const { kekSet } = this.requests.replica.node;
    const applied = await this.requests.mutate(
      request,
      (event) => ({ ...doneBefore("rewrap")(event), kekId: newestKek(event.detail) }),
      async (id) => {
        const opened = await kekSet.openNamed(name);
        // A newly opened KEK may use a newer version of its key.
        const kek = opened.id === replacedId ? opened : (kekSet.of(opened.id) ?? opened);
        if (kek !== opened) opened.close();
        try {
          const change = wanted(kek);
          if (replacedId !== null && !ignoreBackup)
            await requireBackupOpens(this.requests.replica, replacedId, kek);
          const done = await this.rewrap(id, change);
          if (replacedId !== null && replacedId !== kek.id) kekSet.remove(replacedId);
          kekSet.put(kek);
          await purgeRemovedWrappedKeys(this.requests.replica);
          return { ...done, kekId: kek.id };
        } catch (error) {
          if (kekSet.of(kek.id) !== kek) kek.close();
          throw error;
        }
      },
      rewrapMsMax,
    );
    const gone = replacedId === null || ignoreBackup ? undefined : replacedId;
    const removes = replacedId !== null && replacedId !== applied.kekId;
    return removes ? this.removed(applied, gone) : this.cleared(applied, gone);
  }

  private rows(): KeyRow[] {
    const { keys } = this.requests.replica.control;
    return [...keys.values()].filter((row) => row.state !== "retired");
  }

  /** A removed KEK counts, so that repeating its removal completes a purge that has failed. */
  private requireKnown(kekId: string): void {
    const { node, control } = this.requests.replica;
    if (node.kekSet.of(kekId) !== null || this.rows().some((row) => names(row, kekId))) return;
    for (const { kind, detail } of control.history.events.values())
      if (kind === "rewrap" && keksOfRewrap(detail).includes(kekId)) return;
    throw new StrongroomError("KEK_NOT_IN_USE", kekId);
  }

  private retrying<T>(work: () => Promise<T>): Promise<T> {
    const { node, state } = this.requests.replica;
    const scheduler = stoppable(node.scheduler, () => state.isStopping || node.stopping());
    return retry({ clock: node.clock, scheduler }, rateLimitRetries, work);
  }

  /** Wraps all keys before the first entry is proposed, so that a failing KEK changes nothing. */
  private async rewrap(request: Buffer, wanted: Rewrap): Promise<Applied> {
    const { requests } = this;
    const { control } = requests.replica;
    const changes: { row: KeyRow; wrappedKeys: readonly WrappedKey[]; replaces: Buffer }[] = [];
    for (const [nth, row] of this.rows().entries()) {
      const wrappedKeys = await (nth === 0 ? wanted(row) : this.retrying(() => wanted(row)));
      if (wrappedKeys === null) continue;
      if (wrappedKeys.length > wrappedKeysPerKeyMax)
        throw new StrongroomError(
          "KEY_OPERATION_UNAVAILABLE",
          `at most ${wrappedKeysPerKeyMax} KEKs are allowed`,
        );
      const kekIds = wrappedKeys.map(({ kekId }) => kekId);
      // A node that is down may have only this KEK, and its keyring file keeps the old wrapped key.
      const removes = row.wrappedKeys.some(({ kekId }) => !kekIds.includes(kekId));
      if (removes) await requireAllRunning(requests.replica);
      await requireKekAtMembers(requests.replica, kekIds);
      if (removes && row.purpose === "index")
        await requireMemberFilesOpen(requests.replica, kekIds);
      changes.push({
        row,
        wrappedKeys,
        replaces: wrappedKeysDigest(row.wrappedKeys, control.deps.sha256),
      });
    }
    const rewrapped = new Map(control.keys);
    for (const { row, wrappedKeys } of changes) rewrapped.set(row.id, { ...row, wrappedKeys });
    const share = keyringShare(rewrapped.values());
    if (share > keyringShare(control.keys.values()))
      requireKeyringShare(share, keyringShares.essential);
    let applied: Applied = { appliedIndex: control.keyringIndex, changed: false };
    for (const [at, { row, wrappedKeys, replaces }] of changes.entries()) {
      const last = at === changes.length - 1;
      applied = await requests.entry({
        stamp: requests.stamp(last ? request : requests.stepOf(request, `rewrap ${row.id}`)),
        make: (stamp) =>
          proposeChange({ kind: "rewrap", keyId: row.id, replaces, wrappedKeys }, stamp),
      });
    }
    return applied;
  }

  /** A verified copy of the key wrapped by this KEK, or null if a working copy already exists. */
  private async wrapBy(row: KeyRow, kek: KekProvider): Promise<WrappedKey | null> {
    if (names(row, kek.id) && (await unwrapFailureOf(this.requests.replica, row, kek)) === null)
      return null;
    return this.freshWrap(row, kek);
  }

  /** @returns a verified wrapped key. */
  private async freshWrap(row: KeyRow, kek: KekProvider): Promise<WrappedKey> {
    const { keystore } = this.requests.replica.node;
    const { control } = this.requests.replica;
    const { cluster } = control;
    if (cluster === null) throw new StrongroomError("CONTROL_NOT_BOOTSTRAPPED");
    const wrappedKeys = await keystore.lend(row.id, (raw) =>
      wrapDek({ keyId: row.id, purpose: row.purpose, raw }, cluster, [kek]),
    );
    return wrappedKeys[0];
  }

  /** @throws KEY_LAST_WRAP or KEK_UNAVAILABLE, unless another KEK has just unwrapped the key. */
  private async requireAnother(row: KeyRow, kekId: string, mayRetry: boolean): Promise<void> {
    const { replica } = this.requests;
    let refusal = new StrongroomError("KEY_LAST_WRAP", `key ${row.id}, kek ${kekId}`);
    for (const kek of availableFirst(replica.node.kekSet.keks)) {
      if (kek.id === kekId) continue;
      const failure = await unwrapFailureOf(replica, row, kek);
      if (failure === null) return;
      if (mayRetry && failure.retryable) refusal = failure;
    }
    throw refusal;
  }
}

const names = (row: KeyRow, kekId: string): boolean =>
  row.wrappedKeys.some((wrap) => wrap.kekId === kekId);

const without = (row: KeyRow, ...kekIds: string[]): WrappedKey[] =>
  row.wrappedKeys.filter((wrap) => !kekIds.includes(wrap.kekId));

const wrapOf = (row: KeyRow, kekId: string): WrappedKey =>
  row.wrappedKeys.find((wrap) => wrap.kekId === kekId) as WrappedKey;
