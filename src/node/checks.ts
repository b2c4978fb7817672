/**
 * Startup steps that depend only on their arguments: deciding whether the keyring file may be
 * rebuilt, checking that the log matches the store, restoring the store's rows, replaying the log,
 * and closing everything.
 * @module
 */
import type { LogIndex } from "../base/brand.ts";
import { equalBytes } from "../base/bytes.ts";
import { type ErrorCode, isStrongroomError, StrongroomError } from "../base/errors.ts";
import { isFreshlyRestored } from "../cluster/peer-service.ts";
import { describePosition, type KnownPosition } from "../control/positions.ts";
import { controlTables } from "../control/records.ts";
import type { ControlState } from "../control/state.ts";
import { logDigestOf } from "../formats/codec/log-entry.ts";
import { isDefect } from "../replica/apply/defect.ts";
import type { LocalRow, LocalRows } from "../replica/keystate/local-records.ts";
import type { Replica } from "../replica/replica.ts";
import { restoreRecord } from "../state/machine/records.ts";
import type { LogEntry, ReplicatedLog } from "../storage/log/log.ts";
import type { KnownData } from "./known-database.ts";

export type Close = () => void | Promise<void>;

/**
 * Closes everything, even if some closers fail.
 * @throws the first failure, after all closers have run.
 */
export async function closeAll(closers: Close[]): Promise<void> {
  const failures: unknown[] = [];
  for (let close = closers.pop(); close !== undefined; close = closers.pop())
    try {
      await close();
    } catch (error) {
      failures.push(error);
    }
  if (failures.length > 0) throw failures[0];
}

/** Keyring file errors after which an operator may request a rebuild. */
const givenUp: readonly ErrorCode[] = [
  "SIDECAR_UNREADABLE",
  "SIDECAR_TAMPERED",
  "SIDECAR_FOREIGN",
  "SIDECAR_OTHER_NODE",
  "KEY_WRAP_DAMAGED",
  // The id of a KEK may be corrupted. A KEK that is really wrong fails the rebuild too.
  "KEK_WRONG",
];

/**
 * @returns the reason for rebuilding the keyring file, or null if the error must abort the startup.
 */
export function keyringFileRebuildReason(error: unknown, asked: boolean): "older" | "asked" | null {
  if (isStrongroomError(error, "SIDECAR_OLDER")) return "older";
  return asked && isStrongroomError(error, ...givenUp) ? "asked" : null;
}

/**
 * Restores the rows of the state machine and the node. The control state has already loaded its
 * own.
 */
export function restoreRows(
  replica: Replica,
  records: readonly LocalRow[],
  local: LocalRows,
): void {
  const { nodeId, generation } = replica.node.keeper.document;
  // A snapshot contains the id of the node that sent it.
  const isMember = replica.cluster !== null || generation > 0;
  if (local.nodeId !== null && local.nodeId !== nodeId && !isMember)
    throw new StrongroomError("SIDECAR_OTHER_NODE", `the store belongs to node ${local.nodeId}`);
  replica.rewrites.restore(local.rewrites);
  replica.requests.restore(local.requests);
  const control = new Set<number>(Object.values(controlTables));
  for (const { table, value } of records)
    if (!control.has(table)) restoreRecord(replica.machine, table, value);
}

/** The entries of a log, either from `ReplicatedLog` or read directly from its files. */
interface LogEntries extends Pick<ReplicatedLog, "first" | "last"> {
  follow(from: LogIndex, to: LogIndex): AsyncIterable<LogEntry> | Iterable<LogEntry>;
}

/** Checks that the log belongs to the store's state and contains every entry after it. */
export async function checkLogMatchesStore(
  log: LogEntries,
  durable: { appliedIndex: number; logDigest: Uint8Array },
  sha256: (data: Uint8Array) => Buffer,
): Promise<void> {
  const appliedIndex = durable.appliedIndex as LogIndex;
  if (log.last < appliedIndex)
    throw new StrongroomError(
      "NODE_LOG_BEHIND",
      `it ends at entry ${log.last}, but the store is at ${appliedIndex}`,
    );
  if (log.first > appliedIndex + 1)
    throw new StrongroomError(
      "NODE_LOG_GAP",
      `it begins at entry ${log.first}, but the store is at ${appliedIndex}`,
    );
  if (log.first > appliedIndex || appliedIndex === 0) return;
  for await (const { entry } of log.follow(appliedIndex, appliedIndex))
    if (!equalBytes(logDigestOf(entry, sha256), durable.logDigest))
      throw new StrongroomError("NODE_LOG_FOREIGN", `at entry ${appliedIndex}`);
}

