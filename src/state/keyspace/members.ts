/**
 * Copies of members, with scores: the result of a command that combines or sorts collections. All
 * bytes lie in one buffer.
 * @module
 */

import { copyBytes } from "../../base/bytes.ts";
import { makeRoom, noteGarbage } from "../../base/garbage.ts";
import { type Budget, keptTextUnits, mapUnits } from "./budget.ts";
import { ByteStrings } from "./byte-strings.ts";
import type { HashSecret } from "./pages/hash.ts";
import { hashOf } from "./pages/order.ts";
import { compareBytes } from "./pages/page/layout.ts";

const firstBytes = 128;

/**
 * The memory cost of a member: in a buffer that grows by doubling, in the flush, and in the arrays.
 */
export const memberBytes = (length: number): number => 4 * length + 32;

function pickOffsets(offsets: readonly number[], indexes: ArrayLike<number>): number[] {
  const picked = offsets.slice(0, indexes.length);
  for (let n = 0; n < indexes.length; n++) picked[n] = offsets[indexes[n]];
  return picked;
}

/**
 * The scores with these indexes. If offsets shared this function, V8 would store them as doubles
 * too, and then deoptimize all page code that they reach.
 */
export const pickScores = (scores: readonly number[], indexes: ArrayLike<number>): number[] =>
  Array.from(indexes, (n) => scores[n]);

/** Member `n` is `bytes[starts[n], ends[n])`. */
export class Members extends ByteStrings {
  bytes: Buffer = Buffer.allocUnsafe(firstBytes);
  /** Length of the used part of `bytes`. */
  usedBytes = 0;
  private readonly budget: Budget | null;

  /** @param budget - Charged for each member. Null if the caller bounds their size. */
  constructor(budget: Budget | null) {
    super();
    this.budget = budget;
  }

  bufferOf(): Buffer {
    return this.bytes;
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

  /** Keeps only the members with these indexes, in the given order. */
  arrange(order: ArrayLike<number>): this {
    this.starts = pickOffsets(this.starts, order);
    this.ends = pickOffsets(this.ends, order);
    this.scores = pickScores(this.scores, order);
    return this;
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
