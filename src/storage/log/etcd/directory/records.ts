/**
 * Compares the liveness records of a group in its home with their copies in the directory. Hazard:
 * a copy that the home lacks may belong to a node that runs the same group in another etcd. It is
 * the only evidence of that, so it is deleted only once it has fallen silent.
 * @module
 */
import { assert } from "../../../../base/assert.ts";
import type { ForeignMember } from "../../cluster-directory.ts";
import type { LivenessKeys } from "../../cluster-log.ts";
import type { Operation } from "../client/requests.ts";
import type { KeyValue } from "../client/responses.ts";
import type { GroupKeys } from "../format/keys.ts";
import { checkLiveness, decodeLiveness } from "../format/liveness.ts";
import { silenceFactor } from "../group/view.ts";

/** The directory holds at most this many records of a group, so a hostile home cannot fill it. */
export const recordsMax = 64;
/** The longest interval between two copies of a running node's record, beyond its lease. */
const copyGapMs = 3000;
/** A foreign node that keeps running for this long is not just a node that is being moved. */
const lastingMs = 10_000;

/** The records of one side, by the part of the key after the range's prefix. */
export type Records = ReadonlyMap<string, KeyValue>;

interface Sighting {
  readonly revision: number;
  /** When this node first saw the record, and when it first saw this revision. */
  readonly firstMs: number;
  readonly seenMs: number;
  readonly isSilent: boolean;
}

const clockOf = ({ value }: KeyValue): number => decodeLiveness(value).clockMs;

export class RecordCopies {
  private readonly home: GroupKeys;
  private readonly copy: GroupKeys;
  private originals: Records = new Map();
  private copies: Records = new Map();
  /** The clock in the last value that the home had for each record, even if it is gone now. */
  private readonly homeClocks = new Map<string, number>();
  /** The records whose clock in the home has advanced since the previous `load`. */
  private readonly renewed = new Set<string>();
  /** The copies that did not come from this node's home. */
  private foreign = new Map<string, Sighting>();

  constructor(home: GroupKeys, copy: GroupKeys) {
    this.home = home;
    this.copy = copy;
  }

  /**
   * @param copies - Must have been read before `originals`, or a new record would look foreign.
   * @param readMs - When the read of `copies` started and ended, on the monotonic clock.
   */
  load(copies: Records, originals: Records, readMs: { start: number; end: number }): void {
    assert(readMs.start <= readMs.end, "a read has ended before it started");
    const { homeClocks } = this;
    this.copies = copies;
    this.originals = originals;
    for (const name of homeClocks.keys()) if (!copies.has(name)) homeClocks.delete(name);
    this.renewed.clear();
    for (const [name, original] of originals) {
      const clockMs = clockOf(original);
      if (clockMs > (homeClocks.get(name) ?? clockMs)) this.renewed.add(name);
      homeClocks.set(name, clockMs);
    }
    const foreign = new Map<string, Sighting>();
    for (const [name, { value, modRevision: revision }] of copies) {
      const { clockMs, validMs } = decodeLiveness(value);
      if (originals.has(name) || clockMs <= (homeClocks.get(name) ?? -1)) continue;
      const before = this.foreign.get(name);
      const seenMs = before?.revision === revision ? before.seenMs : readMs.end;
      const isSilent = readMs.start - seenMs > silenceFactor * validMs + copyGapMs;
      foreign.set(name, { revision, firstMs: before?.firstMs ?? seenMs, seenMs, isSilent });
    }
    this.foreign = foreign;
  }

  get foreignMembers(): ForeignMember[] {
    const live = [...this.foreign].filter(([, { isSilent }]) => !isSilent);
    return live.map(([name, { firstMs, seenMs }]) => ({
      nodeId: this.nodeIdOf(name),
      renewedMs: seenMs > firstMs ? seenMs : Number.NEGATIVE_INFINITY,
    }));
  }

  /** The id of a node that has the group's keys and keeps running in another etcd, or null. */
  rival(keys: LivenessKeys): string | null {
    for (const [name, { firstMs, seenMs, isSilent }] of this.foreign) {
      const isLasting = !isSilent && seenMs - firstMs > lastingMs;
      if (isLasting && this.isValid(name, this.copies.get(name), keys)) return this.nodeIdOf(name);
    }
    return null;
  }

  /** The id is untrusted and ends up in an operator's terminal. */
  private nodeIdOf(name: string): string {
    const copy = this.copies.get(name);
    assert(copy !== undefined, "a foreign record is not among the copies");
    const { nodeId } = decodeLiveness(copy.value);
    return /^[\x20-\x7e]{1,255}$/.test(nodeId) ? nodeId : "?";
  }

  /** The MAC of a copy covers the name that the record has in its home. */
  private isValid(name: string, record: KeyValue | undefined, keys: LivenessKeys): boolean {
    if (record === undefined) return false;
    return checkLiveness(this.home.liveness(name), record.value, keys) === "valid";
  }

  /** The writes that bring the copies up to date, each with the revision that it replaces. */
  changes(keys: LivenessKeys): { operation: Operation; revision: number }[] {
    const { copies, originals, foreign } = this;
    const changes: { operation: Operation; revision: number }[] = [];
    for (const [name, { key, modRevision: revision }] of copies) {
      const isGone = !originals.has(name) && foreign.get(name)?.isSilent !== false;
      if (isGone) changes.push({ operation: { kind: "delete", key }, revision });
    }
    let room = recordsMax - copies.size;
    for (const [name, original] of originals) {
      assert(!foreign.has(name), "a record of the home counts as foreign");
      const copy = copies.get(name);
      if (copy === undefined ? room <= 0 : copy.value.equals(original.value)) continue;
      if (!this.isValid(name, original, keys)) continue;
      // A restored etcd has old values of the records of nodes that are still running, and these
      // may sign with a newer key. A later copy is thus garbage only if the node is running here.
      const isLater = copy !== undefined && clockOf(copy) > clockOf(original);
      if (isLater && (!this.renewed.has(name) || this.isValid(name, copy, keys))) continue;
      if (copy === undefined) room--;
      const put = { kind: "put", key: this.copy.liveness(name), value: original.value } as const;
      changes.push({ operation: put, revision: copy?.modRevision ?? 0 });
    }
    return changes;
  }
}
