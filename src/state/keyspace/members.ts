/**
 * Copies of members, with scores: the result of a command that combines or sorts collections. All
 * bytes lie in one buffer, because a Buffer or a string for each member costs more than the rest of
 * such a command.
 * @module
 */
import { makeRoom, noteGarbage } from "../../base/garbage.ts";
import { type Budget, keptTextUnits, mapUnits, ValueSize } from "./budget.ts";
import type { HashSecret } from "./pages/hash.ts";
import { hashOf, NumberKey } from "./pages/order.ts";
import { compareBytes, copyBytes } from "./pages/page/layout.ts";
import { sortedIndexes } from "./pages/sorting.ts";

const firstBytes = 128;
const sortKey = new NumberKey();

/**
 * The memory cost of a member: in a buffer that grows by doubling, in the flush, and in the arrays.
 */
export const memberBytes = (length: number): number => 4 * length + 32;

/** Member `n` is `bytes[starts[n], ends[n])`. */
export class Members {
  bytes: Buffer = Buffer.allocUnsafe(firstBytes);
  /** Length of the used part of `bytes`. */
  usedBytes = 0;
  starts: number[] = [];
  ends: number[] = [];
  scores: number[] = [];
  private readonly budget: Budget | null;

  /** @param budget - Charged for each member. Null if the caller bounds their size. */
  constructor(budget: Budget | null) {
    this.budget = budget;
  }

  get length(): number {
    return this.starts.length;
  }

  /** Appends a copy of `buffer[start, end)`. Can be used as a view's visitor. @throws OverBudget */
  readonly add = (buffer: Buffer, start: number, end: number, score = 0): void => {
    this.budget?.pay(keptTextUnits(end - start));
    this.budget?.hold(memberBytes(end - start));
    const at = this.usedBytes;
    this.usedBytes += end - start;
    if (this.usedBytes > this.bytes.length) {
      makeRoom(2 * at);
      noteGarbage(this.bytes.length);
      const larger = Buffer.allocUnsafe(Math.max(this.usedBytes, 2 * at));
      this.bytes.copy(larger, 0, 0, at);
      this.bytes = larger;
    }
    copyBytes(this.bytes, at, buffer, start, end);
    this.starts.push(at);
    this.ends.push(this.usedBytes);
    this.scores.push(score);
  };

  /** A view of member `n`. */
  at(n: number): Buffer {
    return this.bytes.subarray(this.starts[n], this.ends[n]);
  }

  /** The cost of a collection with these members. @param trees - 2 for a sorted set. */
  sizeIn(trees: 1 | 2): ValueSize {
    const size = new ValueSize();
    for (let n = 0; n < this.length; n++) size.add(this.ends[n] - this.starts[n], trees);
    return size;
  }

  /** Compares the bytes of two members. */
  readonly compare = (one: number, other: number): number => {
    const { bytes, starts, ends } = this;
    return compareBytes(bytes, starts[one], ends[one], bytes, starts[other], ends[other]);
  };

  /** Keeps only the members with these indexes, in the given order. */
  arrange(order: readonly number[]): this {
    const { starts, ends, scores } = this;
    this.starts = order.map((n) => starts[n]);
    this.ends = order.map((n) => ends[n]);
    this.scores = order.map((n) => scores[n]);
    return this;
  }

  /** The indexes in sorted set order: by score, then by bytes. */
  scoreOrder(): number[] {
    const { scores, compare } = this;
    const prefixes = scores.map((score) => {
      sortKey.setScore(score);
      return sortKey.prefix;
    });
    return sortedIndexes(
      prefixes,
      (one, other) => scores[one] - scores[other] || compare(one, other),
    );
  }

  /** The hash of each member, and the indexes in the order of a tree with these hashes. */
  hashOrder(secret: HashSecret): { hashes: number[]; order: number[] } {
    const { bytes, starts, ends } = this;
    const hashes = starts.map((start, n) => hashOf(secret, bytes, start, ends[n]));
    return { hashes, order: sortedIndexes(hashes, this.compare) };
  }
}

/**
 * A set of distinct members, backed by a hash table. Clients choose the members, so the hash is
 * keyed with a secret. No result depends on that secret.
 */
export class DistinctMembers {
  readonly members: Members;
  private readonly budget: Budget;
  private readonly secret: HashSecret;
  /** Pairs of a hash and an index + 1, with linear probing. At most half of them are used. */
  private table = new Int32Array(16);
  /** The hash of the last search, and the table position at which it ended. */
  private hash = 0;
  private place = 0;

  constructor({ budget, secret }: { readonly budget: Budget; readonly secret: HashSecret }) {
    this.members = new Members(budget);
    this.budget = budget;
    this.secret = secret;
  }

  /** Returns the index of a member, or -1 if it is absent. @throws OverBudget */
  indexOf(buffer: Buffer, start: number, end: number): number {
    this.budget.pay(mapUnits(end - start));
    const { table } = this;
    const { bytes, starts, ends } = this.members;
    const mask = table.length - 2;
    this.hash = hashOf(this.secret, buffer, start, end);
    for (this.place = this.hash & mask; ; this.place = (this.place + 2) & mask) {
      const n = table[this.place + 1] - 1;
      if (n < 0) return n;
      const isCandidate = table[this.place] === this.hash;
      if (isCandidate && compareBytes(bytes, starts[n], ends[n], buffer, start, end) === 0)
        return n;
    }
  }

  /**
   * Adds a member unless it already exists.
   * @returns the index of the existing member, or -1 if the member is new. @throws OverBudget
   */
  readonly add = (buffer: Buffer, start: number, end: number, score = 0): number => {
    const found = this.indexOf(buffer, start, end);
    if (found >= 0) return found;
    const { members, table, place } = this;
    members.add(buffer, start, end, score);
    table[place] = this.hash;
    table[place + 1] = members.length;
    if (members.length * 4 > table.length) this.grow();
    return -1;
  };

  private grow(): void {
    const old = this.table;
    const table = new Int32Array(old.length * 2);
    const mask = table.length - 2;
    for (let from = 0; from < old.length; from += 2) {
      if (old[from + 1] === 0) continue;
      let to = old[from] & mask;
      while (table[to + 1] !== 0) to = (to + 2) & mask;
      table[to] = old[from];
      table[to + 1] = old[from + 1];
    }
    this.table = table;
  }
}
