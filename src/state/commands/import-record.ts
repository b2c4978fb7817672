/**
 * The name of the key in database 0 in which an import keeps its progress. It exists until the
 * import has finished, so it also tells a node that its data is not final.
 * @module
 */
import { slotOf } from "./slot.ts";

export const importRecordKey = "strongroom:import";

/**
 * The first variant of a name that a group owns.
 * @param slots - Null if the group has all keys.
 */
export function ownedName(name: string, slots: Uint8Array | null): string {
  if (slots === null || !slots.includes(1)) return name;
  let key = name;
  for (let n = 0; slots[slotOf(Buffer.from(key))] !== 1; n++) key = `${name}:{${n}}`;
  return key;
}
