/**
 * Holds the peer keys that a node trusts. A peer key is a group's secret for authenticating the
 * connections between nodes, and the nodes' heartbeats (liveness records) in etcd. A node has the
 * peer keys of its own group. It gets those of the other groups from their keyring documents, which
 * are the wrapped keys that each group publishes in etcd. This object exists as long as the process
 * does, even if the node replaces its store.
 *
 * Hazard: an old peer key may have leaked. A peer key is therefore dropped as soon as a newer one
 * is known to be active. For the same reason, a starting node trusts no other group until it has
 * applied its own group's log, which records the oldest acceptable peer key of each group. See
 * docs/design/replication.md#untrusted-etcd.
 * @module
 */
import { assert } from "../../base/assert.ts";
import { isStrongroomError, StrongroomError } from "../../base/errors.ts";
import { labels } from "../../base/labels.ts";
import { TurnQueue } from "../../base/turn-queue.ts";
import { activeKey, type KeyringFileDocument } from "../../control/document.ts";
import { sameTag } from "../../control/macs.ts";
import type { KekSet } from "../../crypto/kek/kek-set.ts";
import type { ClusterParts, NodeTrust } from "../../replica/api/peer-api.ts";
import type { NodeContext, NodeSystem } from "../../replica/node-context.ts";
import type { GroupKeys } from "../../replica/peers/peer-network.ts";
import type { GroupList, ListedGroup } from "../../state/keyspace/slots/group-list.ts";
import type { GroupTrust } from "../../storage/log/cluster-groups.ts";
import type { LivenessKeys, LivenessMac } from "../../storage/log/cluster-log.ts";
import { awaitsRecovery } from "../../storage/log/cluster-recovery.ts";
import {
  type AcceptedDocument,
  acceptDocument,
  type ExpectedDocument,
  isOutdated,
  isRefusal,
  peerKeyIdOf,
  peerSecretOf,
} from "../keyring/document.ts";
import { DirectoryGuard } from "./directory-guard.ts";

/** The minimum interval between two reads of a group's wrapped keys from etcd. */
const rereadMs = 250;
/**
 * The minimum interval before a group's wrapped keys are read again after they were refused. It is
 * longer because each check may call an external key management service.
 */
const refusedRereadMs = 1000;
/**
 * The minimum interval between alarms with the same code, so that an attacker cannot flood the
 * node's log output.
 */
const alarmPauseMs = 10_000;
const livenessDomain = Buffer.from(labels.livenessRecord);

interface TrustedGroup extends GroupKeys, ListedGroup {
  readonly generation: number;
  readonly historyId: string;
  /**
   * The number of groups (`--groups`) among which the hash slots were divided when this group was
   * created, or 0 if this group started without slots.
   */
  readonly dividedAmong: number;
}

/** Tracks this node's reads of one group's wrapped keys from etcd. */
interface Reading {
  /** The earliest time for the next read, or Infinity while a read is in progress. */
  nextMs: number;
  /** The last document that was accepted or refused, so that it is not checked a second time. */
  judged: Buffer | null;
}

export class ClusterTrust implements NodeTrust, GroupTrust {
  readonly livenessKeys: LivenessKeys;
  readonly directory: DirectoryGuard;
  private readonly system: NodeSystem;
  private readonly parts: ClusterParts;
  private readonly kekSet: KekSet;
  private readonly own: number;
  private readonly groups = new Map<number, TrustedGroup>();
  /**
   * The other groups as recorded in this group's log, or null until the node has applied the log.
   */
  private list: GroupList | null = null;
  private readonly readings = new Map<number, Reading>();
  /**
   * The groups' wrapped keys are read from etcd through three queues: one for this node's own
   * group, one for the groups that its log records, and one for unknown groups. An outage of the
   * etcd that all groups share therefore cannot delay reads for the node's own group. Nor can fake
   * groups that an attacker adds to etcd delay reads for the real ones.
   */
  private readonly turns = {
    home: new TurnQueue(),
    listed: new TurnQueue(),
    unlisted: new TurnQueue(),
  };
  private readonly alarmedMs = new Map<string, number>();
  private readonly listeners: (() => void)[] = [];
  private closed = false;

  constructor(system: NodeSystem, kekSet: KekSet) {
    assert(system.cluster !== null);
    this.system = system;
    this.parts = system.cluster;
    this.kekSet = kekSet;
    this.own = this.parts.root.place.group;
    this.livenessKeys = this.livenessKeysFor(this.own);
    this.directory = new DirectoryGuard(system, kekSet, this);
    this.parts.groups?.trust(this);
  }