/**
 * Checks that a single node's history contains the position from its state directory. This must
 * precede the replay, which could move forged entries without effect into the authenticated store.
 * @param state - The store's control state, at `storedIndex`.
 * @throws DATA_DIR_ROLLED_BACK.
 */
export async function checkPosition(
  known: KnownPosition | undefined,
  log: LogEntries,
  state: ControlState,
  storedIndex: number,
): Promise<void> {
  if (known === undefined || (await hasPosition(known, log, state, storedIndex))) return;
  throw new StrongroomError("DATA_DIR_ROLLED_BACK", `it lacks ${describePosition(known)}`);
}

async function hasPosition(
  known: KnownPosition,
  log: LogEntries,
  state: ControlState,
  storedIndex: number,
): Promise<boolean> {
  if (state.starts.contains(storedIndex, known)) return true;
  const index = known.index as LogIndex;
  if (index > storedIndex && index <= log.last)
    for await (const { entry } of log.follow(index, index))
      if (logDigestOf(entry, state.deps.sha256).toString("hex") === known.digest) return true;
  return false;
}

/**
 * `checkPosition` for a database under a new path. It must continue one of the directories in which
 * it has been served, unless it comes from a restore or runs beside its original. Call with the
 * state of the store.
 * @throws DATA_DIR_ROLLED_BACK, STATE_DIR_UNUSABLE.
 */
export async function checkNewPath(known: KnownData, replica: Replica): Promise<void> {
  const { log, control, store } = replica;
  const { appliedIndex } = store.durable;
  const siblings = known.siblings();
  if (siblings.length === 0) return;
  if (appliedIndex === log.last && isFreshlyRestored(replica)) return known.accept();
  for (const sibling of siblings)
    if (await hasPosition(sibling.position, log, control, appliedIndex))
      return known.continueFrom(sibling);
  if (known.isBeside(siblings)) return known.accept();
  const [{ position, directory }] = siblings;
  const detail = `it lacks ${describePosition(position)}, which was written in ${directory}`;
  throw new StrongroomError("DATA_DIR_ROLLED_BACK", detail);
}

/**
 * Errors caused by an entry itself or by a record that it needs. The node starts halted, and an
 * operator may skip the entry. Bugs are treated the same way, because a restart applies the entry
 * again from the beginning.
 */
const ofEntries = [
  "NODE_ENTRY_HELD",
  "STORE_RECORD_DAMAGED",
  "STORE_READ_FAILED",
  "CRYPTO_TAG_MISMATCH",
  "CRYPTO_ENVELOPE_SHORT",
  "CRYPTO_ENVELOPE_VERSION",
  "CONTROL_ENTRY_UNDECODABLE",
  "CONTROL_FEATURE_UNKNOWN",
  "ENTRY_OPCODE_UNKNOWN",
  "ENTRY_COMMAND_UNKNOWN",
  "FORMAT_RANGE",
  "FORMAT_TRAILING",
  "FORMAT_TRUNCATED",
  "FORMAT_VERSION",
] as const;

/**
 * Replays the log. Returns false if an entry cannot be applied; the group is then halted at this
 * entry.
 */
export async function replayLog({ applier, entryGuard }: Replica): Promise<boolean> {
  try {
    await applier.follow();
    return true;
  } catch (error) {
    const hasTripped = entryGuard.remedy !== null;
    const ofEntry = hasTripped || isStrongroomError(error, ...ofEntries) || isDefect(error);
    if (applier.haltedAt === 0 || !ofEntry) throw error;
    applier.halt(error as Error);
    return false;
  }
}
