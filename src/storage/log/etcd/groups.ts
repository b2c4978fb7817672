/**
 * Reads the leaders, members and slots of all groups from etcd, a few times per second. The groups
 * themselves write their liveness records and leaders (`format/keys.ts`); the leader of each group
 * also writes the slots that the group owns. Hazard: these keys are untrusted, so only groups with
 * an accepted keyring document count, and the leader corrects its slots. See docs/formats/etcd.md.
 * @module
 */
import { isStrongroomError } from "../../../base/errors.ts";
import type { Clock, Scheduler } from "../../../base/ports.ts";
import { Signal } from "../../../base/signal.ts";
import { parseSlots, shareOfSlots, slotCount } from "../../../base/slots.ts";
import { GrpcError } from "../../../platform/net/grpc.ts";
import type { ClusterGroups, GroupSummary, GroupTrust } from "../cluster-groups.ts";
import { EtcdChannel, type EtcdServers } from "./client/channel.ts";
import type { Operation } from "./client/requests.ts";
import type { KeyValue } from "./client/responses.ts";
import { transactWithRetries } from "./client/retry.ts";
import { ClusterKeys } from "./format/keys.ts";
import { GroupView } from "./group/view.ts";

interface EtcdGroupsOptions {
  readonly servers: EtcdServers;
  /** Prefix of all the cluster's keys, without a trailing slash: `/strongroom/NAME`. */
  readonly root: string;
  readonly clock: Clock;
  readonly scheduler: Scheduler;
  /** Number of this node's group. */
  readonly group: number;
  /** Number of groups among which a new cluster divides its slots. */
  readonly count: number;
}

const timeoutMs = 1500;
/** Interval between reads, in general and while there is only one group. */
const pauseMs = 400;
const lonePauseMs = 2000;
/** Below etcd's default limit for operations per transaction. */
const operationsMax = 100;
/** Exceeds the longest text representation of a set of slots. */
const slotsBytesMax = 6 * slotCount;

/** @throws LOG_UNREACHABLE, LOG_ACCESS_DENIED. */
export async function openEtcdGroups(options: EtcdGroupsOptions): Promise<EtcdGroups> {
  const channel = new EtcdChannel(options.servers);
  try {
    const count = await firstCount(channel, options);
    return new EtcdGroups(channel, options, count);
  } catch (error) {
    channel.close();
    throw error;
  }
}

/**
 * The number of groups that the cluster started with, as recorded by its first node; otherwise 0.
 */
async function firstCount(channel: EtcdChannel, options: EtcdGroupsOptions): Promise<number> {
  const key = new ClusterKeys(options.root).count;
  const value = Buffer.from(String(options.count));
  const get: Operation = { kind: "get", key };
  // A full etcd refuses every transaction with a put, even if its comparison fails.
  let { ranges } = await transactWithRetries(channel, options, { success: [get] });
  if (ranges[0].found.length === 0)
    ({ ranges } = await transactWithRetries(channel, options, {
      compare: [{ key, revision: "created", is: "equal", to: 0 }],
      success: [{ kind: "put", key, value }, get],
      failure: [get],
    }));
  const found = ranges.at(-1)?.found[0]?.value.toString() ?? "";
  return /^\d{1,5}$/.test(found) ? Number(found) : 0;
}

/**
 * The slots of a new group. The number in etcd is not authenticated, and a wrong one would give one
 * group's slots to another, so it is used only if the node's setting confirms it.
 */
function firstSlotsOf({ group, count }: EtcdGroupsOptions, found: number): string | null {
  const confirmed = found === count ? count : 1;
  return confirmed === 1 && group === 0 ? null : shareOfSlots(group, confirmed);
}

