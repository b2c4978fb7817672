/**
 * The rules for commands in a cluster with several groups: all keys of a command must be in one
 * hash slot, and there is only database 0. The error messages match Redis's.
 * @module
 */
import { parseSlots } from "../../base/slots.ts";
import type { Args } from "../commands/args.ts";
import { slotIn } from "../commands/slot.ts";
import type { TextRows } from "../keyspace/stored-rows.ts";
import type { CommandAccess } from "./access.ts";

/** Special slot values, for a command without keys and for keys in different slots. */
export const noSlot = -1;
export const crossing = -2;

/** Combines the slots of two keys or commands. */
export function joinSlots(one: number, other: number): number {
  if (one === noSlot || one === other) return other;
  return other === noSlot ? one : crossing;
}

function slotAt(args: Args, at: number): number {
  return slotIn(args.buffer, args.start(at), args.end(at));
}

/** Returns the slot of a command's keys and shard channels, or else `noSlot` or `crossing`. */
export function slotOfKeys(access: CommandAccess, args: Args): number {
  const { fixed, keySpecs } = access;
  if (keySpecs.length === 0) return noSlot;
  let slot = noSlot;
  // Only shard channels have key specs but no key.
  if (fixed === null || fixed.length === 0)
    for (const { at } of access.findKeys(args)) slot = joinSlots(slot, slotAt(args, at));
  else
    for (const { first, last, step } of fixed) {
      const end = Math.min(last < 0 ? args.count + last : last, args.count - 1);
      for (let at = first; at <= end; at += step) slot = joinSlots(slot, slotAt(args, at));
    }
  return slot;
}

/** True if the text refers to a database other than 0. */
function isOther(args: Args, at: number): boolean {
  return at < args.count && !/^[+-]?0+$/.test(args.beginning(at, 32));
}

/** The error for a command that uses another database, or keys that are not arguments. */
export function dividedRefusal({ name, rules }: CommandAccess, args: Args): string | null {
  if (name === "select" && isOther(args, 0) && /^\d+$/.test(args.beginning(0, 32)))
    return "ERR SELECT is not allowed in cluster mode";
  if (name === "swapdb" || name === "move")
    return `ERR ${name.toUpperCase()} is not allowed in cluster mode`;
  if (name === "copy")
    for (let at = 2; at < args.count; at++)
      if (args.is(at, "db") && isOther(args, at + 1))
        return "ERR Copying to another database is not allowed in cluster mode";
  const option = rules.readsOtherKeys?.(args) ?? null;
  return option === null ? null : `ERR ${option} option of SORT denied in Cluster mode.`;
}

/**
 * Checks the commands of scripts. The slots are replicated state, so all replicas reach the same
 * decision.
 */
export class ScriptSlots {
  private readonly rows: Pick<TextRows, "all">;
  private text = "";
  private table: Uint8Array = new Uint8Array();

  constructor(rows: Pick<TextRows, "all">) {
    this.rows = rows;
  }

  /** False if this group owns all slots, in which case `refusal` always returns null. */
  get areDivided(): boolean {
    return this.rows.all.has("owned");
  }

  refusal(access: CommandAccess, args: Args): string | null {
    const text = this.rows.all.get("owned");
    if (text === undefined) return null;
    if (text !== this.text) {
      this.text = text;
      this.table = parseSlots(text);
    }
    const slot = slotOfKeys(access, args);
    if (slot !== noSlot && this.table[slot] !== 1)
      return "ERR Script attempted to access a non local key in a cluster node";
    return dividedRefusal(access, args);
  }
}