  /**
   * Loads the keys with which this group's nodes authenticate each other (the peer keys) from the
   * node's keyring file, now and whenever that file changes.
   */
  use({ keeper, keystore }: Pick<NodeContext, "keeper" | "keystore">): void {
    const update = (): void => {
      const { document } = keeper;
      this.directory.use(document, keystore);
      const active = peerKeyIdOf(document);
      const known = this.groups.get(this.own);
      // While the node replays old log entries, its keyring file can have an older peer key than
      // the one that the node has already read from etcd. Keep the newer key in that case.
      if (known !== undefined && active < known.active && document.generation <= known.generation)
        return;
      const ids = [active, ...addedPeerKeys(document)];
      this.put(this.own, document, new Map(ids.map((id) => [id, peerSecretOf(keystore, id)])));
    };
    keeper.onWrite = update;
    update();
  }

  private put(group: number, document: KeyringFileDocument, secrets: GroupKeys["secrets"]): void {
    this.replace(group, {
      cluster: document.cluster.toString("hex"),
      floor: activeKey(document, "peer"),
      generation: document.generation,
      historyId: document.historyId,
      dividedAmong: dividedAmong(group, document),
      active: peerKeyIdOf(document),
      secrets,
    });
  }

  private replace(group: number, next: TrustedGroup | null): void {
    for (const secret of this.groups.get(group)?.secrets.values() ?? []) secret.fill(0);
    if (next === null) this.groups.delete(group);
    else this.groups.set(group, next);
    for (const run of this.listeners) run();
  }

  keysOf(group = this.own): GroupKeys | null {
    return this.groups.get(group) ?? null;
  }

  onChange(run: () => void): void {
    this.listeners.push(run);
  }

  /**
   * Adopts the list of the other groups that this group's log records. The node stops trusting a
   * group if the list shows it as removed, or gives it another cluster id or a newer key.
   */
  useList(list: GroupList): void {
    const removedBefore = this.removed.length;
    this.list = list;
    // Notify the listeners whenever a group is removed, so that they close its connections. A group
    // can be connected to this node even if this node has never loaded that group's keys.
    if (this.removed.length > removedBefore) for (const run of this.listeners) run();
    for (const [group, { cluster, floor }] of this.accepted) {
      const listed = list.get(group);
      const fits = listed?.cluster === cluster && listed.floor <= floor && !listed.removed;
      if (listed === undefined || fits) continue;
      this.replace(group, null);
      this.readings.delete(group);
    }
  }

  /** The other groups whose keys this node has read from etcd and authenticated. */
  get accepted(): GroupList {
    return new Map([...this.groups].filter(([group]) => group !== this.own));
  }

  /**
   * All groups that this node knows, including its own, each with the id of the oldest key that its
   * nodes may still use to authenticate themselves.
   */
  get known(): GroupList {
    return new Map([...(this.list ?? []), ...this.groups]);
  }

  get listed(): readonly number[] {
    return [...(this.list ?? [])].flatMap(([group, { removed }]) => (removed ? [] : [group]));
  }

  get removed(): readonly number[] {
    return [...(this.list ?? [])].flatMap(([group, { removed }]) => (removed ? [group] : []));
  }

  get floors(): Readonly<Record<number, number>> {
    const listed = [...(this.list ?? [])].map(([group, { floor }]) => [group, floor]);
    return Object.fromEntries([...listed, [this.own, this.groups.get(this.own)?.floor ?? 0]]);
  }

  livenessKeysOf(group: number): LivenessKeys | null {
    if (this.groups.has(group)) return this.livenessKeysFor(group);
    this.reread(group);
    return null;
  }

  private livenessKeysFor(group: number): LivenessKeys {
    return {
      sign: (text) => {
        const keys = this.groups.get(group);
        assert(keys !== undefined, "a liveness record without keys");
        return { keyId: keys.active, tag: this.tagOf(keys.secrets.get(keys.active), text) };
      },
      isValid: (text, mac) => this.isValid(group, text, mac),
      report: (problem) => {
        if (group === this.own || problem.code === "CLUSTER_VERSIONS_MIXED")
          this.report(problem, group);
      },
    };
  }

  private tagOf(secret: Buffer | undefined, text: Buffer): Buffer {
    assert(secret !== undefined);
    const key = this.system.primitives.mac(secret);
    const input = Buffer.concat([livenessDomain, text]);
    const tag = Buffer.alloc(32);
    key.sign(input, 0, input.length, tag, 0, tag.length);
    key.dispose();
    return tag;
  }

