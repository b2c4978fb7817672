/**
 * `erase` requests an erasure and tracks it until the keys are deleted, or until its certificate
 * exists. The nodes do the work, so it continues if this command exits.
 * @module
 */

import { setTimeout as delay } from "node:timers/promises";
import { isStrongroomError, StrongroomError } from "../../base/errors.ts";
import { exponentialBackoff } from "../../base/retry.ts";
import type { ErasureInfo, ErasureState, ErasureStatus } from "../../replica/api/erasure-api.ts";
import { change, confirmed } from "../admin/call.ts";
import { retryOutages } from "../admin/outage.ts";
import { print, renderTime } from "../admin/print.ts";
import { Progress } from "../admin/progress.ts";
import { clientOf, type Options } from "../admin/target.ts";
import type { CliContext } from "../context.ts";
import type { StopRequest } from "../serve/stop.ts";
import { renderBytes } from "../table.ts";
import { askGroups, statusOf } from "./groups.ts";
import {
  type Counts,
  checkCounts,
  countPrefixes,
  isDoubtful,
  keysText,
  type Prefix,
  prefixesOf,
  renderCounts,
} from "./prefixes.ts";
import { type Remains, renderRemains } from "./status.ts";

/** In order. */
const states: readonly ErasureState[] = [
  "deleting",
  "confirming",
  "deleted",
  "erasing",
  "expiring",
  "erased",
];
const pollBackoff = exponentialBackoff(50, 1000, 1.1);
/** `--wait` waits at most this long for old backups to expire. */
const expiryMsMax = 3_600_000;

/** The state of one erasure across all groups. */
interface Seen extends Remains {
  /** The state of the slowest group. */
  readonly state: ErasureState;
  readonly keys: number;
  readonly problem: string;
  readonly expectedMs: number;
  readonly slowest: ErasureStatus;
}

function seenIn(groups: readonly ErasureStatus[]): Seen {
  // A group learns of the erasure shortly after the first group does. A group created later does
  // not take part.
  const found = groups.flatMap((group) => group.erasures.map((info) => ({ group, info })));
  const rank = ({ state }: ErasureInfo): number => states.indexOf(state);
  const [slowest] = found.toSorted((one, other) => rank(one.info) - rank(other.info));
  if (slowest === undefined) throw new StrongroomError("ERASE_UNKNOWN");
  const waiting = found.filter(({ info }) => info.state === slowest.info.state);
  return {
    state: slowest.info.state,
    keys: found.reduce((sum, { info }) => sum + info.keys, 0),
    problem: waiting.find(({ info }) => info.problem !== "")?.info.problem ?? "",
    expectedMs: Math.max(...found.map(({ info }) => info.expectedMs)),
    slowest: slowest.group,
    unchecked: [...new Set(found.flatMap(({ group }) => group.unchecked))],
    // Replacing a KEK before all cycles have ended would wrap the old keys with its successor.
    keksToReplace:
      rank(slowest.info) < states.indexOf("expiring")
        ? []
        : [...new Set(found.flatMap(({ group }) => group.keksToReplace))],
  };
}

/** Shows the search as a bar, and each later step as a line. */
class Report {
  private readonly context: CliContext;
  private readonly bar: Progress;
  private step = "";
  private problem = "";
  private copyBytes = 0;
  private copying: Progress;

  constructor(context: CliContext) {
    this.context = context;
    this.bar = new Progress(context);
    this.copying = new Progress(context);
  }

  show({ state, keys, problem, slowest }: Seen): void {
    const step = state === "erasing" ? `cycle ${slowest.cycle}: ${slowest.step}` : state;
    if (step !== this.step) this.line(step);
    if (problem !== this.problem && problem !== "") this.line(`blocked: ${problem}`);
    this.step = step;
    this.problem = problem;
    const { searched, bytesLeft } = slowest;
    if (state === "deleting" && searched > 0) this.bar.show(searched, `${keys} keys found`);
    this.copyBytes = Math.max(this.copyBytes, bytesLeft);
    if (bytesLeft > 1)
      this.copying.show(1 - bytesLeft / this.copyBytes, `${renderBytes(bytesLeft)} left`);
  }

  private line(text: string): void {
    this.end();
    this.context.err(text);
  }

  end(): void {
    this.bar.end();
    this.copying.end();
  }
}

/** @throws ERASE_BLOCKED if the keys cannot be deleted, unless the operator waits. */
function isEnough({ clock }: CliContext, options: Options, seen: Seen): boolean {
  const isDeleted = states.indexOf(seen.state) >= states.indexOf("deleted");
  if (options.wait !== true && !isDeleted && seen.problem !== "")
    throw new StrongroomError("ERASE_BLOCKED", seen.problem);
  if (options.wait !== true) return isDeleted;
  const isFar = seen.state === "expiring" && seen.expectedMs > clock.nowMs() + expiryMsMax;
  return seen.state === "erased" || isFar;
}

