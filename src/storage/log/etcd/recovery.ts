/**
 * Implements `LogRecovery` in etcd. Hazard: a delayed duplicate of a transaction must not stop or
 * rewrite a log that has since been recovered. Each recovery writes the keyring document, so every
 * transaction that writes `lost` is conditional on the document's revision. An adoption is
 * conditional on the random id of its closure. See docs/formats/etcd.md.
 * @module
 */
import type { Clock, Random, Scheduler } from "../../../base/ports.ts";
import type { Adoption, LogCondition, LogRecovery } from "../cluster-recovery.ts";
import type { EtcdChannel } from "./client/channel.ts";
import {
  type Comparison,
  type EtcdKeyRange,
  type EtcdTransaction,
  type Operation,
  writtenAt,
} from "./client/requests.ts";
import type { TransactionResult } from "./client/responses.ts";
import { transactWithRetries } from "./client/retry.ts";
import { EntryBuffers } from "./format/entry-value.ts";
import type { GroupKeys } from "./format/keys.ts";

export interface EtcdRecoveryPorts {
  readonly clock: Clock;
  readonly random: Random;
  readonly scheduler: Scheduler;
}

/** In `lost`, this precedes the id of a closure. */
const closedMark = "closed ";
const closureBytes = 16;
const nothing = Buffer.alloc(0);

function isEmpty(range: EtcdKeyRange): Comparison {
  return { ...range, revision: "modified", is: "equal", to: 0 };
}

export class EtcdRecovery implements LogRecovery {
  private readonly channel: EtcdChannel;
  private readonly keys: GroupKeys;
  private readonly ports: EtcdRecoveryPorts;

  constructor(channel: EtcdChannel, keys: GroupKeys, ports: EtcdRecoveryPorts) {
    this.channel = channel;
    this.keys = keys;
    this.ports = ports;
  }

  private transact(transaction: EtcdTransaction): Promise<TransactionResult> {
    return transactWithRetries(this.channel, this.ports, transaction);
  }

  async inspect(): Promise<LogCondition & { readonly lostRevision: number }> {
    const { keys } = this;
    const { ranges } = await this.transact({
      success: [
        { kind: "get", key: keys.keyring },
        { kind: "get", key: keys.lost },
        { kind: "get", ...keys.entries, limit: 1, keysOnly: true },
        { kind: "get", ...keys.livenessRecords, limit: 1, keysOnly: true },
        { kind: "get", key: keys.since },
      ],
    });
    const [document, lost, entry, liveness, since] = ranges.map(({ found }) => found.at(0));
    const text = lost?.value.toString("latin1") ?? "";
    return {
      document: document?.value ?? null,
      documentRevision: document?.modRevision ?? 0,
      hasEntries: entry !== undefined,
      since: Number(since?.value.toString("latin1")) || 0,
      hasMembers: liveness !== undefined,
      isLost: lost !== undefined,
      lostRevision: lost?.modRevision ?? 0,
      closure: text.startsWith(closedMark) ? text.slice(closedMark.length) : null,
    };
  }

  async reportLoss({ documentRevision }: LogCondition, index: number): Promise<void> {
    const { keys } = this;
    const unchanged = [writtenAt(keys.keyring, documentRevision), writtenAt(keys.lost, 0)];
    await this.transact({
      compare: [...unchanged, isEmpty(keys.entriesFrom(index))],
      success: [{ kind: "put", key: keys.lost, value: Buffer.from(String(index)) }],
    });
  }

  async close(): Promise<string> {
    const { keys } = this;
    for (;;) {
      const { closure, documentRevision, lostRevision } = await this.inspect();
      if (closure !== null) return closure;
      const value = Buffer.from(
        closedMark + this.ports.random.public(closureBytes).toString("hex"),
      );
      await this.transact({
        compare: [writtenAt(keys.keyring, documentRevision), writtenAt(keys.lost, lostRevision)],
        success: [
          { kind: "put", key: keys.lost, value },
          { kind: "put", key: keys.leader, value: nothing },
          { kind: "delete", ...keys.livenessRecords },
          { kind: "delete", ...keys.synced },
        ],
      });
    }
  }

  async adopt({ closure, index, entry, document, keepsEarlier }: Adoption): Promise<boolean> {
    const { keys } = this;
    const value = new EntryBuffers().valueOf(entry);
    const key = keys.entry(index);
    const { hasEntries } = await this.inspect();
    const since: Operation = { kind: "put", key: keys.since, value: Buffer.from(String(index)) };
    const { succeeded, ranges } = await this.transact({
      compare: [{ key: keys.lost, value: Buffer.from(closedMark + closure, "latin1") }],
      success: [
        // etcd refuses to delete and write the same key in one transaction.
        ...(keepsEarlier ? [] : keys.entryDeletion(index)),
        // Delete first, or a watch would see the new entry close the gap before the old ones.
        { kind: "delete", ...keys.entriesFrom(index + 1) },
        { kind: "put", key, value },
        ...(hasEntries ? [] : [since]),
        { kind: "put", key: keys.keyring, value: document },
        { kind: "delete", key: keys.lost },
        { kind: "delete", key: keys.moved },
        { kind: "put", key: keys.leader, value: nothing },
        { kind: "delete", ...keys.founders },
      ],
      failure: [{ kind: "get", key }],
    });
    // An earlier attempt whose response was lost may have succeeded.
    return succeeded || ranges[0]?.found[0]?.value.equals(value) === true;
  }

  /** Succeeds if the group has no keys other than offers. */
  private get blank(): Comparison[] {
    const { keyring, lost, entries, livenessRecords } = this.keys;
    return [{ key: keyring }, { key: lost }, entries, livenessRecords].map(isEmpty);
  }

  async offer(peerAddress: string): Promise<Map<string, number> | null> {
    const { founders } = this.keys;
    const { succeeded, ranges } = await this.transact({
      compare: this.blank,
      success: [
        { kind: "put", key: this.keys.founder(peerAddress), value: nothing },
        { kind: "get", ...founders, keysOnly: true },
      ],
    });
    if (!succeeded) return null;
    const offers = ranges[0]?.found ?? [];
    return new Map(
      offers.map(({ key, modRevision }) => [
        key.toString("utf8", founders.key.length),
        modRevision,
      ]),
    );
  }

  async found(document: Uint8Array, entry: Uint8Array): Promise<void> {
    const { keys } = this;
    const success: Operation[] = [
      { kind: "put", key: keys.keyring, value: document },
      { kind: "put", key: keys.entry(1), value: new EntryBuffers().valueOf(entry) },
      { kind: "delete", ...keys.founders },
    ];
    await this.transact({ compare: this.blank, success });
  }
}
