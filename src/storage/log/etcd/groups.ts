/**
 * Reads the leaders, members and slots of all groups, a few times per second: those of this node's
 * group from its home, and all others from the directory, to which `directory/directory.ts` copies
 * them. Hazard: these keys are untrusted, so only groups with an accepted keyring document count,
 * and the leader corrects its slots. See docs/formats/etcd.md.
 * @module
 */

import { RunningTime } from "../../../base/running-time.ts";
import { haveCommon, shareOfSlots, slotCount } from "../../../base/slots.ts";
import { GrpcError } from "../../../platform/net/grpc.ts";
import type { ClusterGroups, GroupSummary, GroupTrust } from "../cluster-groups.ts";
import type { EtcdChannel } from "./client/channel.ts";
import type { Operation } from "./client/requests.ts";
import type { KeyValue } from "./client/responses.ts";
import { noSlots, slotsIn } from "./directory/claims.ts";
import { type DirectoryOptions, EtcdDirectory, operationsMax } from "./directory/directory.ts";
import { Rounds } from "./directory/rounds.ts";
import { ClusterKeys, type GroupKeys, nameIn } from "./format/keys.ts";
import { GroupView } from "./group/view.ts";

const timeoutMs = 1500;
/** Interval between reads, in general and while there is only one group. */
const pauseMs = 400;
const lonePauseMs = 2000;
/** How much later than the original the copy of a liveness record may change. */
const copyDelayMs = 1000;
/** The time that the groups of a new cluster get to start. */
const foundingMsMax = 60_000;

/**
 * A separate directory need not respond, because only a founding and a recovery depend on it.
 * @throws LOG_UNREACHABLE, LOG_ACCESS_DENIED.
 */
export async function openEtcdGroups(options: DirectoryOptions): Promise<EtcdGroups> {
  const groups = new EtcdGroups(options);
  const { directory } = groups;
  try {
    await (directory.isSeparate ? directory.readCount() : directory.recordCount());
    return groups;
  } catch (error) {
    await groups.close();
    throw error;
  }
}

/** @returns the keys that each operation has found, or null if etcd did not respond. */
async function readAll(channel: EtcdChannel, gets: Operation[]): Promise<KeyValue[][] | null> {
  const found: KeyValue[][] = [];
  try {
    for (let at = 0; at < gets.length; at += operationsMax) {
      const success = gets.slice(at, at + operationsMax);
      const { ranges } = await channel.transact({ success }, timeoutMs);
      found.push(...ranges.map((range) => range.found));
    }
    return found;
  } catch (error) {
    if (!(error instanceof GrpcError)) throw error;
    return null;
  }
}

const leaderAndRecords = ({ leader, livenessRecords }: GroupKeys): Operation[] => [
  { kind: "get", key: leader },
  { kind: "get", ...livenessRecords },
];

export class EtcdGroups implements ClusterGroups {
  readonly own: number;
  readonly directory: EtcdDirectory;
  all: readonly GroupSummary[] = [];
  private trusted: GroupTrust | null = null;
  private readonly options: DirectoryOptions;
  private readonly keys: ClusterKeys;
  private readonly views = new Map<number, GroupView>();
  private readonly listeners: (() => void)[] = [];
  private readonly rounds: Rounds;
  private readonly runningTime: RunningTime;
  private readonly startedMs: number;
  /** The slots of each trusted group, and the revisions that wrote them. */
  private slots: ReadonlyMap<number, Uint8Array> = new Map();
  private version = "";
  /** Number of groups that have published slots, trusted or not. */
  private claimed = 0;
  /** The expected groups that have published no slots in this node's directory. */
  private missing: readonly number[] = [];
  /** The other groups that have published some of this group's slots. */
  private overlapping: readonly number[] = [];
  /** The groups as of the last time the listeners were called. */
  private reported = "";

  constructor(options: DirectoryOptions) {
    const intervalMs = (): number => (this.claimed <= 1 ? lonePauseMs : pauseMs);
    this.options = options;
    this.own = options.group;
    this.startedMs = options.clock.monotonicMs();
    this.keys = new ClusterKeys(options.root);
    this.rounds = new Rounds(options.scheduler, intervalMs, () => this.read());
    this.runningTime = new RunningTime(options.clock);
    void this.runningTime.sample(options.scheduler, () => this.rounds.isStopped);
    this.directory = new EtcdDirectory(options, {
      pauseMs: intervalMs,
      missing: () => this.missing,
      contestant: () => this.contestant,
      published: () => void this.refresh(),
    });
  }

  /**
   * A restored or attached group has no number in its keyring file. The one in the directory is not
   * authenticated, and a wrong one would give one group's slots to another, so it is used only if
   * the node's setting confirms it.
   */
  get firstSlots(): string | null {
    const { group, count } = this.options;
    const confirmed = this.directory.count === count ? count : 1;
    const among = this.trusted?.directory.foundingCount || confirmed;
    return among === 1 && group === 0 ? null : shareOfSlots(group, among);
  }

  get foundingProblem(): string | null {
    const { root, group, count } = this.options;
    const found = this.directory.count;
    if (found === count || (found > 0 && group >= found)) return null;
    const began = `--groups is ${count}, but etcd has ${found} in ${root}/groups`;
    return `${began}: use the same number for all nodes; if no group exists yet, delete that key`;
  }

  /**
   * Another group that claims some of this group's slots, or null. A group without a leader does
   * not count, because it cannot withdraw the slots that it has migrated.
   */
  get contestant(): number | null {
    const led = this.all.filter(({ leader }) => leader !== null).map(({ group }) => group);
    if (!led.includes(this.own)) return null;
    return this.overlapping.find((group) => led.includes(group)) ?? null;
  }

