/**
 * Defines the commands, flags and help texts. Each command is implemented in its own file.
 * @module
 */

import { Command, CommanderError } from "commander";
import { StrongroomError } from "../base/errors.ts";
import { kekForms } from "../crypto/kek/spec.ts";
import { crashStatus } from "../platform/process/exit.ts";
import { isService } from "../platform/process/systemd.ts";
import { inGroups } from "./admin/groups.ts";
import { preferLocalNode } from "./admin/local-node.ts";
import { addPlaces, clientOf } from "./admin/target.ts";
import { addAudit } from "./audit.ts";
import { addOfflineCommands } from "./backup/offline.ts";
import { addPastCommands } from "./backup/past.ts";
import { addBackupPrune } from "./backup/prune.ts";
import { addCluster } from "./cluster/commands.ts";
import { addRecover } from "./cluster/recover.ts";
import { addRemoveGroup } from "./cluster/remove-group.ts";
import { addStoppedCommands, type StoppedParts } from "./cluster/stopped.ts";
import { addJoinToken, joinSettingsOf } from "./cluster/token.ts";
import { addConsole } from "./console.ts";
import type { CliContext } from "./context.ts";
import { addEncryption } from "./encryption/commands.ts";
import { addErase } from "./erase/commands.ts";
import { addSettingFlags, sourcesHelp } from "./flags.ts";
import { addForget } from "./forget.ts";
import { addHealth } from "./health.ts";
import { addImport } from "./import/command.ts";
import { makeKeyFile } from "./key-file.ts";
import { addKeys } from "./keys/commands.ts";
import { addAccessKeys } from "./queues/access-keys.ts";
import { addQueues } from "./queues/queues.ts";
import { loggableFields, openLogger } from "./serve/logger.ts";
import { type ServedNode, type ServeParts, serve } from "./serve/serve.ts";
import type { StopRequest } from "./serve/stop.ts";
import { checkEnvironment } from "./settings/environment.ts";
import type { FileEntry } from "./settings/file.ts";
import { checkOutsideProgram } from "./settings/program-folder.ts";
import { settingsOf } from "./settings/read.ts";
import { takeRedisFlags } from "./settings/redis-flags.ts";
import { basicsHeading } from "./settings/sections.ts";
import { renderStatus } from "./status.ts";
import { unknownCommand } from "./suggestions.ts";
import { addUpgrade } from "./upgrade.ts";
import { type VerifyParts, verify } from "./verify/command.ts";
import { addVersion } from "./version.ts";

export interface Parts<Node extends ServedNode>
  extends ServeParts<Node>,
    VerifyParts,
    StoppedParts {}

export interface Invocation<Node extends ServedNode> {
  readonly context: CliContext;
  readonly parts: Parts<Node>;
  readonly stop: StopRequest;
  readonly version: string;
  /** The Redis flags that `run` has extracted from the command line. */
  readonly redisFlags?: readonly FileEntry[];
}

/**
 * The nonzero exit statuses. `refused` means that the command failed, and `usage` that its
 * arguments were wrong. `unwell` means that it succeeded but found a problem, such as a proof that
 * is not clean. `crash` indicates a bug (EX_SOFTWARE in sysexits.h).
 */
export const exitStatus = {
  refused: 1,
  usage: 2,
  unwell: 3,
  crash: crashStatus,
  misconfigured: 78,
} as const;

/** Startup errors that can be fixed only by changing the settings or the files they refer to. */
const ofSettings = /^(KEK|CONFIG|ENCRYPTION|ACL_FILE|DATA_DIR_OF)_|_TLS_|^NODE_ID_CHANGED$/;

type Options = Record<string, unknown>;
type Run = (status: number) => void;

function addServe<Node extends ServedNode>(program: Command, on: Invocation<Node>, end: Run): void {
  const command = program
    .command("serve")
    .summary("start a node")
    .description(
      "Starts a node in the foreground. SIGTERM or Ctrl-C stops it cleanly. SIGHUP reloads " +
        "certificates, KEKs and the log level.",
    )
    .argument("[file]", "configuration file, such as a redis.conf; the same as --config");
  addServeFlags(command, serveExamples);
  command.action(async (file: string | undefined, options: Options) => {
    if (file !== undefined && options.config !== undefined)
      command.error("error: give the configuration file either as an argument or with --config");
    end(await runNode(on, { config: file, ...options }));
  });
}

function addJoin<Node extends ServedNode>(cluster: Command, on: Invocation<Node>, end: Run): void {
  addJoinToken(cluster, on.context);
  const command = cluster
    .command("join")
    .summary("start a node that joins an existing cluster")
    .description(
      "Starts a node like `serve`, as a member of the group identified by the token. The node " +
        "needs one of the cluster's KEKs. Use the same command for every later start.",
    )
    .argument("<token>", "from `cluster token`");
  const example = "$ strongroom cluster join TOKEN --data-dir rooms --kek file:/etc/strongroom/kek";
  addServeFlags(command, `\nExample:\n  ${example}`);
  command.action(async (token: string, options: Options) => end(await runNode(on, options, token)));
}

