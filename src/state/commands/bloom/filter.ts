/**
 * Looks up and adds items. An item is present if one layer has all of its bits, and a new one goes
 * into the newest layer. If that is full, the filter first gets another.
 *
 * Invariants:
 * - Only `Filter.extend` and `Filter.insert` change data, and `addItems` checks the budget for all
 *   of its items before the first change.
 * - An add changes only the newest layer, so its dry run finds the chunks that it will need,
 *   whatever other adds are in flight.
 * @module
 */
import type { Database } from "../../keyspace/api.ts";
import { type Budget, jsonPrice, keyOverheadBytes, price } from "../../keyspace/budget.ts";
import type { BlobView } from "../../keyspace/collections.ts";
import { CommandError, wrongType } from "../../keyspace/errors.ts";
import { blobChunkCost, blobChunksIn } from "../../keyspace/pages/blob-root.ts";
import type { Args } from "../args.ts";
import {
  countAt,
  grownHead,
  headField,
  isScaling,
  layerAt,
  layerField,
  layersIn,
  putCount,
  totalOf,
} from "./head.ts";
import { Probes } from "./probes.ts";
import { bloomType } from "./type.ts";

/** Costs in addition to those of the blob. They are part of the log's format. */
export const bloomPrice = {
  /** Hashing an item twice, and each of its bytes. */
  item: 40,
  itemByte: 1,
  /** Reading or checking the row of a layer. */
  layer: 20,
  /** The logarithm for a new layer. */
  newLayer: jsonPrice.power,
} as const;

const filterFull = "ERR non scaling filter is full";
const cannotGrow =
  "ERR problem inserting into filter: it cannot grow to 2 GiB or beyond 1000 layers. Its items " +
  "are kept, but this one and the later ones were not added. Use another key, and reserve it " +
  "with a larger capacity";

/** Commands run one at a time, and hash each item just before they use it. */
const probes = new Probes();

/** The items of a command are its arguments from `first` on. The key is argument 0. */
export interface Items {
  readonly args: Args;
  readonly first: number;
}

/** The key's blob, which may be absent. @throws CommandError WRONGTYPE. */
export function openFilter(db: Database, key: Buffer): BlobView {
  const blob = db.blob(key);
  if (blob.kind !== 0 && blob.kind !== bloomType.kind) throw wrongType();
  return blob;
}

/** @throws CommandError if the key is absent or has another type. */
export function requireFilter(db: Database, key: Buffer): BlobView {
  const blob = openFilter(db, key);
  if (blob.kind === 0) throw new CommandError("ERR not found");
  db.budget.charge(layersIn(blob.head) * bloomPrice.layer);
  return blob;
}

/** Null if the key is absent or has another type. */
export function findFilter(db: Database, key: Buffer): BlobView | null {
  if (db.typeOf(key) !== "blob") return null;
  const blob = db.blob(key);
  return blob.kind === bloomType.kind ? blob : null;
}

const probesAt = (head: Buffer, row: number): number => head.readUInt32LE(row + layerField.probes);

export class Filter {
  private readonly budget: Budget;
  private readonly blob: BlobView;
  head: Buffer;
  /** The length of the body. */
  length: number;

  /** @param head - That of the blob, or of the filter that will be created in it. */
  constructor(budget: Budget, blob: BlobView, head = blob.head, length = blob.length) {
    this.budget = budget;
    this.blob = blob;
    this.head = head;
    this.length = length;
  }

  /** Makes argument `n` the item of the next `insert` or `visitProbes`. */
  select(args: Args, n: number): void {
    this.budget.charge(bloomPrice.item + args.length(n) * bloomPrice.itemByte);
    probes.hash(args.buffer, args.start(n), args.end(n));
  }

  /** Also selects the item. The newest layer comes first, because it has the most items. */
  has(args: Args, n: number): boolean {
    const { head, blob } = this;
    this.select(args, n);
    for (let layer = layersIn(head) - 1, end = this.length; layer >= 0; layer--) {
      const row = layerAt(layer);
      end -= countAt(head, row + layerField.bytes);
      probes.enter(end, countAt(head, row + layerField.bits));
      let left = probesAt(head, row);
      for (; left > 0; left--) {
        probes.next();
        if ((blob.byteAt(probes.offset) & probes.mask) === 0) break;
      }
      if (left === 0) return true;
    }
    return false;
  }

  /**
   * Visits the offsets of all probes in the newest layer, and of the first two in each other.
   * @returns false as soon as `visit` does.
   */
  visitProbes(visit: (offset: number) => boolean): boolean {
    const { head } = this;
    for (let layer = layersIn(head) - 1, end = this.length; layer >= 0; layer--) {
      const row = layerAt(layer);
      const count = end === this.length ? probesAt(head, row) : 2;
      end -= countAt(head, row + layerField.bytes);
      probes.enter(end, countAt(head, row + layerField.bits));
      for (let left = count; left > 0; left--) {
        probes.next();
        if (!visit(probes.offset)) return false;
      }
    }
    return true;
  }

