/**
 * Detects a destination that hides its newest records. What remains is still a valid backup, so
 * only a record known from another source reveals the loss. The node writes its head to the audit
 * log for this purpose.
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
    throw new StrongroomError(
      "CONFIG_INVALID",
      "--expect requires NUMBER:DIGEST from the audit log",
    );
  return { number: Number(number), digest };
}

/**
 * Checks that one of the timelines contains the record. A pruned record cannot be compared, so it
 * is accepted only in a timeline that the operator has specified, because any other might be older.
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
      found.push(`timeline ${timeline} has pruned it: select the timeline with --timeline`);
    } else if ((await reader.record(number)).digest.toString("hex").startsWith(digest)) return;
    else found.push(`timeline ${timeline} has a different record with that number`);
  }
  throw new StrongroomError("BACKUP_HEAD_HIDDEN", `record ${number}: ${found.join(", ")}`);
}
