/**
 * Opens the shared storage of a cluster in etcd.
 * @module
 */

import type { LogIndex } from "../../../base/brand.ts";
import { StrongroomError } from "../../../base/errors.ts";
import type { Clock, Random, Scheduler } from "../../../base/ports.ts";
import type {
  ClusterRoot,
  DocumentPlace,
  KnownNode,
  LivenessKeys,
  LocalMember,
  Member,
  StorageReport,
} from "../cluster-log.ts";
import { EtcdChannel, type EtcdServers } from "./client/channel.ts";
import { examine } from "./client/maintenance.ts";
import { type EtcdTransaction, type Operation, writtenAt } from "./client/requests.ts";
import type { TransactionResult } from "./client/responses.ts";
import { transactWithRetries } from "./client/retry.ts";
import { GroupKeys } from "./format/keys.ts";
import { type EtcdLogLimits, etcdLogDefaults } from "./format/limits.ts";
import type { BusySigner } from "./group/busy-sign.ts";
import { EtcdLog } from "./log.ts";
import { EtcdRecovery } from "./recovery.ts";

export interface EtcdRootOptions {
  readonly servers: EtcdServers;
  /** Prefix of the group's keys, without a trailing slash: `/strongroom/NAME/0`. */
  readonly root: string;
  readonly clock: Clock;
  readonly random: Random;
  readonly scheduler: Scheduler;
  readonly limits?: Partial<EtcdLogLimits>;
  /** Raises `storesMin`. It is called for every truncation, because machines join and leave. */
  readonly copiesMin?: () => number;
  /** Asks another node for the index up to which its store is durable. Needed if etcd is full. */
  readonly durable?: (member: Member) => Promise<LogIndex>;
  /** Without it, a request that blocks the leader for longer than `validMs` causes a failover. */
  readonly busySigner?: BusySigner;
  /** Measures the volume of this machine's own etcd member. Undefined means unknown. */
  readonly etcdFreeBytes?: () => number | undefined;
}

const printable = /^[\x20-\x7e]{1,255}$/;

export function openEtcdRoot(options: EtcdRootOptions): EtcdRoot {
  return new EtcdRoot(options);
}

export class EtcdRoot implements ClusterRoot {
  readonly place: DocumentPlace;
  readonly recovery: EtcdRecovery;
  private readonly options: EtcdRootOptions;
  private readonly limits: EtcdLogLimits;
  private readonly keys: GroupKeys;
  private readonly channel: EtcdChannel;
  /** A running node opens the log again after a snapshot or a recovery, and must not exit then. */
  private hasCheckedProtocol = false;

  constructor(options: EtcdRootOptions) {
    this.options = options;
    const given = { ...etcdLogDefaults, ...options.limits };
    this.limits = {
      ...given,
      get storesMin() {
        return Math.max(given.storesMin, options.copiesMin?.() ?? 1);
      },
    };
    const slash = options.root.lastIndexOf("/");
    this.place = {
      root: options.root.slice(0, slash),
      group: Number(options.root.slice(slash + 1)),
    };
    this.keys = new GroupKeys(options.root);
    this.channel = new EtcdChannel(options.servers, 0, this.limits.validMs / 2);
    this.recovery = new EtcdRecovery(this.channel, this.keys, options);
  }

  /** @throws LOG_UNREACHABLE, LOG_ACCESS_DENIED, like the next two functions. */
  async keyring(): Promise<Buffer | null> {
    return valueIn(await this.transact({ success: [this.get] }));
  }

  async createKeyring(document: Uint8Array): Promise<Buffer> {
    const key = this.keys.keyring;
    const result = await this.transact({
      compare: [{ key, revision: "created", is: "equal", to: 0 }],
      success: [{ kind: "put", key, value: document }],
      failure: [this.get],
    });
    return valueIn(result) ?? Buffer.from(document);
  }

  async replaceKeyring(seen: Uint8Array, document: Uint8Array): Promise<boolean> {
    const key = this.keys.keyring;
    // Comparing the value in etcd would double the size of the request.
    const found = (await this.transact({ success: [this.get] })).ranges[0].found.at(0);
    if (found?.value.equals(seen) !== true) return found?.value.equals(document) === true;
    const result = await this.transact({
      compare: [writtenAt(key, found.modRevision)],
      success: [{ kind: "put", key, value: document }],
      failure: [this.get],
    });
    // An earlier attempt whose response was lost may have succeeded.
    return result.succeeded || valueIn(result)?.equals(document) === true;
  }

  async nodes(): Promise<KnownNode[]> {
    const { ranges } = await this.transact({ success: [{ kind: "get", ...this.keys.nodes }] });
    const found = ranges[0]?.found ?? [];
    const nodes = found.map(({ key, value }) => ({
      nodeId: key.toString("latin1", this.keys.nodes.key.length),
      clientAddress: value.toString("latin1"),
    }));
    // These strings are untrusted and end up in an operator's terminal.
    return nodes
      .filter(({ nodeId }) => printable.test(nodeId))
      .map((node) => (printable.test(node.clientAddress) ? node : { ...node, clientAddress: "?" }));
  }

  async enroll({ nodeId, clientAddress }: KnownNode): Promise<void> {
    const value = Buffer.from(clientAddress);
    const key = this.keys.node(nodeId);
    // A full etcd refuses every put, and a known node must be able to start there.
    if (valueIn(await this.transact({ success: [{ kind: "get", key }] }))?.equals(value)) return;
    await this.transact({ success: [{ kind: "put", key, value }] });
  }

  async examine(): Promise<StorageReport> {
    const { quotaBytes, storesMin: copies } = this.limits;
    return { copies, ...(await examine(this.options.servers, this.keys.leader, quotaBytes)) };
  }

  async forget(nodeId: string): Promise<void> {
    await this.transact({ success: [{ kind: "delete", key: this.keys.node(nodeId) }] });
  }

  private get get(): Operation {
    return { kind: "get", key: this.keys.keyring };
  }

  private transact(transaction: EtcdTransaction): Promise<TransactionResult> {
    return transactWithRetries(this.channel, this.options, transaction);
  }

  async openLog(self: LocalMember, livenessKeys: LivenessKeys | null): Promise<EtcdLog> {
    const { options, keys, limits } = this;
    const durable =
      options.durable ?? (() => Promise.reject(new StrongroomError("PEER_UNREACHABLE")));
    const log = new EtcdLog({ ...options, limits, durable, livenessKeys }, keys, self);
    // Without keys, no record is evidence.
    const checksProtocol = livenessKeys !== null && !this.hasCheckedProtocol;
    await log.open(checksProtocol);
    this.hasCheckedProtocol ||= checksProtocol;
    return log;
  }

  async close(): Promise<void> {
    this.channel.close();
  }
}

function valueIn({ ranges }: TransactionResult): Buffer | null {
  return ranges[0]?.found[0]?.value ?? null;
}
