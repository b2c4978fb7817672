/**
 * Buffers copies of keys and edits of large values until they are sent, and splits them into parts
 * without reordering them. Each part becomes one write on the target.
 * @module
 */
import { StrongroomError } from "../../base/errors.ts";
import { Queue } from "../../base/queue.ts";
import type { MovedKey } from "../../state/commands/server/moved-keys.ts";
import { slotOf } from "../../state/commands/slot.ts";
import type { ValueType } from "../../state/keyspace/api.ts";
import { type Edit, encodeEdits } from "../../state/keyspace/slots/edits.ts";

interface KeyEdit {
  readonly key: Buffer;
  readonly type: ValueType;
  readonly edit: Edit;
}

type Item = MovedKey | KeyEdit;

/** A single item may exceed this limit. */
const partBytesMax = 512 << 10;
/** The memory overhead of an item. It also limits a part to 2,048 items. */
const itemBytes = 256;
/** An item must fit into one of the target's log entries. */
const itemBytesMax = 63 << 20;

function sizeOf(item: Item): number {
  if ("edit" in item) return itemBytes + item.edit.name.length + item.edit.value.length;
  return itemBytes + item.key.length + item.payload.length;
}

export class CopyQueue {
  /** The approximate memory used by all items. */
  bytes = 0;
  private readonly items = new Queue<Item>();

  get length(): number {
    return this.items.length;
  }

  /** False once the queued items fill a whole part. */
  get hasRoom(): boolean {
    return this.bytes < partBytesMax;
  }

  push(item: Item): void {
    this.items.push(item);
    this.bytes += sizeOf(item);
  }

  /** Removes the oldest items. @throws SLOTS_VALUE_TOO_LARGE. */
  takePart(): MovedKey[] {
    const part: MovedKey[] = [];
    const items = this.takeItems();
    let edits: Edit[] = [];
    for (const [n, item] of items.entries()) {
      if (!("edit" in item)) {
        part.push(item);
        continue;
      }
      const { key, type, edit } = item;
      const next = items[n + 1];
      edits.push(edit);
      if (next?.key === key && "edit" in next) continue;
      part.push({ key, expireAt: 0, payload: encodeEdits({ type, edits }) });
      edits = [];
    }
    return part;
  }

  private takeItems(): Item[] {
    const taken: Item[] = [];
    let bytes = 0;
    for (let item = this.items.first; item !== undefined; item = this.items.first) {
      const size = sizeOf(item);
      if (size > itemBytesMax)
        throw new StrongroomError("SLOTS_VALUE_TOO_LARGE", `in slot ${slotOf(item.key)}`);
      if (bytes > 0 && bytes + size > partBytesMax) break;
      this.items.shift();
      taken.push(item);
      bytes += size;
    }
    this.bytes -= bytes;
    return taken;
  }
}
