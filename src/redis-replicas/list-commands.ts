/**
 * Translates the edits of a list into Redis commands. Redis cannot insert or remove by position in
 * the middle of a list, so such a position is first overwritten with a unique marker, which LINSERT
 * or LREM then finds.
 * @module
 */
import type { ListView } from "../state/keyspace/collections.ts";
import type { Edit } from "../state/keyspace/slots/edits.ts";
import type { CommandWriter } from "./command-writer.ts";

/** Each LINSERT scans the list, so the whole list is sent instead of more insertions than this. */
const middleInsertsMax = 256;

const growth = { insert: 1, replace: 0, remove: -1 } as const;

/** Consecutive removals, identified by the positions that they had before the first of them. */
class Removals {
  count = 0;
  /** Ascending or descending runs of adjacent positions. */
  readonly ranges: { first: number; last: number }[] = [];
  /** In the current list, all removals so far lie between these two positions. */
  private low = 0;
  private high = 0;

  /** @returns false, without adding it, if the position lies between earlier removals. */
  add(position: number): boolean {
    if (this.count === 0) this.low = this.high = position;
    const isAfter = position >= this.high;
    if (!isAfter && position >= this.low) return false;
    const original = isAfter ? position + this.count : position;
    this.high = isAfter ? position : this.high - 1;
    this.low = Math.min(this.low, position);
    this.count++;
    const range = this.ranges.at(-1);
    if (range?.last === original - 1) range.last++;
    else if (range?.first === original + 1) range.first--;
    else this.ranges.push({ first: original, last: original });
    return true;
  }
}

class ListEditor {
  /** The positions that hold a marker instead of their element. */
  marked: number[] = [];
  private readonly out: CommandWriter;
  private readonly key: Buffer;
  /** The length of the replica's list, without the pending removals applied. */
  private length: number;
  private removals = new Removals();

  constructor(out: CommandWriter, key: Buffer, length: number) {
    this.out = out;
    this.key = key;
    this.length = length;
  }

  apply({ change, place, value }: Edit): void {
    if (change === "remove") {
      this.remove(place);
      return;
    }
    this.endRemovals();
    if (change === "insert") this.insert(place, value);
    else this.out.command("LSET", this.key, place, value);
  }

  private insert(position: number, value: Buffer): void {
    const { out, key } = this;
    if (this.marked.length > 0) this.marked = this.marked.map((at) => at + Number(at >= position));
    if (position === this.length) out.elements("RPUSH", key, value);
    else if (position === 0) out.elements("LPUSH", key, value);
    else {
      const marker = out.uniqueName();
      out.command("LSET", key, position, marker);
      out.command("LINSERT", key, "BEFORE", marker, value);
      this.marked.push(position + 1);
    }
    this.length++;
  }

  private remove(position: number): void {
    if (this.marked.length > 0) {
      const others = this.marked.filter((at) => at !== position);
      this.marked = others.map((at) => at - Number(at > position));
    }
    if (this.removals.add(position)) return;
    this.endRemovals();
    this.removals.add(position);
  }

  /** Sends the pending removals, so that the replica scans the list at most once for all. */
  endRemovals(): void {
    const { out, key, length } = this;
    const { ranges, count } = this.removals;
    if (count === 0) return;
    const sizeOf = (range?: (typeof ranges)[number]): number =>
      range === undefined ? 0 : range.last - range.first + 1;
    const head = ranges.find(({ first }) => first === 0);
    const tail = ranges.find(({ last }) => last === length - 1);
    const middle = ranges.filter((range) => range !== head && range !== tail);
    if (middle.length > 0) {
      const marker = out.uniqueName();
      for (const { first, last } of middle)
        for (let at = first; at <= last; at++) out.command("LSET", key, at, marker);
      out.command("LREM", key, count - sizeOf(head) - sizeOf(tail), marker);
    }
    if (middle.length < ranges.length) out.command("LTRIM", key, sizeOf(head), -1 - sizeOf(tail));
    this.length -= count;
    this.removals = new Removals();
  }
}

/**
 * @param list - The list after all edits.
 * @returns false if the whole list must be sent instead of the commands written so far.
 */
export function writeListEdits(
  out: CommandWriter,
  key: Buffer,
  list: ListView,
  edits: Iterable<Edit>,
): boolean {
  let length = list.length;
  for (const { change } of edits) length -= growth[change];
  const editor = new ListEditor(out, key, length);
  for (const edit of edits) {
    editor.apply(edit);
    if (editor.marked.length > middleInsertsMax) return false;
  }
  editor.endRemovals();
  for (const position of editor.marked) out.command("LSET", key, position, list.get(position)!);
  return true;
}
