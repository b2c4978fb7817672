/**
 * `backup get` and `backup restore-keys` ask a running node for the earlier values of keys. Unlike
 * the other commands that read the backup, they need no KEK, and act as one of today's ACL users.
 * @module
 */

import { type Command, Option } from "commander";
import { isStrongroomError, StrongroomError } from "../../base/errors.ts";
import { takeVariable } from "../../platform/process/variables.ts";
import { blockingFiles } from "../../platform/volumes/file-calls.ts";
import type * as proto from "../../proto/strongroom/admin/v1/past_pb.ts";
import { parseTime } from "../../setup/time.ts";
import { indexOf } from "../admin/arguments.ts";
import { print, renderTime } from "../admin/print.ts";
import { stepsOf } from "../admin/progress.ts";
import { addTarget, type Options, targetOf } from "../admin/target.ts";
import { quoted } from "../client/format.ts";
import type { CliContext } from "../context.ts";
import { readPassword } from "../files.ts";
import { collect } from "../flags.ts";
import type { StopRequest } from "../serve/stop.ts";

interface Cli {
  readonly context: CliContext;
  readonly stop: StopRequest;
  /** Sets the exit status. */
  readonly end: (status: number) => void;
}

const passwordVariable = "STRONGROOM_USER_PASSWORD";
const invalid = (why: string) => new StrongroomError("CONFIG_INVALID", why);

function addCommon(command: Command, examples: readonly string[]): Command {
  const lines = examples.map((one) => `  $ strongroom backup ${command.name()} ${one}`);
  return addTarget(command)
    .option("--time <time>", "such as 2026-12-25T10:00:00Z")
    .addOption(new Option("--before <index>", "an entry from `backup find`").conflicts("time"))
    .option("--db <number>", "the database", "0")
    .option("--user <name>", "the ACL user whose rules apply", "default")
    .option("--password-file <path>", `that user's password (default: $${passwordVariable})`)
    .addHelpText("after", `\nExamples:\n${lines.join("\n")}`);
}

/** The fields that both requests have. @throws CONFIG_INVALID, CONFIG_UNREADABLE. */
function commonOf(context: CliContext, { time, before, db, user, passwordFile }: Options) {
  if (time === undefined && before === undefined) throw invalid("pass --time or --before");
  if (!/^\d{1,4}$/.test(String(db))) throw invalid("--db takes the number of a database");
  const moment =
    typeof time === "string"
      ? { timeMs: BigInt(parseTime("--time", time)) }
      : { beforeIndex: BigInt(indexOf(String(before))) };
  const password =
    typeof passwordFile === "string"
      ? readPassword(context, passwordFile, "--password-file")
      : (takeVariable(context.environment, [passwordVariable], blockingFiles) ?? "");
  return { moment, database: Number(db), login: { user: String(user), password } };
}

async function clientOf({ context, stop }: Cli, options: Options) {
  const { dataDir, stateDir, config, url, tokenFile, tlsCa, tlsCert, tlsKey } = options;
  const place = { dataDir, stateDir, config, url, tokenFile, tlsCa, tlsCert, tlsKey };
  const { connectPast } = await import("../../servers/admin/past/client.ts");
  const stopped = new AbortController();
  stop.catchSignals();
  void stop.requested.then(() => stopped.abort());
  return connectPast(targetOf(context, place), stopped.signal);
}

/** Shows the progress of a stream, and returns its last response. @param seen - Gets each one. */
async function lastOf<Response extends { readonly progress?: proto.PastProgress | undefined }>(
  { context, stop }: Cli,
  options: Options,
  responses: AsyncIterable<Response>,
  seen = (_response: Response): void => {},
): Promise<Response> {
  const steps = stepsOf({ context, options });
  try {
    for await (const response of responses) {
      seen(response);
      if (response.progress === undefined) return response;
      steps.progress(response.progress.step, response.progress.part);
    }
  } catch (error) {
    if (isStrongroomError(error, "CONSOLE_LOGIN_REFUSED")) {
      const todo = `put the password in ${passwordVariable}, and name the user with --user`;
      throw new StrongroomError(error.code, "", { todo });
    }
    throw stop.reason === null ? error : new StrongroomError("RESTORE_INTERRUPTED");
  } finally {
    steps.settle();
  }
  throw new StrongroomError("ADMIN_STREAM_BROKEN");
}

