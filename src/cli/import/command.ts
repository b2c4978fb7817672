/**
 * `strongroom import` copies Redis data into a running node: from files, or from a server or
 * cluster that it follows until the application has switched over.
 * @module
 */

import { resolve } from "node:path";
import { type Command, Option } from "commander";
import { StrongroomError } from "../../base/errors.ts";
import type { Endpoint } from "../../import/client.ts";
import {
  type Filled,
  type ImportRequest,
  type Method,
  methods,
  type Report,
} from "../../import/report.ts";
import { findClientPort, runningDataDirs } from "../../servers/admin/find.ts";
import type { ClientPort } from "../../servers/admin/run-file.ts";
import type { Settings } from "../../setup/resolve.ts";
import type { CliContext } from "../context.ts";
import type { StopRequest } from "../serve/stop.ts";
import { settingsOf } from "../settings/read.ts";
import { endpointOf, sourceOptions, targetOptions } from "./endpoint.ts";

type Options = Readonly<Record<string, unknown>>;

/** Without a terminal, progress lines are printed less often. */
const lineMs = 10_000;

/** Shows progress on standard error. */
class ImportReport implements Report {
  hasDifferences = false;
  private readonly context: CliContext;
  private readonly stop: StopRequest;
  private drawn = 0;
  private printedMs = Number.NEGATIVE_INFINITY;

  constructor(context: CliContext, stop: StopRequest) {
    this.context = context;
    this.stop = stop;
  }

  get stopping(): boolean {
    return this.stop.reason !== null;
  }

  progress(text: string): void {
    const { redraw, clock } = this.context;
    if (redraw !== undefined) {
      redraw(`\r${text.padEnd(this.drawn)}`);
      this.drawn = text.length;
    } else if (clock.monotonicMs() - this.printedMs >= lineMs) {
      this.printedMs = clock.monotonicMs();
      this.context.err(text);
    }
  }

  note(text: string): void {
    this.end();
    this.context.err(text);
  }

  list(line: string): void {
    this.end();
    this.context.out(line);
  }

  differs(): void {
    this.hasDifferences = true;
  }

  end(): void {
    if (this.drawn > 0) this.context.redraw?.("\n");
    this.drawn = 0;
  }
}

/**
 * The running node may have got its port from a flag that this process does not see, and another
 * database may have the default port. A container's only node may also have another data directory.
 */
function localPort({ disk, container }: CliContext, settings: Settings): ClientPort {
  const { port, file, "state-dir": stateDir } = settings;
  const running = file.explicit.has("port") ? [] : runningDataDirs(disk, stateDir);
  const only = container !== undefined && running.length === 1 ? running[0] : undefined;
  const dataDir = running.find((one) => one === resolve(settings["data-dir"])) ?? only;
  if (dataDir === undefined) return { host: "127.0.0.1", port };
  return findClientPort(disk, stateDir, dataDir);
}

/** The node that runs with the same settings. */
function localNode(context: CliContext, options: Options): Endpoint {
  const settings = settingsOf(context, { ...options });
  const { host, port, certificate } = localPort(context, settings);
  if (port === 0 || certificate !== undefined)
    throw new StrongroomError("CONFIG_INVALID", "the node has no port without TLS; use --to");
  const login = settings.requirepass === undefined ? [] : [settings.requirepass];
  return { host, port, tls: null, login };
}

/** Combinations of options that are mutually exclusive. */
const conflicts = [
  ["flush", "merge"],
  ["check", "compare"],
  ["check", "finish"],
] as const;

function checkOptions(options: Options, isLive: boolean): void {
  const invalid = (detail: string) => new StrongroomError("CONFIG_INVALID", detail);
  for (const [one, other] of conflicts)
    if (options[one] && options[other])
      throw invalid(`--${one} and --${other} are mutually exclusive`);
  const other = ["flush", "merge", "check", "compare"].find((name) => options[name]);
  if (options.withoutSource && other !== undefined)
    throw invalid(`--without-source and --${other} are mutually exclusive`);
  if (isLive && options.merge) throw invalid("--merge works only with an RDB file");
  if (!isLive && options.finish && !options.withoutSource)
    throw invalid("--finish works only with a running Redis server");
  if (isLive && options.compare && options.flush && !options.finish)
    throw invalid("--compare with --flush needs --finish, or the import would never end");
}

/** Both return a number of keys. */
interface Steps {
  move(): Promise<number>;
  compare(): Promise<number>;
}

function requestOf(context: CliContext, options: Options, report: Report): ImportRequest {
  const { to } = options;
  const filled: Filled = options.flush ? "flush" : options.merge ? "merge" : "refuse";
  return {
    target:
      typeof to === "string"
        ? endpointOf(context, options, to, targetOptions)
        : localNode(context, options),
    owner: context.random.public(8).toString("hex"),
    filled,
    report,
    skips: options.skipUnsupported === true,
    checks: options.check === true,
  };
}