async function follow(
  context: CliContext,
  options: Options,
  id: string,
  stop: StopRequest,
): Promise<Seen> {
  stop.catchSignals();
  const report = new Report(context);
  const ask = async () =>
    stop.reason === null ? askGroups(context, options, (client) => statusOf(client, id)) : null;
  try {
    for (let polls = 1; stop.reason === null; polls++) {
      await delay(pollBackoff(polls));
      // The erasure replaces keys, so the nodes may also refuse each other for a moment.
      const groups = await retryOutages(context, ask, "all");
      if (groups === null) break;
      const seen = seenIn(groups);
      report.show(seen);
      if (isEnough(context, options, seen)) return seen;
    }
    throw new StrongroomError("ERASE_NOT_CERTIFIED", `stopped waiting for erasure ${id}`);
  } finally {
    report.end();
  }
}

function outlookOf(id: string, { state, expectedMs, slowest }: Seen): string {
  const fetch = `strongroom erase certificate ${id} --out FILE`;
  if (state === "erased") return `erased from the nodes; save the certificate: ${fetch}`;
  if (state === "expiring")
    return `erased from the nodes; the old backups expire at about ${renderTime(expectedMs)}`;
  const isLater = state === "deleted" && slowest.deadlineMs > 0;
  const when = isLater ? `by ${renderTime(slowest.nextCycleMs)}` : "now";
  return `a cycle begins ${when} and erases the keys from the nodes; then run: ${fetch}`;
}

/**
 * Counts the keys of each prefix before they are deleted, because an erasure records only a total.
 * @returns null if that total says as much, or if the keys cannot be counted now.
 */
async function countBefore(
  context: CliContext,
  options: Options,
  prefixes: readonly Prefix[],
): Promise<Counts | null> {
  // The first attempt of a repeated request may have deleted the keys already.
  if (options.requestId !== undefined) return null;
  const mustCount = prefixes.some((prefix) => isDoubtful(prefix, options));
  if (prefixes.length < 2 && !mustCount) return null;
  try {
    return await countPrefixes(context, options, prefixes);
  } catch (error) {
    // An erasure waits for a group that is down, and also works on nodes of the previous version.
    if (mustCount || !isStrongroomError(error)) throw error;
    context.err(`the keys of each prefix could not be counted: ${error.message}`);
    return null;
  }
}

async function dryRun(context: CliContext, options: Options, prefixes: Prefix[]): Promise<void> {
  const counts = await countPrefixes(context, options, prefixes);
  const { byPrefix, total } = counts;
  print(
    context,
    options,
    { dryRun: true, prefixes: prefixes.length, keys: total, byPrefix },
    () => [...renderCounts(byPrefix), `would delete ${keysText(total)}; nothing was changed`],
  );
  checkCounts(options, prefixes, counts);
}

export async function erase(
  context: CliContext,
  options: Options,
  stop: StopRequest,
): Promise<void> {
  const prefixes = prefixesOf(context, options);
  if (options.dryRun === true) return dryRun(context, options, prefixes);
  if (prefixes.some(({ bytes }) => /\d$/.test(bytes.toString("latin1"))))
    confirmed(
      options,
      "a prefix ends in a digit, so it also matches longer numbers, as `user:4` matches " +
        "`user:42`; append your separator if you do not mean that",
    );
  const now = options.now === true;
  if (now)
    confirmed(
      options,
      "--now deletes the older backups: no earlier time can be restored, for any tenant",
    );
  const client = await clientOf(context, options);
  const counts = await countBefore(context, options, prefixes);
  if (counts !== null) checkCounts(options, prefixes, counts);
  const urgent = options.wait === true;
  const { requestId: id } = await change(context, options, (requestId) =>
    client.erase({ requestId, prefixes: prefixes.map(({ bytes }) => bytes), urgent, now }),
  );
  (options.json === true ? context.err : context.out)(`erasure ${id}`);
  const seen = await follow(context, options, id, stop);
  const { state, keys, expectedMs, unchecked, keksToReplace } = seen;
  const only = prefixes.length === 1 ? [{ label: prefixes[0].label, keys }] : [];
  const byPrefix = counts?.byPrefix ?? only;
  const result = { id, state, prefixes: prefixes.length, keys, byPrefix, expectedMs };
  print(context, options, { ...result, unchecked, keksToReplace }, () => [
    ...(prefixes.length > 1 || keys === 0 ? renderCounts(byPrefix) : []),
    `deleted ${keysText(keys)}`,
    outlookOf(id, seen),
    ...renderRemains(seen),
  ]);
}