/** @returns true if the key existed. */
async function get(cli: Cli, key: string, options: Options): Promise<boolean> {
  const { context } = cli;
  const request = { ...commonOf(context, options), key: Buffer.from(key) };
  const client = await clientOf(cli, options);
  const value = (await lastOf(cli, options, client.get(request))).value as proto.PastValue;
  const { type, complete } = value;
  const length = Number(value.length);
  const expireAtMs = Number(value.expireAtMs);
  const rows = value.rows.map(({ cells }) => cells);
  const base64 = rows.map((cells) => cells.map((cell) => cell.toBase64()));
  print(context, options, { type, length, expireAtMs, complete, base64 }, () => {
    if (type === "none") return ["the key did not exist at that time, or has been erased since"];
    const unit = type === "string" || type === "ReJSON-RL" ? "byte(s)" : "element(s)";
    const expiry = expireAtMs === 0 ? "no TTL" : `expiring at ${renderTime(expireAtMs)}`;
    return [
      `${type}, ${length} ${unit}, ${expiry}`,
      ...rows.map((cells) => cells.map(quoted).join(" ")),
      ...(complete ? [] : ["this is only the beginning; `backup restore-keys --to` copies it all"]),
    ];
  });
  return type !== "none";
}

/** @returns true if it found keys for each prefix, and restored all of them. */
async function restore(cli: Cli, keys: string[], options: Options): Promise<boolean> {
  const { context } = cli;
  const prefixes = (options.prefix ?? []) as string[];
  if (keys.length + prefixes.length === 0) throw invalid("name a key, or pass --prefix");
  const dryRun = options.dryRun === true;
  const request = {
    ...commonOf(context, options),
    keys: keys.map((key) => Buffer.from(key)),
    prefixes: prefixes.map((prefix) => Buffer.from(prefix)),
    ...(typeof options.to === "string" && { to: Buffer.from(options.to) }),
    replace: options.replace === true,
    revive: options.revive === true,
    dryRun,
  };
  const responses = (await clientOf(cli, options)).restore(request);
  let soFar = 0n;
  const last = await lastOf(cli, options, responses, (one) => {
    soFar = one.restored;
  }).catch((error) => {
    if (dryRun) throw error;
    const progress = `at least ${soFar} key(s) were restored`;
    if (isStrongroomError(error, "ADMIN_STREAM_BROKEN", "RESTORE_INTERRUPTED"))
      throw new StrongroomError("PAST_RESTORE_INCOMPLETE", progress, { cause: error });
    if (soFar > 0n) context.err(`${progress} before this error:`);
    throw error;
  });
  const counts = [last.restored, last.existing, last.expired, last.failed, last.missing];
  const [restored, existing, expired, failed, missing] = counts.map(Number);
  const others = existing + expired + failed + missing;
  const answer = { dryRun, restored, existing, expired, failed, missing, failure: last.failure };
  const unmatched = last.unmatchedPrefixes.map((at) => prefixes[at]);
  print(context, options, { ...answer, unmatched }, () =>
    [
      `${dryRun ? "would restore" : "restored"} ${restored} key(s)`,
      existing > 0 && `kept ${existing} that exist now; --replace overwrites them`,
      expired > 0 && `left out ${expired} that have expired since; --revive restores them`,
      failed > 0 && `${failed} FAILED, the first with: ${last.failure}`,
      missing > 0 && `${missing} did not exist at that time, or have been erased since`,
      ...unmatched
        .map((prefix) => quoted(Buffer.from(prefix)))
        .map((prefix) => `no key that this user may read had the prefix ${prefix} at that time`),
    ].filter((line) => line !== false),
  );
  return restored > 0 && others === 0 && unmatched.length === 0;
}

export function addPastCommands(backup: Command, cli: Cli): void {
  const { end } = cli;
  const where = "--time 2026-12-25T10:00:00Z --data-dir rooms";
  addCommon(backup.command("get").argument("<key>"), [`user:7 ${where}`])
    .summary("show the value that a key had at an earlier time")
    .description(
      "Asks the running node to read a key from its backup. Today's ACL rules and all erasures " +
        "apply. Exits with status 1 if the key did not exist.",
    )
    .action(async (key: string, options: Options) => end((await get(cli, key, options)) ? 0 : 1));
  const examples = [`user:7 --replace ${where}`, `--prefix cart: --dry-run ${where}`];
  addCommon(backup.command("restore-keys").argument("[keys...]"), examples)
    .summary("put the earlier values of keys back into the running database")
    .description(
      "Asks the running node to read keys from its backup, and to write them with RESTORE. " +
        "Today's ACL rules and all erasures apply, and other keys are not changed. Exits with " +
        "status 1 if a key was not restored, or if a prefix matched none.",
    )
    .option("--prefix <prefix>", "also all keys with this prefix; repeatable", collect)
    .option("--replace", "overwrite keys that exist now")
    .option("--revive", "restore keys whose TTL has ended since, without a TTL")
    .option("--to <name>", "restore a single key under another name")
    .option("--dry-run", "only count the keys")
    .action(async (keys: string[], options: Options) =>
      end((await restore(cli, keys, options)) ? 0 : 1),
    );
}
