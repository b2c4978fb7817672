/**
 * `erase` requests an erasure and tracks it until the keys are deleted, or until its certificate
 * exists. The nodes do the work, so it continues if this command exits.
 * @module
 */

import { setTimeout as delay } from "node:timers/promises";
import { StrongroomError } from "../../base/errors.ts";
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
/** The admin port accepts requests of up to 64 KiB. Each prefix adds up to 3 bytes of overhead. */
const prefixBytesMax = 60_000;
const pollBackoff = exponentialBackoff(50, 1000, 1.1);
/** `--wait` waits at most this long for old backups to expire. */
const expiryMsMax = 3_600_000;

const invalid = (detail: string) => new StrongroomError("CONFIG_INVALID", detail);

function linesOf({ disk }: CliContext, path: string): Buffer[] {
  try {
    const lines = disk.readFile(path).toString("latin1").split(/\r?\n/);
    return lines.filter((line) => line !== "").map((line) => Buffer.from(line, "latin1"));
  } catch (cause) {
    const code = (cause as NodeJS.ErrnoException).code ?? "unknown";
    throw new StrongroomError("CONFIG_UNREADABLE", `--prefix-file ${path}: ${code}`, { cause });
  }
}

/** @throws CONFIG_INVALID. Error messages never include a prefix. */
function prefixesOf(context: CliContext, options: Options): Buffer[] {
  const { prefix = [], prefixFile } = options as { prefix?: string[]; prefixFile?: string };
  const listed = prefixFile === undefined ? [] : linesOf(context, prefixFile);
  const prefixes = [...prefix.map((text) => Buffer.from(text)), ...listed];
  if (prefixFile !== undefined && listed.length === 0)
    throw invalid("--prefix-file: the file is empty");
  if (prefixes.some(({ length }) => length === 0))
    throw invalid("--prefix: an empty prefix would match all keys; use FLUSHALL for that");
  if (prefixes.length === 0 && options.now !== true && options.wait !== true)
    throw invalid(
      "select the keys with --prefix, or use --wait to erase what has already been deleted",
    );
  if (prefixes.reduce((sum, { length }) => sum + length + 3, 0) > prefixBytesMax)
    throw invalid(
      `the prefixes exceed ${prefixBytesMax} bytes: split them across several commands`,
    );
  return prefixes;
}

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

export async function erase(
  context: CliContext,
  options: Options,
  stop: StopRequest,
): Promise<void> {
  const prefixes = prefixesOf(context, options);
  if (prefixes.some((prefix) => /\d$/.test(prefix.toString("latin1"))))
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
  const urgent = options.wait === true;
  const { requestId: id } = await change(context, options, (requestId) =>
    client.erase({ requestId, prefixes, urgent, now }),
  );
  (options.json === true ? context.err : context.out)(`erasure ${id}`);
  const seen = await follow(context, options, id, stop);
  const { state, keys, expectedMs, unchecked, keksToReplace } = seen;
  const result = { id, state, prefixes: prefixes.length, keys, expectedMs };
  print(context, options, { ...result, unchecked, keksToReplace }, () => [
    `deleted ${keys} ${keys === 1 ? "key" : "keys"}`,
    outlookOf(id, seen),
    ...renderRemains(seen),
  ]);
}
