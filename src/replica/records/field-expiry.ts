/**
 * Active expiry of hash fields: finds hashes with expired fields in their index, loads their pages,
 * and proposes the removal. It also walks the whole index slowly, because the index keeps the name
 * of a deleted hash until an entry removes it.
 * @module
 */
import { isStrongroomError } from "../../base/errors.ts";
import type { Databases } from "../../state/keyspace/databases.ts";
import { removedFieldsMax } from "../../state/keyspace/timed-hashes.ts";

/** Number of hashes that one step proposes for expiry. */
const dueMax = 500;
/** Number of index members that one step checks, normally and in `pass`. */
const walked = { slowly: 4, completely: 500 } as const;
/** Maximum total size of the names in one proposal. A single name may exceed it. */
const namesBytesMax = 1 << 20;

export class FieldExpiry {
  private readonly databases: Databases;
  private readonly propose: (members: readonly Buffer[]) => void;
  private cursor = 0n;
  /** Number of expired members at the start of the index whose records cannot be read. */
  private corrupted = 0;

  constructor(databases: Databases, propose: (members: readonly Buffer[]) => void) {
    this.databases = databases;
    this.propose = propose;
  }

  /** @returns the number of fields and members that it proposed to remove. */
  step(nowMs: number): number {
    return this.proposeDue(nowMs) || this.walk(nowMs, walked.slowly);
  }

  /** Reads the records that the next step will need, without proposing anything. */
  look(nowMs: number): void {
    const { timedHashes } = this.databases;
    let left = removedFieldsMax;
    for (const member of this.reading(nowMs, () => timedHashes.due(this.corrupted, dueMax)) ?? [])
      if (left > 0) left -= this.reading(nowMs, () => timedHashes.prepare(member, left)) ?? 0;
    if (left < removedFieldsMax) return;
    const page = this.reading(nowMs, () => timedHashes.scan(this.cursor, walked.slowly));
    for (const member of page?.members ?? [])
      this.reading(nowMs, () => timedHashes.isStale(member));
  }

  /**
   * Proposes to remove all fields that have expired by `nowMs`, and the names of all deleted
   * hashes.
   */
  *pass(nowMs: number): Generator<void> {
    while (this.proposeDue(nowMs) > 0) yield;
    this.cursor = 0n;
    do {
      this.walk(nowMs, walked.completely);
      yield;
    } while (this.cursor !== 0n);
  }

  private proposeDue(nowMs: number): number {
    const { timedHashes } = this.databases;
    const due = this.reading(nowMs, () => timedHashes.due(this.corrupted, dueMax)) ?? [];
    const count = this.proposeReadable(nowMs, due);
    this.corrupted = count > 0 || due.length === 0 ? 0 : this.corrupted + due.length;
    return count;
  }

  private walk(nowMs: number, count: number): number {
    const { timedHashes } = this.databases;
    const page = this.reading(nowMs, () => timedHashes.scan(this.cursor, count));
    this.cursor = page?.cursor ?? 0n;
    const isStale = (member: Buffer) => this.reading(nowMs, () => timedHashes.isStale(member));
    const stale = page?.members.filter(isStale) ?? [];
    for (const member of stale) this.proposeReadable(nowMs, [member]);
    return stale.length;
  }

  /** Proposes as many of the members as one command may handle. */
  private proposeReadable(nowMs: number, members: readonly Buffer[]): number {
    const { timedHashes } = this.databases;
    const chosen: Buffer[] = [];
    let left = removedFieldsMax;
    let bytes = 0;
    for (const member of members) {
      const fields = this.reading(nowMs, () => timedHashes.prepare(member, left));
      if (fields === null) continue;
      chosen.push(member);
      left -= fields;
      bytes += member.length;
      if (left === 0 || bytes > namesBytesMax) break;
    }
    if (chosen.length > 0) this.propose(chosen);
    return Math.max(chosen.length, removedFieldsMax - left);
  }

  /** Null if a record is corrupted. The error is left to the clients that read it. */
  private reading<Result>(nowMs: number, read: () => Result): Result | null {
    const { databases } = this;
    databases.collections.reset();
    try {
      return databases.execution.inspect(nowMs, read);
    } catch (error) {
      if (!isStrongroomError(error)) throw error;
      return null;
    }
  }
}