const isServer = (source: string): boolean => /^rediss?:/.test(source);

async function stepsOf(
  context: CliContext,
  source: string,
  options: Options,
  common: ImportRequest,
): Promise<Steps> {
  if (!isServer(source)) {
    const { importFile, compareFile } = await import("../../import/file/import.ts");
    const request = { ...common, path: source };
    return { move: () => importFile(request), compare: () => compareFile(request) };
  }
  const from = endpointOf(context, options, source, sourceOptions);
  const method = options.method as Method;
  const request = { ...common, source: from, method, finishes: options.finish === true };
  const { importLive, compareLive } = await import("../../import/live/import.ts");
  return { move: () => importLive(request), compare: () => compareLive(request) };
}

async function run({ move, compare }: Steps, options: Options, report: ImportReport) {
  if (!options.compare || options.flush || options.merge || options.finish) {
    const keys = await move();
    if (report.hasDifferences && !options.skipUnsupported)
      throw new StrongroomError("IMPORT_INEXACT");
    if (options.check) report.note("no obstacles to the import were found");
    else report.note(`the import is complete${keys === 0 ? "" : `: ${keys} keys`}`);
  }
  if (options.compare) report.note(`compared ${await compare()} keys: no difference`);
}

async function runWithoutSource(request: ImportRequest, report: ImportReport): Promise<void> {
  const { endWithoutSource } = await import("../../import/without-source.ts");
  if (!(await endWithoutSource(request))) return report.note("the target has no unfinished import");
  report.note(
    "the import has ended, and all keys have their real expiry times; changes that had not " +
      "arrived from the source are missing",
  );
  if (report.hasDifferences && !request.skips) throw new StrongroomError("IMPORT_INEXACT");
}

const examples = `
Passwords in an address are visible to other users of the machine. Instead, use a file
(--source-password-file, --to-password-file) or the environment (${sourceOptions.variable},
${targetOptions.variable}).

Examples:
  $ strongroom import dump.rdb
  $ strongroom import appendonlydir
  $ strongroom import redis://old.example.org:6379 --check
  $ strongroom import redis://old.example.org:6379
  $ strongroom import redis://old.example.org:6379 --finish
  $ strongroom import redis://old.example.org:6379 --compare`;

function addSide(command: Command, prefix: string, name: string): void {
  command
    .option(`--${prefix}-password-file <path>`, `file containing the password for ${name}`)
    .option(`--${prefix}-ca <path>`, `rediss: CA certificate for ${name}`)
    .option(`--${prefix}-cert <path>`, `rediss: client certificate for ${name}`)
    .option(`--${prefix}-key <path>`, "its private key");
}

export function addImport(program: Command, context: CliContext, stop: StopRequest): void {
  const command = program
    .command("import")
    .summary("copy Redis data into a running node")
    .description(
      "Copies all databases from Redis or Valkey: from an RDB file, from append-only files, or " +
        "from a running server or cluster. It follows a running server until you repeat the " +
        "command with --finish: as a replica, or with SCAN if the server refuses PSYNC, as " +
        "hosted services do, or uses an unknown encoding. Ctrl-C interrupts an import, and the " +
        "same command resumes it.",
    )
    .argument("<source>", "an RDB file, an append-only file or directory, or redis[s]://HOST:PORT")
    .option("--to <url>", "the target (default: the node on this machine)")
    .option("--config <path>", "configuration file, as for `serve`, to find that node's port")
    .option("--finish", "finish the import as soon as the target has caught up with the source")
    .option("--without-source", "if the source is permanently gone: finish with what has arrived")
    .option("--check", "list everything that would prevent the import, without changing anything")
    .option(
      "--compare",
      "only compare both sides; with --finish, --flush or --merge, compare afterwards",
    )
    .addOption(
      new Option("--method <name>", "how to read a running server")
        .choices(methods)
        .default("auto"),
    )
    .option("--skip-unsupported", "accept and list data that is skipped or altered")
    .option("--flush", "delete all data in the target once the source has been accepted")
    .option(
      "--merge",
      "with an RDB file: keep the target's other keys, and replace those with the same name",
    );
  addSide(command, "source", "the source");
  addSide(command, "to", "the target");
  command.addHelpText("after", examples);
  command.action(async (source: string, options: Options) => {
    stop.catchSignals();
    const report = new ImportReport(context, stop);
    try {
      checkOptions(options, isServer(source));
      const request = requestOf(context, options, report);
      if (options.withoutSource) await runWithoutSource(request, report);
      else await run(await stepsOf(context, source, options, request), options, report);
    } finally {
      report.end();
    }
  });
}