function addServeFlags(command: Command, examples: string): void {
  command
    .optionsGroup(basicsHeading)
    .helpOption("-h, --help", "show this text")
    .option("--config <path>", "configuration file")
    .option(
      "--default-key-file",
      "without --kek: use ~/.strongroom/kek, and create it for a new database",
    );
  addSettingFlags(command);
  command.addHelpText("after", `\n${sourcesHelp}\n${examples}`);
}

/** @returns the exit status. */
function runNode<Node extends ServedNode>(
  on: Invocation<Node>,
  options: Options,
  token?: string,
): Promise<number> {
  const reread = () =>
    token === undefined
      ? settingsOf(on.context, options, on.redisFlags)
      : joinSettingsOf(on.context, token, options, on.redisFlags);
  const settings = reread();
  checkOutsideProgram(on.context, settings["data-dir"]);
  checkEnvironment(on.context.environment, settings.kek);
  const useDefaultKeyFile = options.defaultKeyFile === true;
  const request = { settings, reread, useDefaultKeyFile, version: on.version };
  return serve(on.context, on.parts, request, on.stop, openLogger(settings["log-level"]));
}

const serveExamples = `
Examples:
  Try it out, with a key file in your home directory:
  $ strongroom serve --default-key-file

  With your own key file and a continuous backup:
  $ strongroom keygen --out ~/strongroom.kek
  $ strongroom serve --data-dir rooms --kek file:$HOME/strongroom.kek --backup s3://BUCKET/rooms

  For other machines, with TLS, a password and a key in AWS KMS:
  $ STRONGROOM_REQUIREPASS=… strongroom serve --kek aws:KEY_ARN --bind '*' --port 0 \\
      --tls-port 6380 --tls-cert server.crt --tls-key server.key

  With the configuration file of a Redis server:
  $ strongroom serve redis.conf --kek file:$HOME/strongroom.kek --rename-command FLUSHALL ""

  As one of the first three nodes of a cluster:
  $ strongroom serve --config node.conf --etcd https://etcd.example:2379 --founders 3`;

/** The commands in the order of the help text, by their heading. */
const commandSections: Readonly<Record<string, readonly string[]>> = {
  "Run a node:": ["serve", "keygen", "status", "health", "console", "version"],
  "Data:": ["import", "backup", "erase", "verify", "queues", "access-keys"],
  "Keys and audit:": ["keys", "rotate-dek", "encryption", "audit"],
  "Clusters and maintenance:": ["cluster", "upgrade", "forget"],
};

const programExamples = `
Examples:
  $ strongroom serve --default-key-file    start a node; connect with: redis-cli -p 6380
  $ strongroom console                     open its web console
  $ strongroom backup --help               list the subcommands of a command`;

function addKeygen(program: Command, context: CliContext): void {
  program
    .command("keygen")
    .summary("create a key file")
    .description("Writes 32 random bytes to a new file with mode 0600. Never overwrites a file.")
    .requiredOption("--out <path>", "path of the new file, outside the data directory")
    .addHelpText("after", "\nExample:\n  $ strongroom keygen --out ~/strongroom.kek")
    .action(({ out }: { out: string }) => {
      makeKeyFile(context.disk, context.random, out);
      context.out(
        `wrote ${out}; keep a copy in a safe place, because the data cannot be read without ` +
          "this key",
      );
    });
}

function addStatus(program: Command, context: CliContext): void {
  addPlaces(program.command("status"))
    .summary("show the status of the running node")
    .description(
      "Shows the state, keys, log, store and memory of the node that uses the data directory. " +
        "If only one node is running, this command finds it from any folder.",
    )
    .option("--json", "print JSON")
    .addHelpText("after", "\nExample:\n  $ strongroom status --data-dir rooms --json")
    .action(async (options: Options) => {
      const { node: status } = await (await clientOf(context, options)).status();
      if (options.json === true) context.out(JSON.stringify(status, null, 2));
      else for (const line of renderStatus(status)) context.out(line);
    });
}

function addRotate(program: Command, context: CliContext): void {
  addPlaces(program.command("rotate-dek"))
    .summary("rotate a data key")
    .description(
      "Creates a new data key and makes it the active one: new writes use it immediately. " +
        "Existing data stays readable; compaction re-encrypts it over time. `keys rotate` does " +
        "the same and has more options.",
    )
    .argument("[purpose]", "storage or log", "storage")
    .option("--json", "print JSON")
    .addHelpText("after", "\nExample:\n  $ strongroom rotate-dek log --data-dir rooms")
    .action(async (purpose: string, options: Options) => {
      if (purpose !== "storage" && purpose !== "log")
        throw new StrongroomError("CONFIG_INVALID", "the purpose must be storage or log");
      await inGroups(context, options, async (context, options) => {
        const client = await clientOf(context, options);
        const { keyId, appliedIndex } = await client.rotateKey({ purpose });
        if (options.json === true) context.out(JSON.stringify({ purpose, keyId, appliedIndex }));
        else context.out(`the active ${purpose} key is ${keyId}, since log entry ${appliedIndex}`);
      });
    });
}

