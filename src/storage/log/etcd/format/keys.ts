/**
 * Names of the keys in etcd (see docs/formats/etcd.md). All keys that a node watches sort before
 * its group's `parts/`, and the log entries come first.
 * @module
 */
import type { Delete, EtcdKeyRange } from "../client/requests.ts";

const indexDigits = 16;
const partDigits = 8;
/** An index is above 0 and below 2^52. */
const indexName = /^000(?!0{13})[0-9a-f]{13}$/;
const incarnationName = /^[0-9a-f]{32}$/;

/** The value of a `held` key while its node is waiting. */
export const waitsMark = "waits";

/** The keys of a cluster: those in the directory, and those in the home of each group. */
export class ClusterKeys {
  /** Number of groups that the cluster started with. */
  readonly count: Buffer;
  /** A copy of group 0's `cluster-enabled`, for the founders of other groups. */
  readonly clusterEnabled: Buffer;
  readonly slots: Required<EtcdKeyRange>;
  readonly removed: Required<EtcdKeyRange>;
  /** The keys of all groups whose home is this etcd. Their names start with a digit. */
  readonly homes: Required<EtcdKeyRange>;
  private readonly root: string;

  /** @param root - Prefix of all keys, without a trailing slash. */
  constructor(root: string) {
    this.root = root;
    this.count = Buffer.from(`${root}/groups`);
    this.clusterEnabled = Buffer.from(`${root}/cluster-enabled`);
    this.slots = below(`${root}/slots/`);
    this.removed = below(`${root}/removed/`);
    this.homes = { key: Buffer.from(`${root}/0`), end: Buffer.from(`${root}/:`) };
  }

  /** The slots that a group owns. */
  slotsOf(group: number): Buffer {
    return Buffer.from(`${this.slots.key}${group}`);
  }

  /** The group that a `slots` key refers to; null if a node would never write such a key. */
  groupIn(key: Buffer): number | null {
    const name = key.toString("latin1", this.slots.key.length);
    return /^(0|[1-9]\d{0,2})$/.test(name) ? Number(name) : null;
  }

  group(group: number): GroupKeys {
    return new GroupKeys(`${this.root}/${group}`);
  }

  /**
   * The copies of a group's keys in the directory. Hazard: the directory may be the group's former
   * home, where a copy under the original name would let a stale node lead the old log.
   */
  copyOf(group: number): GroupKeys {
    return new GroupKeys(`${this.root}/copy/${group}`);
  }

  /** The copies of the groups that sort before and after this one. */
  copiesExcept(group: number): Required<EtcdKeyRange>[] {
    const all = below(`${this.root}/copy/`);
    const own = below(`${this.root}/copy/${group}/`);
    return [
      { key: all.key, end: own.key },
      { key: own.end, end: all.end },
    ];
  }

  /** Identifies the etcd in which the last leader of a group had its log. */
  homeOf(group: number): Buffer {
    return Buffer.from(`${this.root}/copy/${group}/home`);
  }

  /** Exists once a group has been removed. */
  removalOf(group: number): Buffer {
    return Buffer.from(`${this.removed.key}${group}`);
  }
}

export class GroupKeys {
  readonly keyring: Buffer;
  readonly leader: Buffer;
  readonly lost: Buffer;
  /** See `LogCondition.since`. */
  readonly since: Buffer;
  /** Exists after `cluster recover --old-home` has closed this log. */
  readonly moved: Buffer;
  /** Exists after `cluster remove-group` has closed this log. */
  readonly removed: Buffer;
  readonly livenessRecords: Required<EtcdKeyRange>;
  /** Client addresses of all nodes in the group, including stopped ones. */
  readonly nodes: Required<EtcdKeyRange>;
  /** Peer addresses of empty nodes that want to found the database. */
  readonly founders: Required<EtcdKeyRange>;
  readonly synced: Required<EtcdKeyRange>;
  readonly entries: Required<EtcdKeyRange>;
  /** All keys that a follower watches. */
  readonly watched: Required<EtcdKeyRange>;
  /** The same range without the entries. */
  readonly watchedByLeader: Required<EtcdKeyRange>;
  private readonly parts: string;

