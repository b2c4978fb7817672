/**
 * Refuses writes for which the disk, etcd, the index or `maxmemory` has no capacity, before they
 * enter the log. Also creates the errors for other refused commands.
 * @module
 */

import { isStrongroomError, StrongroomError } from "../../base/errors.ts";
import type { Args } from "../../state/commands/args.ts";
import { type CommandSpec, isWrite } from "../../state/commands/command.ts";
import { outOfMemory, transactionRefused } from "../../state/commands/errors.ts";
import { OverBudget } from "../../state/keyspace/budget.ts";
import { CommandError, levelTooLow } from "../../state/keyspace/errors.ts";
import type { Client, QueuedCommand } from "../api/client-api.ts";
import { refusalText } from "../api/refusal-text.ts";
import type { StateView } from "../api/replica-state.ts";
import type { DiskSpace } from "../flush/disk-space.ts";
import type { Proposer } from "../propose/proposer.ts";
import type { SharedSpace } from "./shared-space.ts";

const noSpace = new StrongroomError("NODE_DISK_FULL");

/** The components that can refuse a write before it is proposed. */
export interface AdmissionDeps {
  readonly space: DiskSpace;
  readonly sharedSpace: SharedSpace;
  readonly memory: {
    readonly isExceeded: boolean;
    readonly refusesKeys: boolean;
    indexRefusal(spec: CommandSpec, db: number, args: Args, before: number): string | null;
  };
  /** False for a command that requires a higher feature level. */
  readonly hasCommand: (spec: Pick<CommandSpec, "name">) => boolean;
  readonly state: StateView;
}

/**
 * @param before - Size of the earlier writes of the same transaction.
 * @param prefix - Precedes the error if the index has no room.
 * @returns the size of the write in bytes.
 * @throws CommandError if the write must be refused.
 */
export function admitWrite(
  deps: AdmissionDeps,
  spec: CommandSpec,
  db: number,
  args: Args,
  before = 0,
  prefix = "",
): number {
  const { space } = deps;
  const { clientRefusal } = deps.state;
  if (clientRefusal !== null) throw new CommandError(refusalText(clientRefusal));
  if (!deps.hasCommand(spec)) throw levelTooLow(spec.name);
  if (deps.memory.isExceeded && spec.flags.includes("denyoom")) throw new CommandError(outOfMemory);
  try {
    const noSlot = deps.memory.indexRefusal(spec, db, args, before);
    if (noSlot !== null) throw new CommandError(prefix + noSlot);
  } catch (error) {
    throw commandErrorOf(error, prefix || "ERR ");
  }
  const { starts, ends, first, count } = args;
  const bytes = count === 0 ? 0 : ends[first + count - 1] - starts[first];
  if (!space.admits(bytes, spec.frees === true))
    throw new CommandError(`ERR ${(space.refusal ?? noSpace).explain()}`);
  const shortage = deps.sharedSpace.refusalOf(before + bytes);
  if (shortage !== null) throw commandErrorOf(shortage, "ERR ");
  return bytes;
}

/**
 * Hazard: the log refuses an entry only after it has been copied and encrypted, and together with
 * the writes of other clients.
 * @throws CommandError if the arguments alone exceed the size of an entry.
 */
export function refuseOversized(args: Args, entryBytesMax: number): void {
  if (args.totalBytes <= entryBytesMax) return;
  let bytes = 0;
  for (let n = 0; n < args.count; n++) bytes += args.length(n);
  if (bytes <= entryBytesMax) return;
  const detail = `${bytes} bytes; the limit is ${entryBytesMax}`;
  throw commandErrorOf(new StrongroomError("LOG_ENTRY_SIZE", detail), "ERR ");
}

/** @throws CommandError if one of the writes must be refused. */
export function admitTransaction(to: AdmissionDeps, commands: readonly QueuedCommand[]): void {
  if (to.memory.isExceeded && commands.some(({ spec }) => spec?.flags.includes("denyoom")))
    throw new CommandError(transactionRefused + outOfMemory);
  let bytes = 0;
  for (const { spec, db, args } of commands)
    if (spec !== null && isWrite(spec))
      bytes += admitWrite(to, spec, db, args, bytes, transactionRefused);
}

/** See `CommandBlocks`. */
export interface Blocks {
  readonly mayBlock: boolean;
  refusalOf(code: number, user?: string): StrongroomError | null;
}

/** False if `admitWrite` or a command block might refuse a write regardless of its size. */
export function acceptsWrites(
  deps: AdmissionDeps & { readonly blocks: Blocks; readonly proposer: Pick<Proposer, "refusing"> },
): boolean {
  const { state, memory, space, sharedSpace, blocks, proposer } = deps;
  if (state.clientRefusal !== null || proposer.refusing !== null || blocks.mayBlock) return false;
  if (memory.isExceeded || memory.refusesKeys) return false;
  return !space.isShort && sharedSpace.refusalOf(0) === null;
}

/** @throws CommandError if the user's requests with this command have made the node restart. */
export function refuseBlocked(blocks: Blocks, code: number, client: Client, prefix: string): void {
  const refusal = blocks.refusalOf(code, client.userName);
  if (refusal !== null) throw commandErrorOf(refusal, prefix);
}

/** The error reply for a read that hit a corrupted record, or whose reply is too large. */
export function readError(error: unknown): unknown {
  if (isStrongroomError(error, "REPLY_TOO_LARGE")) return commandErrorOf(error, "ERR ");
  return error instanceof StrongroomError ? new CommandError(`ERR ${error.message}`) : error;
}

/** The error reply for a write that was not proposed. */
export function commandErrorOf(error: unknown, prefix: string): unknown {
  if (error instanceof OverBudget) return new CommandError(prefix + error.explanation);
  if (!(error instanceof StrongroomError) || error.code === "STORE_RECORD_COLD") return error;
  if (error.code !== "STORE_RECORD_DAMAGED") return new CommandError(prefix + error.explain());
  return new CommandError(
    prefix + new StrongroomError("NODE_RECORD_NEEDED", error.detail).explain(),
  );
}

export function halted(error: StrongroomError): CommandError {
  return new CommandError(`ERR [NODE_HALTED] the node has halted: ${error.message}`);
}
