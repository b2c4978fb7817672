/**
 * Carries out one slot migration for `cluster move` and `cluster balance`. The nodes undo a
 * migration if a leader changes, so it is started again. Hazard: a request without a response may
 * have started it. Each attempt therefore checks the state of both groups.
 * @module
 */

import { setTimeout as delay } from "node:timers/promises";
import { parseError, StrongroomError } from "../../base/errors.ts";
import { isRetryable, type RetryPolicy, retry } from "../../base/retry.ts";
import { difference, parseSlots } from "../../base/slots.ts";
import { keepAliveTime } from "../../platform/process/scheduler.ts";
import type { AdminClient, SlotGroup } from "../../servers/admin/client.ts";
import { retryOutages } from "../admin/outage.ts";
import type { CliContext } from "../context.ts";
import type { PlannedMove } from "./plan.ts";

export const forceHelp = "migrate even if the groups have different users, functions or settings";

const pollMs = 300;
/**
 * Maximum number of times that a migration may be started and rolled back. Waiting for a leader
 * does not count.
 */
const attemptsMax = 5;

interface Migration extends PlannedMove {
  readonly force: boolean;
  /** True if an earlier command has started it, so that it may be complete by now. */
  readonly isResumed?: boolean;
}

type Outcome = "running" | "done" | StrongroomError;
type Context = Pick<CliContext, "clock" | "err">;
type Connect = () => Promise<Pick<AdminClient, "getSlots" | "moveSlots">>;

function isDone(groups: readonly SlotGroup[], { target, slots }: Migration): boolean {
  const owned = parseSlots(groups.find(({ group }) => group === target)?.slots ?? "none");
  return !difference(parseSlots(slots), owned).includes(1);
}

/**
 * Starts the migration, or finds it already running, for example after the command was interrupted.
 * @returns its number, or null if an earlier attempt has completed it.
 */
function begin(context: Context, connect: Connect, wanted: Migration, isRepeated: boolean) {
  let wasSent = isRepeated || wanted.isResumed === true;
  const step = async (): Promise<number | null> => {
    const client = await connect();
    const { groups } = await client.getSlots();
    const last = groups.find(({ group }) => group === wanted.source)?.move;
    const isRunning = last !== undefined && last.state !== "ended" && last.problem === "";
    if (isRunning && last.target === wanted.target && last.slots === wanted.slots)
      return last.number;
    if (wasSent && isDone(groups, wanted)) return null;
    wasSent = true;
    return (await client.moveSlots(wanted)).number;
  };
  return retryOutages(context, step, ["SLOTS_MOVE_RUNNING", "SLOTS_GROUP_UNSEEN"]);
}

/**
 * @returns the reason if the migration was rolled back.
 * @throws CLUSTER_NO_LEADER while it cannot continue.
 */
function outcomeIn(groups: readonly SlotGroup[], wanted: Migration, number: number): Outcome {
  const move = groups.find(({ group }) => group === wanted.source)?.move;
  if (move === undefined || move.number < number)
    throw new StrongroomError("CLUSTER_NO_LEADER", `group ${wanted.source}`);
  if (move.number > number) {
    if (isDone(groups, wanted)) return "done";
    return new StrongroomError("SLOTS_MOVE_FAILED", "another migration has followed");
  }
  if (move.problem !== "")
    return parseError(move.problem) ?? new StrongroomError("SLOTS_MOVE_FAILED", move.problem);
  if (move.state === "ended") return "done";
  if (groups.find(({ group }) => group === wanted.target)?.leader === "")
    throw new StrongroomError("CLUSTER_NO_LEADER", `group ${wanted.target}`);
  return "running";
}

/**
 * Resolves when the target owns the slots.
 * @param progressed - Receives the fraction of the keys that the current attempt has copied.
 * @throws the reason for the last failure.
 */
export async function migrate(
  context: Context,
  connect: Connect,
  wanted: Migration,
  progressed: (share: number) => void = () => {},
) {
  /** The reason why the last migration was rolled back. Other errors have already been retried. */
  let undone: StrongroomError | null = null;
  const policy: RetryPolicy = {
    backoff: (count) => pollMs * count,
    attemptsMax,
    retryIf: (error) => error === undone && isRetryable(error),
    onRetry: (error) =>
      context.err(`${error.message}: the migration was rolled back, trying again`),
  };
  await retry(keepAliveTime, policy, async () => {
    const number = await begin(context, connect, wanted, undone !== null);
    if (number === null) return;
    const look = async (): Promise<Outcome> => {
      const { groups } = await (await connect()).getSlots();
      const share = groups.find(({ group }) => group === wanted.source)?.move?.copiedShare;
      if (share !== undefined) progressed(share);
      return outcomeIn(groups, wanted, number);
    };
    let outcome = await retryOutages(context, look);
    while (outcome === "running") {
      await delay(pollMs);
      outcome = await retryOutages(context, look);
    }
    if (outcome === "done") return;
    undone = outcome;
    throw outcome;
  });
}