  /** @param root - Prefix of the group's keys, without a trailing slash. */
  constructor(root: string) {
    this.keyring = Buffer.from(`${root}/keyring`);
    this.livenessRecords = below(`${root}/life/`);
    this.nodes = below(`${root}/node/`);
    this.founders = below(`${root}/founder/`);
    this.leader = Buffer.from(`${root}/leader`);
    this.lost = Buffer.from(`${root}/lost`);
    this.since = Buffer.from(`${root}/since`);
    this.moved = Buffer.from(`${root}/moved`);
    this.removed = Buffer.from(`${root}/removed`);
    this.synced = below(`${root}/held/`);
    this.entries = below(`${root}/e/`);
    this.parts = `${root}/parts/`;
    this.watched = { key: this.entries.key, end: Buffer.from(this.parts) };
    this.watchedByLeader = { key: this.synced.key, end: this.watched.end };
  }

  /**
   * True for a key among the entries, liveness records or positions whose name no node would write.
   */
  isStray(key: Buffer): boolean {
    for (const range of [this.entries, this.livenessRecords, this.synced]) {
      if (!isIn(key, range)) continue;
      const name = range === this.entries ? indexName : incarnationName;
      return !name.test(key.toString("latin1", range.key.length));
    }
    return false;
  }

  node(nodeId: string): Buffer {
    return Buffer.from(`${this.nodes.key}${nodeId}`);
  }

  founder(peerAddress: string): Buffer {
    return Buffer.from(`${this.founders.key}${peerAddress}`);
  }

  liveness(incarnation: string): Buffer {
    return Buffer.from(`${this.livenessRecords.key}${incarnation}`);
  }

  syncedOf(incarnation: string): Buffer {
    return Buffer.from(`${this.synced.key}${incarnation}`);
  }

  entry(index: number): Buffer {
    return Buffer.from(`${this.entries.key}${hex(index, indexDigits)}`);
  }

  /**
   * The entries from `index` up to but excluding `to`. By default, the range has no upper bound.
   */
  entriesFrom(index: number, to?: number): Required<EtcdKeyRange> {
    return { key: this.entry(index), end: to === undefined ? this.entries.end : this.entry(to) };
  }

  /** Part `number` of an entry that was written in `term`. */
  part(index: number, term: number, number: number): Buffer {
    return Buffer.from(`${this.partsPrefix(index, term)}${hex(number, partDigits)}`);
  }

  private partsPrefix(index: number, term: number): string {
    return `${this.parts}${hex(index, indexDigits)}/${hex(term, indexDigits)}/`;
  }

  /** Deletes all entries below `index`, with their parts. */
  entryDeletion(index: number): Delete[] {
    const end = Buffer.from(`${this.parts}${hex(index, indexDigits)}`);
    return [
      { kind: "delete", ...this.entriesFrom(0, index) },
      { kind: "delete", key: Buffer.from(this.parts), end },
    ];
  }

  /** Deletes a process's liveness record and the position of its store. */
  livenessDeletion(incarnation: string): Delete[] {
    return [
      { kind: "delete", key: this.liveness(incarnation) },
      { kind: "delete", key: this.syncedOf(incarnation) },
    ];
  }
}

function hex(value: number, digits: number): string {
  return value.toString(16).padStart(digits, "0");
}

/** All keys that begin with `prefix`, which ends with a slash. */
function below(prefix: string): Required<EtcdKeyRange> {
  return { key: Buffer.from(prefix), end: Buffer.from(`${prefix.slice(0, -1)}0`) };
}

/** True if `key` lies in the range. */
export function isIn(key: Buffer, range: Required<EtcdKeyRange>): boolean {
  return key.compare(range.key) >= 0 && key.compare(range.end) < 0;
}

/** The part of a key after the last slash. */
export function nameIn(key: Buffer): string {
  return key.toString("latin1", key.lastIndexOf("/") + 1);
}

/** Index of the entry that a key refers to. */
export function indexIn(key: Buffer): number {
  return Number.parseInt(nameIn(key), 16);
}
