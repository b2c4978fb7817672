/**
 * A destination can hide its newest records, and what remains is a valid backup. Only a record that
 * is known from elsewhere shows it. The node writes its head to the audit log for this purpose.
 * @module
 */
import { StrongroomError } from "../../base/errors.ts";
import type { Overview } from "./overview.ts";

export interface ExpectedHead {
  readonly number: number;
  /** The first hex digits of the record's digest. */
  readonly digest: string;
}

/** @param text - `NUMBER:DIGEST`. @throws CONFIG_INVALID. */
export function parseExpectedHead(text: string): ExpectedHead {
  const [, number, digest] = /^([1-9]\d{0,8}):([0-9a-f]{16,64})$/.exec(text) ?? [];
  if (digest === undefined)
    throw new StrongroomError("CONFIG_INVALID", "--expect takes NUMBER:DIGEST from the audit log");
  return { number: Number(number), digest };
}

/**
 * Checks that one of the timelines has the record. A pruned record cannot be compared. It counts
 * only in a timeline that the operator has named, because any other one might be older.
 * @throws BACKUP_HEAD_HIDDEN, BACKUP_OBJECT_*.
 */
export async function requireHead(
  overviews: readonly Overview[],
  { number, digest }: ExpectedHead,
  named: readonly string[],
): Promise<void> {
  const found: string[] = [];
  for (const { reader, head, base } of overviews) {
    const { timeline } = reader.name;
    if (number > head.header.number)
      found.push(`timeline ${timeline} ends at record ${head.header.number}`);
    else if (number < (base?.bases[0].writerEpoch ?? 1)) {
      if (named.length === 1 && timeline.startsWith(named[0])) return;
      found.push(`timeline ${timeline} has pruned it: name the timeline with --timeline`);
    } else if ((await reader.record(number)).digest.toString("hex").startsWith(digest)) return;
    else found.push(`timeline ${timeline} has another one`);
  }
  throw new StrongroomError("BACKUP_HEAD_HIDDEN", `record ${number}: ${found.join(", ")}`);
}