export class EtcdGroups implements ClusterGroups {
  readonly own: number;
  readonly firstSlots: string | null;
  readonly foundingProblem: string | null;
  all: readonly GroupSummary[] = [];
  private trusted: GroupTrust | null = null;
  private readonly options: EtcdGroupsOptions;
  private readonly keys: ClusterKeys;
  private readonly channel: EtcdChannel;
  private readonly views = new Map<number, GroupView>();
  private readonly listeners: (() => void)[] = [];
  private readonly due: Signal;
  /** The slots of each trusted group, and the revisions that wrote them. */
  private slots: ReadonlyMap<number, Uint8Array> = new Map();
  private version = "";
  /** Number of groups that have published slots, trusted or not. */
  private claimed = 0;
  private published: { readonly slots: string; readonly incarnation: string } | null = null;
  private reading: Promise<void> = Promise.resolve();
  /** A read that has not started yet. */
  private next: Promise<void> | null = null;
  /** The groups as of the last time the listeners were called. */
  private reported = "";
  private closed = false;

  /** @param count - Number of groups that the cluster started with. */
  constructor(channel: EtcdChannel, options: EtcdGroupsOptions, count: number) {
    const { root, group, scheduler } = options;
    this.channel = channel;
    this.options = options;
    this.own = group;
    this.firstSlots = firstSlotsOf(options, count);
    const isSure = count === options.count || (count > 0 && group >= count);
    const began = `--groups is ${options.count}, but etcd has ${count} in ${root}/groups`;
    const advice = "use the same number for all nodes; if no group exists yet, delete that key";
    this.foundingProblem = isSure ? null : `${began}: ${advice}`;
    this.keys = new ClusterKeys(root);
    this.due = new Signal(scheduler);
    void this.repeat();
  }

  trust(trust: GroupTrust): void {
    this.trusted = trust;
  }

  private async repeat(): Promise<void> {
    while (!this.closed) {
      await this.due.wait(this.claimed <= 1 ? lonePauseMs : pauseMs);
      await this.refresh();
    }
  }

  refresh(): Promise<void> {
    this.next ??= this.reading.then(() => {
      this.reading = this.next as Promise<void>;
      this.next = null;
      return this.read();
    });
    return this.next;
  }

  /**
   * A failed read changes nothing. A leader whose record cannot be read is eventually treated as
   * unresponsive.
   */
  private async read(): Promise<void> {
    const { trusted } = this;
    if (this.closed || trusted === null) return;
    try {
      const groups = [...this.views.keys()].sort((one, other) => one - other);
      const success: Operation[] = [{ kind: "get", ...this.keys.slots }];
      for (const group of groups) {
        const { leader, livenessRecords } = this.keys.group(group);
        success.push({ kind: "get", key: leader }, { kind: "get", ...livenessRecords });
      }
      const found: KeyValue[][] = [];
      for (let at = 0; at < success.length; at += operationsMax) {
        const part = success.slice(at, at + operationsMax);
        const { ranges } = await this.channel.transact({ success: part }, timeoutMs);
        found.push(...ranges.map((range) => [...range.found]));
      }
      this.load(trusted, groups, found as [KeyValue[], ...KeyValue[][]]);
    } catch (error) {
      if (!(error instanceof GrpcError)) throw error;
    }
    this.report();
  }

  /**
   * @param found - The slots of all groups, then the leader and the liveness records of each group.
   */
  private load(
    trusted: GroupTrust,
    groups: readonly number[],
    [written, ...states]: readonly [KeyValue[], ...KeyValue[][]],
  ): void {
    groups.forEach((group, n) => {
      const [leader] = states[2 * n];
      const keys = this.keys.group(group);
      const livenessRecords = states[2 * n + 1].filter(({ key }) => !keys.isStray(key));
      this.views.get(group)?.load({ leader, livenessRecords, lost: undefined, synced: [] });
    });
    const claims = new Map<number, KeyValue>();
    for (const claim of written) {
      const group = this.keys.groupIn(claim.key);
      if (group !== null) claims.set(group, claim);
    }
    if (claims.get(this.own)?.value.toString() !== this.published?.slots) this.published = null;
    const named = [...new Set([...claims.keys(), ...trusted.listed])].sort((a, b) => a - b);
    this.claimed = named.length;
    this.updateViews(trusted, named);
    const owners = [...claims].filter(([group]) => this.views.has(group));
    const version = owners.map(([group, { modRevision }]) => `${group} ${modRevision}`).join();
    if (version !== this.version) this.slots = slotsOf(owners);
    this.version = version;
    this.all = named
      .filter((group) => this.views.has(group) || trusted.listed.includes(group))
      .map((group) => summaryOf(group, this.slots, this.views.get(group)));
  }

