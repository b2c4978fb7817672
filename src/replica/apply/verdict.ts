/**
 * Determines from the log whether an entry is valid or was dropped. A proposer has at most two
 * entries in flight, so the next two entries are enough. The first registration after the entry
 * decides: the entry is dropped if that registration's `cutFrom` refers to it or to the entry
 * before it. See docs/design/commands.md#poison-requests.
 * @module
 */
import { equalBytes } from "../../base/bytes.ts";
import { readCutFrom } from "../../control/apply.ts";
import type { VerifyMac } from "../../control/macs.ts";
import type { ControlState } from "../../control/state.ts";
import { droppedEntriesMax, isControlOpcode } from "../../formats/codec/control.ts";
import {
  type EntryHeader,
  entryHeaderBytes,
  entryHeaderIn,
  logDigestOf,
} from "../../formats/codec/log-entry.ts";
import type { LogEntry } from "../../storage/log/log.ts";
import type { CommittedEntry } from "../propose/logged-entry.ts";

/** `open` means that the log ends too early for a verdict. */
type Verdict = "stands" | "dropped" | "open";

function isBatchOf(session: bigint, header: EntryHeader, entry: Buffer): boolean {
  const isControl = header.keyId === 0 && isControlOpcode(entry[entryHeaderBytes]);
  return header.session === session && !isControl;
}

/**
 * @param entry - The next entry to apply, at `index`. It contains commands.
 * @param later - The entries after it: `droppedEntriesMax` of them, unless the log ends earlier.
 */
export function verdictOn(
  index: number,
  entry: CommittedEntry,
  later: readonly LogEntry[],
  state: ControlState,
  verify: VerifyMac,
): Verdict {
  for (const next of later) {
    const header = entryHeaderIn(next.entry);
    if (header === null) return "stands";
    if (isBatchOf(entry.session, header, next.entry)) continue;
    const cutFrom = readCutFrom(state, next.index, next.entry, verify);
    const isNamed = cutFrom !== 0 && cutFrom <= index;
    return isNamed && continues(entry, later, next.index, state) ? "dropped" : "stands";
  }
  return later.length < droppedEntriesMax ? "open" : "stands";
}

/**
 * False if the registration at `last` was copied from a different position or a different history.
 */
function continues(
  entry: CommittedEntry,
  later: readonly LogEntry[],
  last: number,
  { deps }: ControlState,
): boolean {
  let { digest } = entry;
  for (const next of later) {
    if (next.index > last) break;
    if (!equalBytes((entryHeaderIn(next.entry) as EntryHeader).previous, digest)) return false;
    digest = logDigestOf(next.entry, deps.sha256);
  }
  return true;
}
