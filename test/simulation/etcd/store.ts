/**
 * A model of etcd's data: keys with revisions, transactions, the history for watches, compaction,
 * and the size of the file. `model.test.ts` compares it with a real etcd. Keys are Latin-1 strings.
 * @module
 */
import { GrpcError, grpcStatus } from "../../../src/platform/net/grpc.ts";

export interface Version {
  readonly key: string;
  /** Null: the key was deleted. */
  readonly value: Buffer | null;
  readonly created: number;
  readonly modified: number;
}

/** `end` is exclusive. If it is empty, only `key` is meant. */
interface Range {
  key: string;
  end: string;
}

export interface Compare extends Range {
  /** 0: equal, 1: greater, 2: less. */
  result: number;
  /** 1: the revision of the creation, 2: that of the last change, 3: the value. */
  target: number;
  revision: number;
  value: Buffer;
}

export interface Request extends Range {
  kind: "get" | "put" | "delete";
  value: Buffer;
  limit: number;
  keysOnly: boolean;
}

export interface Transaction {
  readonly compare: Compare[];
  readonly success: Request[];
  readonly failure: Request[];
}

interface Found {
  readonly request: Request;
  readonly versions: readonly Version[];
}

const invalidArgument = 3;
const operationsMax = 128;
/** What a version needs besides its key and value. */
const versionBytes = 64;

export const isIn = (key: string, range: Range): boolean =>
  range.end === "" ? key === range.key : key >= range.key && key < range.end;

const bytesOf = ({ key, value }: Version): number =>
  key.length + (value?.length ?? 0) + versionBytes;

export class EtcdStore {
  /** As after years of use, so that revisions soon pass 32 bits. */
  revision = 2 ** 32 - 20;
  compacted = 0;
  /** All versions that no compaction has removed, by revision. */
  history: Version[] = [];
  usedBytes = 0;
  /** Only a defragmentation makes the file smaller. */
  fileBytes = 0;
  /** The members that have raised the alarm NOSPACE. */
  alarms = new Set<number>();
  readonly watchers = new Set<(changes: readonly Version[]) => void>();
  /** Sorted by key. */
  private present: Version[] = [];

  /** A backup, which has no watchers. */
  copy(): EtcdStore {
    const lists = { history: [...this.history], present: [...this.present] };
    const sets = { alarms: new Set(this.alarms), watchers: new Set() };
    return Object.assign(new EtcdStore(), this, lists, sets);
  }

  private placeOf(key: string): number {
    let low = 0;
    let high = this.present.length;
    while (low < high) {
      const middle = (low + high) >> 1;
      if (this.present[middle].key < key) low = middle + 1;
      else high = middle;
    }
    return low;
  }

  get({ key, end }: Range): Version[] {
    return this.present.slice(this.placeOf(key), this.placeOf(end === "" ? `${key}\0` : end));
  }

  below(prefix: string): Version[] {
    return this.get({ key: prefix, end: `${prefix}\xff` });
  }

  private holds(compare: Compare): boolean {
    const found = this.get(compare);
    const fits = (difference: number): boolean =>
      Math.sign(difference) === [0, 1, -1][compare.result];
    if (compare.target === 3)
      return (
        found.length > 0 && found.every(({ value }) => fits(value?.compare(compare.value) ?? 1))
      );
    const revisions = found.map((one) => (compare.target === 1 ? one.created : one.modified));
    return (found.length === 0 ? [0] : revisions).every((one) => fits(one - compare.revision));
  }

  /** @throws GrpcError for a transaction that etcd refuses whatever its data is. */
  transact({ compare, success, failure }: Transaction): { succeeded: boolean; found: Found[] } {
    if (Math.max(compare.length, success.length, failure.length) > operationsMax)
      throw new GrpcError(invalidArgument, "etcdserver: too many operations in txn request");
    if (writesTwice(success) || writesTwice(failure))
      throw new GrpcError(invalidArgument, "etcdserver: duplicate key given in txn request");
    const succeeded = compare.every((one) => this.holds(one));
    const changes: Version[] = [];
    const found: Found[] = [];
    for (const request of succeeded ? success : failure) {
      if (request.kind === "get") found.push({ request, versions: this.get(request) });
      else if (request.kind === "put") changes.push(this.change(request.key, request.value));
      else for (const { key } of this.get(request)) changes.push(this.change(key, null));
    }
    this.commit(changes);
    return { succeeded, found };
  }

  /** Writes or deletes one key, whatever the quota. */
  write(key: string, value: Buffer | null): void {
    if (value !== null || this.get({ key, end: "" }).length > 0)
      this.commit([this.change(key, value)]);
  }

  private change(key: string, value: Buffer | null): Version {
    const at = this.placeOf(key);
    const before = this.present[at]?.key === key ? this.present[at] : undefined;
    const modified = this.revision + 1;
    const created = value === null ? 0 : (before?.created ?? modified);
    const version = { key, value, created, modified };
    this.present.splice(at, before === undefined ? 0 : 1, ...(value === null ? [] : [version]));
    return version;
  }

  private commit(changes: readonly Version[]): void {
    if (changes.length === 0) return;
    this.revision++;
    for (const version of changes) {
      this.history.push(version);
      this.usedBytes += bytesOf(version);
    }
    this.fileBytes = Math.max(this.fileBytes, this.usedBytes);
    for (const watcher of this.watchers) watcher(changes);
  }

  /** @throws GrpcError. */
  compact(revision: number): void {
    const refuse = (reason: string) =>
      new GrpcError(grpcStatus.outOfRange, `etcdserver: mvcc: required revision ${reason}`);
    if (revision <= this.compacted) throw refuse("has been compacted");
    if (revision > this.revision) throw refuse("is a future revision");
    this.compacted = revision;
    const newest = new Map<string, Version>();
    for (const one of this.history) if (one.modified <= revision) newest.set(one.key, one);
    this.history = this.history.filter(
      (one) => one.modified >= revision || (newest.get(one.key) === one && one.value !== null),
    );
    this.usedBytes = this.history.reduce((sum, one) => sum + bytesOf(one), 0);
  }
}

function writesTwice(requests: readonly Request[]): boolean {
  return requests.some(
    (put) =>
      put.kind === "put" &&
      requests.some((other) => other !== put && other.kind !== "get" && isIn(put.key, other)),
  );
}