  /** Keeps a view of each named group whose liveness records this node can authenticate. */
  private updateViews(trusted: GroupTrust, named: readonly number[]): void {
    for (const group of this.views.keys()) if (!named.includes(group)) this.views.delete(group);
    for (const group of named) {
      const keys = trusted.livenessKeysOf(group);
      if (keys === null) this.views.delete(group);
      else if (!this.views.has(group)) {
        this.views.set(group, new GroupView(this.options.clock, { incarnation: "" }, keys));
        void this.refresh();
      }
    }
  }

  private report(): void {
    const states = this.all.map(({ members, leader }) => {
      return [members.map((one) => [one.incarnation, one.alive]), leader?.incarnation];
    });
    const now = JSON.stringify([this.version, states]);
    if (now === this.reported) return;
    this.reported = now;
    for (const run of this.listeners) run();
  }

  onChange(run: () => void): void {
    this.listeners.push(run);
  }

  publish(slots: string, incarnation: string): void {
    const { published } = this;
    if (published?.slots === slots && published.incarnation === incarnation) return;
    this.published = { slots, incarnation };
    void this.write(slots, incarnation);
  }

  /** Only the current leader may write. After a failure, the next call to `publish` retries. */
  private async write(slots: string, incarnation: string): Promise<void> {
    const key = this.keys.slotsOf(this.own);
    const { leader } = this.keys.group(this.own);
    try {
      const { succeeded } = await this.channel.transact(
        {
          compare: [{ key: leader, value: Buffer.from(incarnation) }],
          success: [{ kind: "put", key, value: Buffer.from(slots) }],
        },
        timeoutMs,
      );
      if (!succeeded) this.published = null;
      void this.refresh();
    } catch (error) {
      if (!(error instanceof GrpcError)) throw error;
      this.published = null;
    }
  }

  async keyring(group: number): Promise<Buffer | null> {
    const success: Operation[] = [{ kind: "get", key: this.keys.group(group).keyring }];
    const { ranges } = await transactWithRetries(this.channel, this.options, { success });
    return ranges[0]?.found[0]?.value ?? null;
  }

  async markLost(group: number): Promise<void> {
    const { lost, leader } = this.keys.group(group);
    await transactWithRetries(this.channel, this.options, {
      success: [
        { kind: "put", key: lost, value: Buffer.from("1") },
        { kind: "put", key: leader, value: Buffer.alloc(0) },
      ],
    });
  }

  close(): void {
    this.closed = true;
    this.channel.close();
    this.due.notify();
  }
}

/**
 * The slots of each group. During a migration, two groups may have published the same slot. The
 * newer value wins, because the new owner publishes last.
 */
function slotsOf(owners: readonly (readonly [number, KeyValue])[]): Map<number, Uint8Array> {
  const slots = new Map<number, Uint8Array>();
  const newestFirst = owners.toSorted(([, one], [, other]) => other.modRevision - one.modRevision);
  const taken = new Uint8Array(slotCount);
  for (const [group, { value }] of newestFirst) {
    const table = slotsIn(value);
    table.forEach((owned, slot) => {
      if (owned === 0) return;
      table[slot] = taken[slot] === 0 ? 1 : 0;
      taken[slot] = 1;
    });
    slots.set(group, table);
  }
  return slots;
}

/** A value that was not written by a leader contains no slots. */
function slotsIn(value: Buffer): Uint8Array {
  try {
    return value.length > slotsBytesMax ? noSlots() : parseSlots(value.toString());
  } catch (error) {
    if (!isStrongroomError(error, "FORMAT_RANGE")) throw error;
    return noSlots();
  }
}

const noSlots = (): Uint8Array => new Uint8Array(slotCount);

function summaryOf(
  group: number,
  slots: ReadonlyMap<number, Uint8Array>,
  view: GroupView | undefined,
): GroupSummary {
  const members = view?.members ?? [];
  const named = view?.leader.incarnation;
  const leader = members.find((one) => one.alive && one.incarnation === named) ?? null;
  return { group, slots: slots.get(group) ?? noSlots(), members, leader };
}
