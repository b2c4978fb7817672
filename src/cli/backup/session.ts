/**
 * Opens the destination and the KEKs for a command that needs no node. The KEKs come only from the
 * operator: a name in the backup could load code, or send credentials to a server.
 * @module
 */
import { deviations } from "../../backup/read/deviations.ts";
import type { BackupSource } from "../../backup/read/source.ts";
import { Timelines } from "../../backup/read/timeline.ts";
import { parseDuration } from "../../base/duration.ts";
import { StrongroomError } from "../../base/errors.ts";
import { type KekSet, openKeks } from "../../crypto/kek/kek-set.ts";
import { loadPrimitives } from "../../platform/crypto/primitives.ts";
import { readOnly } from "../../platform/objects/objects.ts";
import { openObjectStore } from "../../platform/objects/open.ts";
import { keepAliveScheduler } from "../../platform/process/scheduler.ts";
import type { Settings } from "../../setup/resolve.ts";
import { print } from "../admin/print.ts";
import { stepsOf } from "../admin/progress.ts";
import type { Options } from "../admin/target.ts";
import type { CliContext } from "../context.ts";
import type { StopRequest } from "../serve/stop.ts";
import { bucketOptionsOf } from "../settings/bucket.ts";
import { drillStandbySettings } from "../settings/drill.ts";
import { settingsOf } from "../settings/read.ts";
import { keksOf } from "../verify/command.ts";

interface Invoked {
  readonly context: CliContext;
  readonly stop: StopRequest;
  readonly options: Options;
  /** Unless this is set, the session cannot modify the destination. */
  readonly writes?: boolean;
}

export interface Session extends Invoked {
  readonly settings: Settings;
  readonly kekSet: KekSet;
  readonly source: BackupSource;
  readonly timelines: Timelines;
  /** Prints the result. With `--json`, the warnings are included in it. */
  print(answer: object, lines: () => readonly string[]): void;
}

const aliveMs = 60_000;

/** The values of `--retry-for` and `--accept`. @throws CONFIG_INVALID. */
function toleranceOf(options: Options) {
  const retryMs = parseDuration(String(options.retryFor));
  if (Number.isNaN(retryMs))
    throw new StrongroomError("CONFIG_INVALID", "--retry-for takes a duration, such as 30m");
  const given = listOf(options, "accept").flatMap((one) => one.split(","));
  if (options.drill !== undefined) given.push("live-primary");
  const accepted = deviations.filter((kind) => given.includes(kind));
  if (accepted.length < new Set(given).size)
    throw new StrongroomError("CONFIG_INVALID", `--accept takes ${deviations.join(", ")}`);
  return { retryMs, accepted };
}

export async function withSession<T>(
  invoked: Invoked,
  work: (session: Session) => Promise<T>,
): Promise<T> {
  const { context, stop, options } = invoked;
  // If it were passed as a setting, the group would also require the other cluster settings.
  const given = settingsOf(context, { ...options, group: undefined });
  const { drill } = options;
  const settings =
    typeof drill === "string" ? drillStandbySettings(context.disk, given, drill) : given;
  if (settings.backup === undefined)
    throw new StrongroomError("CONFIG_INVALID", "pass --backup as for `serve`, or its --config");
  const specs = keksOf(context, settings);
  if (specs.length === 0) throw new StrongroomError("KEK_NOT_CONFIGURED");
  using held = new DisposableStack();
  // A KEK client's timers do not keep the process alive.
  held.adopt(
    setInterval(() => {}, aliveMs),
    clearInterval,
  );
  const where = { environment: context.environment, ...bucketOptionsOf(settings) };
  const store = held.adopt(openObjectStore(settings.backup, where), (one) => one.close());
  const objects = invoked.writes === true ? store : readOnly(store);
  const kekSet = held.adopt(await openKeks(specs), (one) => one.close());
  const { progress, settle } = stepsOf(invoked);
  held.defer(settle);
  const warnings: string[] = [];
  const warn = (text: string): void => {
    settle();
    if (options.json === true) warnings.push(text);
    else context.err(`warning: ${text}`);
  };
  const notify = (text: string): void => {
    settle();
    context.err(`warning: ${text}`);
  };
  const report = (answer: object, lines: () => readonly string[]): void => {
    settle();
    print(context, options, { ...answer, warnings }, lines);
  };
  for (const { error } of kekSet.broken) warn(error.message);
  const stopped = new AbortController();
  stop.catchSignals();
  void stop.requested.then(() => stopped.abort());
  const system = {
    primitives: loadPrimitives(),
    scheduler: keepAliveScheduler,
    notify,
    ...toleranceOf(options),
  };
  const source = { ...system, objects, keks: kekSet.keks, signal: stopped.signal, progress, warn };
  await using timelines = new Timelines(source);
  return await work({ ...invoked, settings, kekSet, source, timelines, print: report });
}

/** The values of a flag that may be repeated. */
export const listOf = (options: Options, name: string): string[] =>
  (options[name] as string[] | undefined) ?? [];