  get newestRow(): number {
    return layerAt(layersIn(this.head) - 1);
  }

  /** The number of items that the newest layer can still take. */
  get room(): number {
    const { head, newestRow } = this;
    const items = countAt(head, newestRow + layerField.items);
    return Math.max(0, countAt(head, newestRow + layerField.capacity) - items);
  }

  /** Takes the next layer from a head that has more of them. */
  extend(planned: Buffer): void {
    const layers = layersIn(this.head);
    const row = planned.subarray(layerAt(layers), layerAt(layers + 1));
    this.head = Buffer.concat([this.head, row]);
    this.head.writeUInt32LE(layers + 1, headField.layers);
    this.length += countAt(row, layerField.bytes);
    this.save();
  }

  /** Adds the selected item to the newest layer. `head` must be a copy, which `save` stores. */
  insert(): void {
    const { head, blob, newestRow: row } = this;
    const offset = this.length - countAt(head, row + layerField.bytes);
    probes.enter(offset, countAt(head, row + layerField.bits));
    for (let left = probesAt(head, row); left > 0; left--) {
      probes.next();
      blob.setBits(probes.offset, probes.mask);
    }
    putCount(head, row + layerField.items, countAt(head, row + layerField.items) + 1);
    putCount(head, headField.items, countAt(head, headField.items) + 1);
  }

  save(): void {
    this.blob.setHead(bloomType.kind, this.head, this.length);
  }
}

/** @returns the head with all layers that `count` new items would add. @throws OverBudget */
function planLayers(budget: Budget, filter: Filter, count: number): Buffer {
  let planned = filter.head;
  for (let room = filter.room; room < count && isScaling(planned);) {
    // The head is copied here, and again when the layer is added.
    budget.pay(bloomPrice.newLayer + layersIn(planned) * 2 * bloomPrice.layer);
    const grown = grownHead(planned);
    if (grown === null) break;
    planned = grown;
    room += countAt(planned, layerAt(layersIn(planned) - 1) + layerField.capacity);
  }
  return planned;
}

/** Assumes that all items are new, and that each needs every probe. @throws OverBudget */
function requireBudget(budget: Budget, filter: Filter, planned: Buffer, { args, first }: Items) {
  const count = args.count - first;
  const newest = layersIn(filter.head) - 1;
  let lookups = 0;
  let changes = 0;
  let changedBytes = 0;
  for (let layer = 0; layer < layersIn(planned); layer++) {
    const row = layerAt(layer);
    lookups += probesAt(planned, row);
    if (layer < newest) continue;
    changes = Math.max(changes, probesAt(planned, row));
    changedBytes += countAt(planned, row + layerField.bytes);
  }
  const itemUnits = bloomPrice.item + (lookups + changes) * price.search + changes * price.change;
  const hashUnits = (args.end(args.count - 1) - args.start(first)) * bloomPrice.itemByte;
  const chunks = Math.min(count * changes, blobChunksIn(changedBytes));
  const bytes = keyOverheadBytes + args.length(0) + planned.length + chunks * blobChunkCost;
  budget.need(count * itemUnits + hashUnits, bytes);
}

/** The position of the first item that the filter lacks, or the end. @throws OverBudget */
export function firstUnknown(budget: Budget, filter: Filter, { args, first }: Items): number {
  return budget.reading(() => {
    let at = first;
    while (at < args.count && filter.has(args, at)) at++;
    return at;
  });
}

export interface Outcome {
  /** For each item before the failure, whether it was new. */
  readonly added: boolean[];
  /** The error for the first item that did not fit. The later ones are not tried. */
  failure: string | null;
}

/**
 * @param newHead - Gives the head of a filter that does not exist yet.
 * @throws CommandError before any change.
 */
export function addItems(db: Database, items: Items, newHead: () => Buffer): Outcome {
  const { budget } = db;
  const { args } = items;
  const blob = openFilter(db, args.bytes(0));
  const isNew = blob.kind === 0;
  const head = isNew ? newHead() : blob.head;
  const filter = new Filter(
    budget,
    blob,
    head,
    isNew ? totalOf(head, layerField.bytes) : blob.length,
  );
  const first = firstUnknown(budget, filter, items);
  const outcome: Outcome = { added: new Array(first - items.first).fill(false), failure: null };
  if (first === args.count) return outcome;
  const planned = planLayers(budget, filter, args.count - first);
  requireBudget(budget, filter, planned, { args, first });
  filter.head = Buffer.from(head);
  if (isNew) filter.save();
  for (let at = first; at < args.count && outcome.failure === null; at++) {
    if (at > first && filter.has(args, at)) outcome.added.push(false);
    else if (filter.room === 0 && filter.head.length === planned.length)
      outcome.failure = isScaling(planned) ? cannotGrow : filterFull;
    else {
      blob.beginRepeatable("BF.MADD", args.buffer, args.start(at), args.end(at));
      if (filter.room === 0) filter.extend(planned);
      filter.insert();
      outcome.added.push(true);
    }
  }
  if (outcome.added.includes(true)) filter.save();
  blob.endRepeatable();
  return outcome;
}
