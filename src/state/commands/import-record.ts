/**
 * The name of the key in database 0 in which an import keeps its progress. It exists until the
 * import has finished, so it also tells a node that its data is not final.
 * @module
 */
import { slotOf } from "./slot.ts";

export const importRecordKey = "strongroom:import";
/** The name of the import's connections, which the target serves while the import is unfinished. */
export const importClientName = "strongroom-import";

/** The fields of a record, or null for any other value. */
export function recordFields(value: unknown): Record<string, unknown> | null {
  if (!Buffer.isBuffer(value)) return null;
  try {
    const fields = JSON.parse(value.toString());
    return typeof fields.owner === "string" && Number.isSafeInteger(fields.position)
      ? fields
      : null;
  } catch {
    return null;
  }
}

/** True for the record of an import that has the target to itself, and still needs its source. */
export function excludesApplications(value: Buffer | null): boolean {
  const fields = recordFields(value);
  return fields?.isExclusive === true && fields.phase !== "finishing";
}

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