function addVerify<Node extends ServedNode>(
  program: Command,
  on: Invocation<Node>,
  end: Run,
): void {
  addPlaces(program.command("verify"))
    .summary("check all stored data; search for plaintext")
    .description(
      "Decrypts every record and log entry, and reports corruption. Changes no data. If a node " +
        "is using the directory, that node runs the check online. Otherwise the KEKs come from " +
        "--kek, the environment or --config, or else from the default key file.",
    )
    .option("--kek <spec...>", kekForms)
    .option("--scan <text...>", "search every file for these strings, in several encodings")
    .option(
      "--follow-links",
      "follow symbolic links in the directory; use only if you created them",
    )
    .option("--json", "print JSON")
    .addHelpText("after", verifyExamples)
    .action(async (options: Options) => {
      const settings = settingsOf(on.context, options);
      const scan = (options.scan as string[] | undefined) ?? [];
      const followsLinks = options.followLinks === true;
      const namedKeks = options.kek as string[] | undefined;
      const json = options.json === true;
      const request = { settings, texts: scan, json, followsLinks, namedKeks };
      end(await verify(on.context, on.parts, request));
    });
}

const verifyExamples = `
Examples:
  $ strongroom verify --data-dir copy --kek file:$HOME/strongroom.kek
  $ strongroom verify --data-dir rooms --scan alice@example.org "account number"`;

/** All commands with their options and help texts. */
export function build<Node extends ServedNode>(on: Invocation<Node>, end: Run): Command {
  const program = new Command("strongroom")
    .description("A Redis-compatible database that encrypts everything it stores.")
    .version(on.version)
    .addHelpText("after", programExamples)
    .hook("preAction", (_program, command) => preferLocalNode(on.context, command))
    .showHelpAfterError("(for details: strongroom COMMAND --help)")
    .configureOutput({
      writeOut: (text) => on.context.out(text.trimEnd()),
      writeErr: (text) => on.context.err(text.trimEnd()),
    })
    .exitOverride();
  addServe(program, on, end);
  addKeygen(program, on.context);
  addStatus(program, on.context);
  addConsole(program, on.context);
  addRotate(program, on.context);
  addVerify(program, on, end);
  addUpgrade(program, on.context);
  addForget(program, on.context);
  addImport(program, on.context, on.stop);
  // A command may report once for each group of a cluster.
  const report = (well: boolean): void => {
    if (!well) end(exitStatus.unwell);
  };
  addHealth(program, on.context, report);
  addAudit(program, on.context, report);
  addKeys(program, on.context, report);
  addEncryption(program, on.context);
  const backup = program.command("backup").summary("restore, export, check and prune backups");
  addOfflineCommands(backup, { context: on.context, stop: on.stop, end });
  addPastCommands(backup, { context: on.context, stop: on.stop, end });
  addBackupPrune(backup, on.context);
  addErase(program, on.context, on.stop);
  addQueues(program, on.context);
  addAccessKeys(program, on.context);
  const cluster = addCluster(program, on.context, report);
  addJoin(cluster, on, end);
  addRemoveGroup(cluster, on.context, on.parts);
  addRecover(cluster, on);
  addStoppedCommands(cluster, on.context, on.parts);
  addVersion(program, on.context, on.version);
  arrangeCommands(program);
  return program;
}

function arrangeCommands(program: Command): void {
  const commands = program.commands as Command[];
  const order = Object.values(commandSections).flat();
  commands.sort((one, other) => order.indexOf(one.name()) - order.indexOf(other.name()));
  for (const [heading, names] of Object.entries(commandSections))
    for (const command of commands) if (names.includes(command.name())) command.helpGroup(heading);
  program.commandsGroup("Help:").helpCommand("help [command]", "show the help for a command");
}

/**
 * Runs one command line.
 * @returns the exit status.
 */
export async function run<Node extends ServedNode>(
  argv: readonly string[],
  on: Invocation<Node>,
): Promise<number> {
  let status = 0;
  const serves = argv[0] === "serve" || (argv[0] === "cluster" && argv[1] === "join");
  try {
    const { lines, rest } = serves ? takeRedisFlags(argv) : { lines: [], rest: argv };
    const program = build({ ...on, redisFlags: lines }, (ended) => {
      status = ended;
    });
    const unknown = unknownCommand(program, argv[argv[0] === "help" ? 1 : 0] ?? "");
    if (unknown !== null) {
      for (const line of unknown) on.context.err(line);
      return exitStatus.usage;
    }
    await program.parseAsync(rest, { from: "user" });
    return status;
  } catch (error) {
    if (error instanceof CommanderError) return error.exitCode === 0 ? 0 : exitStatus.usage;
    if (error instanceof StrongroomError) {
      on.context.err(error.explain());
      // The Debian package's systemd unit does not restart the node after this status.
      const isFinal = isService(on.context.environment) && ofSettings.test(error.code);
      return isFinal && !error.retryable ? exitStatus.misconfigured : exitStatus.refused;
    }
    on.context.err(JSON.stringify({ crash: loggableFields(error) }));
    return exitStatus.crash;
  }
}