  trust(trust: GroupTrust): void {
    this.trusted = trust;
    this.directory.trust = trust.directory;
  }

  refresh(): Promise<void> {
    return this.rounds.run();
  }

  private async read(): Promise<void> {
    const { trusted, keys, own } = this;
    if (trusted === null) return;
    const { channel, homeChannel, isSeparate } = this.directory;
    const others = [...this.views.keys()].filter((group) => group !== own);
    const atHome = leaderAndRecords(keys.group(own));
    const copies = others.flatMap((group) => leaderAndRecords(keys.copyOf(group)));
    const gets: Operation[] = [{ kind: "get", ...keys.slots }, ...copies];
    const [listed, home] = isSeparate
      ? await Promise.all([readAll(channel, gets), readAll(homeChannel, atHome)])
      : [await readAll(channel, [...gets, ...atHome])];
    const ownState = isSeparate ? home : listed?.slice(gets.length);
    if (this.rounds.isStopped) return;
    if (ownState) this.loadView(own, ownState);
    if (listed === null) this.keepOthers(trusted);
    else {
      for (const [n, group] of others.entries())
        this.loadView(group, listed.slice(2 * n + 1, 2 * n + 3));
      this.load(trusted, listed[0]);
    }
    this.report();
  }

  private loadView(group: number, [[leader], found]: readonly KeyValue[][]): void {
    const original = this.keys.group(group);
    const place = group === this.own ? original : this.keys.copyOf(group);
    // The MAC of a copy covers the name that the record has in its home.
    const livenessRecords = found
      .filter(({ key }) => !place.isStray(key))
      .map((record) => ({ ...record, key: original.liveness(nameIn(record.key)) }));
    this.views.get(group)?.load({ leader, livenessRecords, lost: undefined, synced: [] });
  }

  /** Without the directory, clients are redirected to the leaders that it showed last. */
  private keepOthers({ listed }: GroupTrust): void {
    const before = new Map(this.all.map((one) => [one.group, one]));
    const named = [...new Set([...before.keys(), ...listed])].sort((a, b) => a - b);
    this.all = named.map((group) => {
      const kept = group === this.own ? undefined : before.get(group);
      return kept ?? summaryOf(group, this.slots, this.views.get(group));
    });
  }

  /** @param written - The slots of all groups. */
  private load(trusted: GroupTrust, written: readonly KeyValue[]): void {
    const claims = new Map<number, KeyValue>();
    for (const claim of written) {
      const group = this.keys.groupIn(claim.key);
      if (group !== null) claims.set(group, claim);
    }
    const named = [...new Set([...claims.keys(), ...trusted.listed])].sort((a, b) => a - b);
    this.claimed = named.length;
    this.missing = this.expected(trusted).filter((group) => !claims.has(group));
    this.updateViews(trusted, named);
    const owners = [...claims].filter(([group]) => this.views.has(group));
    const version = owners.map(([group, { modRevision }]) => `${group} ${modRevision}`).join();
    if (version !== this.version) {
      this.slots = slotsOf(owners);
      this.overlapping = overlapsOf(this.own, new Map(owners));
    }
    this.version = version;
    this.all = named
      .filter((group) => this.views.has(group) || trusted.listed.includes(group))
      .map((group) => summaryOf(group, this.slots, this.views.get(group)));
  }

  /**
   * The groups that the directory should have. Founders that were given the wrong directory never
   * meet the other groups, but know how many there should be.
   */
  private expected({ listed, directory }: GroupTrust): readonly number[] {
    if (this.options.clock.monotonicMs() < this.startedMs + foundingMsMax) return listed;
    const founded = Array.from({ length: directory.foundingCount }, (_, group) => group);
    const others = founded.filter((one) => one !== this.own && !directory.removed.includes(one));
    return [...new Set([...listed, ...others])];
  }

  /** Keeps a view of each named group whose liveness records this node can authenticate. */
  private updateViews(trusted: GroupTrust, named: readonly number[]): void {
    for (const group of this.views.keys()) if (!named.includes(group)) this.views.delete(group);
    for (const group of named) {
      const keys = trusted.livenessKeysOf(group);
      if (keys === null) this.views.delete(group);
      else if (!this.views.has(group)) {
        const isOtherGroup = group !== this.own;
        const delayMs = isOtherGroup ? copyDelayMs : 0;
        const options = { isOtherGroup, delayMs, runningMs: this.runningTime.read };
        const view = new GroupView(this.options.clock, { incarnation: "" }, keys, options);
        this.views.set(group, view);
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

  publish(slots: string, incarnation: string, isStandalone = false): void {
    this.directory.publish(slots, incarnation, isStandalone);
  }

  async keyring(group: number): Promise<Buffer | null> {
    const { transact, channel } = this.directory;
    const success: Operation[] = [{ kind: "get", key: this.keys.copyOf(group).keyring }];
    return (await transact(channel, { success })).ranges[0]?.found[0]?.value ?? null;
  }

  close(): Promise<void> {
    this.rounds.stop();
    return this.directory.close();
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

/** The other groups that have published a slot that `own` has published too. */
function overlapsOf(own: number, claims: ReadonlyMap<number, KeyValue>): number[] {
  const claim = claims.get(own);
  if (claim === undefined) return [];
  const slots = slotsIn(claim.value);
  return [...claims]
    .filter(([group, { value }]) => group !== own && haveCommon(slots, slotsIn(value)))
    .map(([group]) => group);
}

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