  private isValid(group: number, text: Buffer, { keyId, tag }: LivenessMac): boolean {
    const keys = this.groups.get(group);
    if (keys === undefined) return false;
    // A newer key id than this node knows suggests that the group has rotated its peer key, so read
    // the group's keys from etcd again.
    if (keyId > keys.active) this.reread(group);
    const secret = keys.secrets.get(keyId);
    return secret !== undefined && sameTag(this.tagOf(secret, text), tag);
  }

  /**
   * Schedules a read of a group's wrapped keys from etcd, unless such a read is in progress or has
   * just finished.
   */
  reread(group = this.own): void {
    const { clock, scheduler } = this.system;
    if (this.list?.get(group)?.removed) return;
    // Contact no other group until this node has checked that it is not part of a duplicate of its
    // own group. Otherwise, a copy restored from a backup could announce its new authentication key
    // to the other groups, which would then refuse the original group.
    if (group !== this.own && this.parts.groups?.directory && !this.directory.isAdmitted) return;
    const reading = this.readings.get(group) ?? { nextMs: 0, judged: null };
    if (clock.monotonicMs() < reading.nextMs || (group !== this.own && this.list === null)) return;
    this.readings.set(group, reading);
    reading.nextMs = Number.POSITIVE_INFINITY;
    const queue = group === this.own ? "home" : this.list?.has(group) ? "listed" : "unlisted";
    void this.turns[queue].run(async () => {
      const isNew = await this.read(group, reading).catch((error: Error) => {
        if (!isStrongroomError(error)) throw error;
        // An unresponsive etcd is reported by other alarms.
        if (!this.closed && !/^(LOG|DIRECTORY)_/.test(error.code)) this.report(error, group);
        return null;
      });
      reading.nextMs = clock.monotonicMs() + (isNew === null ? refusedRereadMs : rereadMs);
      if (isNew === true) void this.parts.groups?.refresh();
      // Pause, so that an attacker who adds many fake groups to etcd cannot overload the key
      // management service, which is called to check each of them.
      if (isNew === null && queue === "unlisted" && !this.closed) await scheduler.delay(rereadMs);
    });
  }

  /**
   * Reads a group's wrapped keys from etcd, and authenticates them.
   * @returns true if they include a newer key for authenticating that group's nodes.
   * @throws the same errors as `acceptDocument`; LOG_UNREACHABLE.
   */
  private async read(group: number, reading: Reading): Promise<boolean> {
    if (this.closed) return false;
    const { root, groups } = this.parts;
    const bytes = await (group === this.own ? root.keyring() : groups?.keyring(group));
    if (bytes == null || reading.judged?.equals(bytes) === true) return false;
    const deps = { keks: this.kekSet.keks, primitives: this.system.primitives };
    try {
      const accepted = await acceptDocument(bytes, this.expected(group), deps);
      reading.judged = bytes;
      return this.take(group, accepted);
    } catch (error) {
      // Remember a refused document so that it is not checked again, unless this node merely lacks
      // the key-encryption key (KEK) for it, which the operator may still add.
      if (isRefusal(error) && !error.code.startsWith("KEK_")) reading.judged = bytes;
      if (group === this.own && isOutdated(error) && awaitsRecovery(await root.recovery.inspect()))
        return false;
      if (!isStrongroomError(error, "CLUSTER_OTHER")) throw error;
      const detail =
        group === this.own
          ? "it belongs to another database, or to another copy of this one"
          : "its cluster id has changed; a recreated group needs a new number";
      throw new StrongroomError("CLUSTER_DOCUMENT_REFUSED", detail, { cause: error });
    }
  }

  /**
   * Authenticates a group's keyring document (its identity and wrapped keys) that the caller has
   * obtained elsewhere, for example from another etcd. The node does not adopt the document's keys.
   * @returns null if the document is missing or refused.
   * @throws a retryable KEK_* error.
   */
  async authenticate(group: number, bytes: Buffer | null): Promise<KeyringFileDocument | null> {
    if (bytes === null) return null;
    const deps = { keks: this.kekSet.keks, primitives: this.system.primitives };
    // For its own group, the node also accepts a document with older keys or from another copy of
    // the group, because this node's own data may have been restored from a backup.
    const lenient = group === this.own ? { historyId: "", floor: 0 } : {};
    try {
      const accepted = await acceptDocument(bytes, { ...this.expected(group), ...lenient }, deps);
      accepted.secret.fill(0);
      return accepted.document;
    } catch (error) {
      if (!isRefusal(error)) throw error;
      return null;
    }
  }

