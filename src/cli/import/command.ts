/**
 * `strongroom import` copies the data of a Redis into a running node: from an RDB file, or from a
 * server that it follows until the application has moved.
 * @module
 */
import type { Command } from "commander";
import { StrongroomError } from "../../base/errors.ts";
import type { Endpoint } from "../../import/client.ts";
import type { Outcome, Report } from "../../import/report.ts";
import type { CliContext } from "../context.ts";
import type { StopRequest } from "../serve/stop.ts";
import { settingsOf } from "../settings/read.ts";
import { endpointOf, sourceOptions, targetOptions } from "./endpoint.ts";

type Options = Readonly<Record<string, unknown>>;

/** Without a terminal, progress lines are printed less often. */
const lineMs = 10_000;

/** Shows progress on standard error. */
class ImportReport implements Report {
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

  end(): void {
    if (this.drawn > 0) this.context.redraw?.("\n");
    this.drawn = 0;
  }
}

/** The node that `serve` would start with the same settings. */
function localNode(context: CliContext, options: Options): Endpoint {
  const settings = settingsOf(context, { ...options });
  if (settings.port === 0)
    throw new StrongroomError("CONFIG_INVALID", "the node has no port without TLS; use --to");
  const login = settings.requirepass === undefined ? [] : [settings.requirepass];
  return { host: "127.0.0.1", port: settings.port, tls: null, login };
}

async function run(
  context: CliContext,
  source: string,
  options: Options,
  report: Report,
): Promise<Outcome> {
  const { to } = options;
  const target =
    typeof to === "string"
      ? endpointOf(context, options, to, targetOptions)
      : localNode(context, options);
  const flush = options.flush === true;
  const merge = options.merge === true;
  const finishes = options.finish === true;
  const isLive = /^rediss?:/.test(source);
  if (flush && merge)
    throw new StrongroomError("CONFIG_INVALID", "--flush and --merge exclude each other");
  if (isLive ? merge : finishes)
    throw new StrongroomError(
      "CONFIG_INVALID",
      isLive ? "--merge works only with an RDB file" : "--finish works only with a running Redis",
    );
  const owner = context.random.bytes(8).toString("hex");
  const common = { target, owner, report };
  if (!isLive) {
    const { importFile } = await import("../../import/file/import.ts");
    const filled = flush ? "flush" : merge ? "merge" : "refuse";
    return importFile({ ...common, path: source, filled });
  }
  const from = endpointOf(context, options, source, sourceOptions);
  const { importLive } = await import("../../import/live/import.ts");
  return importLive({ ...common, source: from, filled: flush ? "flush" : "refuse", finishes });
}

const examples = `
Passwords in an address are visible to other users of the machine. Use instead a file
(--source-password-file, --to-password-file) or the environment (${sourceOptions.variable},
${targetOptions.variable}).

Examples:
  $ strongroom import dump.rdb
  $ strongroom import redis://old.example.org:6379
  $ strongroom import redis://old.example.org:6379 --finish`;

function addSide(command: Command, prefix: string, name: string): void {
  command
    .option(`--${prefix}-password-file <path>`, `file with the password of ${name}`)
    .option(`--${prefix}-ca <path>`, `rediss: CA of the certificate of ${name}`)
    .option(`--${prefix}-cert <path>`, `rediss: client certificate for ${name}`)
    .option(`--${prefix}-key <path>`, "its private key");
}

export function addImport(program: Command, context: CliContext, stop: StopRequest): void {
  const command = program
    .command("import")
    .summary("copy the data of a Redis into a running node")
    .description(
      "Copies all databases of an RDB file or of a running Redis up to version 7.0. It follows a " +
        "running Redis like a replica, until you repeat the command with --finish. Ctrl-C " +
        "interrupts an import, and the same command continues it.",
    )
    .argument("<source>", "path of an RDB file, redis://HOST:PORT or rediss://HOST:PORT")
    .option("--to <url>", "the target (default: the node on this machine)")
    .option("--config <path>", "configuration file of `serve`, for the port of that node")
    .option("--finish", "end the import as soon as the target has all changes of the source")
    .option("--flush", "delete all data of the target first")
    .option(
      "--merge",
      "RDB file: keep other keys of the target, and replace those with equal names",
    );
  addSide(command, "source", "the source");
  addSide(command, "to", "the target");
  command.addHelpText("after", examples);
  command.action(async (source: string, options: Options) => {
    // Removes the passwords in the addresses from the process list.
    process.title = "strongroom import";
    const report = new ImportReport(context, stop);
    try {
      const { keys, functionsLeftOut } = await run(context, source, options, report);
      if (functionsLeftOut > 0)
        report.note(`the target cannot store functions: ${functionsLeftOut} were left out`);
      report.note(keys === 0 ? "the import is complete" : `the import is complete: ${keys} keys`);
    } finally {
      report.end();
    }
  });
}