  private expected(group: number): ExpectedDocument {
    const listed = this.list?.get(group);
    const known = this.groups.get(group);
    return {
      place: { root: this.parts.root.place.root, group },
      cluster: listed?.cluster ?? known?.cluster ?? null,
      // The history id distinguishes a group from its restored copies. It is not checked for other
      // groups, because one of them may legitimately have been restored from its backup.
      historyId: group === this.own ? (known?.historyId ?? "") : "",
      floor: Math.max(listed?.floor ?? 0, known?.floor ?? 0),
      encryption: this.system.options.encryption,
    };
  }

  /** @throws CLUSTER_DOCUMENT_REFUSED. */
  private take(group: number, { document, secret }: AcceptedDocument): boolean {
    const active = peerKeyIdOf(document);
    const objection = this.objectionTo(group, document);
    const known = this.groups.get(group);
    const isNew = active > (known?.active ?? 0) && active >= this.expected(group).floor;
    if (objection === null && isNew && !this.closed) {
      this.put(group, document, new Map([[active, secret]]));
      return true;
    }
    secret.fill(0);
    if (objection === null) return false;
    throw new StrongroomError("CLUSTER_DOCUMENT_REFUSED", objection);
  }

  /**
   * Returns the reason why a group must be refused although its keys are authentic, namely a
   * conflict with another known group, or null if there is no conflict.
   */
  private objectionTo(group: number, document: KeyringFileDocument): string | null {
    const cluster = document.cluster.toString("hex");
    // Refuse a group that has the same cluster id as a known group. Otherwise, someone with a
    // group's leaked old key could have that key accepted again under a new group number.
    const twin = [...this.groups, ...(this.list ?? [])].find(
      ([number, one]) => number !== group && one.cluster === cluster,
    );
    if (twin !== undefined) return `it has the keys of group ${twin[0]}`;
    // Refuse a group that took its initial hash slots with a different `--groups` value than
    // another group did, because their slots may overlap.
    const among = dividedAmong(group, document);
    const other = [...this.groups].find(([, one]) => ![0, among].includes(one.dividedAmong));
    if (among === 0 || other === undefined) return null;
    const [number, { dividedAmong: expected }] = other;
    return `it took its slots with --groups ${among}, but group ${number} with ${expected}`;
  }

  /**
   * Waits until all queued requests that read wrapped keys from etcd have finished.
   * @param from - `home` for this group's keys, or `directory` for the keys of the other groups,
   *   which are read from the directory etcd.
   */
  async settled(from: "home" | "directory"): Promise<void> {
    const { home, listed, unlisted } = this.turns;
    for (const queue of from === "home" ? [home] : [listed, unlisted])
      await queue.run(async () => {});
  }

  report(problem: StrongroomError, group = this.own): void {
    const { clock, alarm } = this.system;
    const nowMs = clock.monotonicMs();
    // Outdated keys in etcd get their own alarm, because they need not be an attack: a leader may
    // have failed after rotating a key, but before writing it to etcd. See `KeyringPublisher`.
    const isBehind = group === this.own && isOutdated(problem);
    const kind = isBehind ? "outdated" : problem.code;
    if (nowMs < (this.alarmedMs.get(kind) ?? -Infinity) + alarmPauseMs) return;
    this.alarmedMs.set(kind, nowMs);
    const detail = `group ${group}: ${problem.explain()}`;
    if (isBehind) alarm("document-outdated", problem, detail);
    else if (problem.code === "CLUSTER_CLOCK_AHEAD") alarm("clock", problem, detail);
    else if (problem.code === "CLUSTER_LIFE_REFUSED") alarm("life-refused", problem, detail);
    else if (problem.code === "CLUSTER_VERSIONS_MIXED") alarm("mixed-versions", problem, detail);
    else alarm("document-refused", problem, detail);
  }

  /**
   * Erases the keys that authenticate nodes from memory. Close the connections to etcd and to
   * other nodes first, because they use these keys.
   */
  close(): void {
    this.closed = true;
    for (const { secrets } of this.groups.values())
      for (const secret of secrets.values()) secret.fill(0);
  }
}

function dividedAmong(group: number, { groups = 0 }: KeyringFileDocument): number {
  return group < groups ? groups : 0;
}

/**
 * The ids of the keys for authenticating nodes (peer keys) that a rotation has added, but not
 * activated yet.
 */
function addedPeerKeys(document: KeyringFileDocument): number[] {
  const active = activeKey(document, "peer");
  return [...document.keys]
    .filter(([id, key]) => key.purpose === "peer" && id > active && key.state === "decrypt-only")
    .map(([id]) => id);
}
