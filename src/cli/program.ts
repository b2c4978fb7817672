/**
 * Defines the commands, flags and help texts. Each command is implemented in its own file.
 * @module
 */

import { Command, CommanderError } from "commander";
import { isStrongroomError, StrongroomError } from "../base/errors.ts";
import { kekForms } from "../crypto/kek/spec.ts";
import { crashStatus } from "../platform/process/exit.ts";
import { isService } from "../platform/process/systemd.ts";
import { inGroups } from "./admin/groups.ts";
import { preferLocalNode } from "./admin/local-node.ts";
import { addPlaces, clientOf } from "./admin/target.ts";
import { addAudit } from "./audit/commands.ts";
import { addOfflineCommands } from "./backup/offline.ts";
import { addPastCommands } from "./backup/past.ts";
import { addBackupPrune } from "./backup/prune.ts";
import { addClient, separateRedisCommand } from "./client/command.ts";
import { addCluster, clusterSections } from "./cluster/commands.ts";
import { addRecover } from "./cluster/recover.ts";
import { addRemoveGroup } from "./cluster/remove-group.ts";
import { addStoppedCommands, type StoppedParts } from "./cluster/stopped.ts";
import { addJoinToken } from "./cluster/token.ts";
import { addConsole } from "./console.ts";
import type { CliContext } from "./context.ts";
import { addEncryption } from "./encryption/commands.ts";
import { addErase } from "./erase/commands.ts";
import { addForget } from "./forget.ts";
import { addHealth } from "./health.ts";
import { arrangeCommands, type CommandSections, helpLayout } from "./help.ts";
import { addImport } from "./import/command.ts";
import { checkInput, guardFlags } from "./input.ts";
import { makeKeyFile } from "./key-file.ts";
import { addKeys } from "./keys/commands.ts";
import type { Start } from "./machine/request.ts";
import { addAccessKeys } from "./queues/access-keys.ts";
import { addQueues } from "./queues/queues.ts";
import {
  addInit,
  addJoin,
  addServe,
  runNode,
  type StartDeps,
  type StartParts,
  takesRedisFlags,
} from "./serve/commands.ts";
import { loggableFields } from "./serve/logger.ts";
import type { ServedNode } from "./serve/serve.ts";
import { settingsOf } from "./settings/read.ts";
import { takeRedisFlags } from "./settings/redis-flags.ts";
import { renderStatus } from "./status.ts";
import { unknownCommand } from "./suggestions.ts";
import { addUpgrade } from "./upgrade.ts";
import { type VerifyParts, verify } from "./verify/command.ts";
import { addVersion } from "./version.ts";

export interface Parts<Node extends ServedNode>
  extends StartParts<Node>,
    VerifyParts,
    StoppedParts {}

export interface Invocation<Node extends ServedNode> extends StartDeps<Node> {
  readonly parts: Parts<Node>;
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
const ofSettings =
  /^(KEK|CONFIG|ENCRYPTION|ACL_FILE|DATA_DIR_OF|RESTORE_SETTINGS)_|_TLS_|^NODE_ID_CHANGED$/;
/** Errors after which a machine needs another command before it can start. */
const ofMachine =
  /^(MACHINE|MEMBER_FILE|ETCD_PROGRAM)_|^(RECOVERY_UNFINISHED|GROUP_REMOVED|BACKUP_REPLACED)$/;

type Options = Record<string, unknown>;
type Run = (status: number) => void;

const commandSections: CommandSections = {
  "Run a node:": ["serve", "keygen", "status", "health", "console", "version"],
  "Data:": ["cli", "import", "backup", "erase", "verify", "queues", "access-keys"],
  "Keys and audit:": ["keys", "rotate-dek", "encryption", "audit"],
  "Clusters and maintenance:": ["cluster", "upgrade", "forget"],
};
const commandNames = Object.values(commandSections).flat();

const programExamples = `
Examples:
  $ strongroom serve --default-key-file    start a node on port 6380
  $ strongroom cli                         send it Redis commands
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
      const client = await clientOf(context, options);
      const { node: status, machines } = await client.status({ examineMachines: true });
      if (options.json === true) context.out(JSON.stringify({ ...status, ...machines }, null, 2));
      else for (const line of renderStatus(status, machines)) context.out(line);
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

/**
 * All commands with their options and help texts.
 * @param first - The first argument. If it names a command, then the subcommands of others that
 *   accept every setting are omitted, because their flags take long to define.
 */
export function build<Node extends ServedNode>(
  on: Invocation<Node>,
  end: Run,
  first = "",
): Command {
  const needs = (name: string): boolean => first === name || !commandNames.includes(first);
  const program = new Command("strongroom")
    .description("A Redis-compatible database that encrypts everything it stores.")
    .version(on.version)
    .configureHelp(helpLayout)
    .addHelpText("after", programExamples)
    .hook("preAction", (_program, command) => checkInput(on.context, command))
    .hook("preAction", (_program, command) => preferLocalNode(on.context, command))
    .showHelpAfterError("(for details: strongroom COMMAND --help)")
    .configureOutput({
      writeOut: (text) => on.context.out(text.trimEnd()),
      writeErr: (text) => on.context.err(text.trimEnd()),
      // The value of a misspelled option may be a password.
      outputError: (text, write) =>
        write(text.replace(/(unknown option '(?:--[^=]*(?==)|-[^-])).*'/s, "$1'")),
    })
    .exitOverride();
  const start: Start = async (...given) => end(await runNode(on, ...given));
  addServe(program, start);
  addKeygen(program, on.context);
  addStatus(program, on.context);
  addConsole(program, on.context);
  addClient(program, on.context, () => end(exitStatus.refused));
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
  if (needs("backup")) addOfflineCommands(backup, { context: on.context, stop: on.stop, end });
  addPastCommands(backup, { context: on.context, stop: on.stop, end });
  addBackupPrune(backup, on.context);
  addErase(program, on.context, on.stop);
  addQueues(program, on.context);
  addAccessKeys(program, on.context);
  const cluster = addCluster(program, on.context, report);
  if (needs("cluster")) {
    addInit(cluster, start);
    addJoinToken(cluster, on.context);
    addJoin(cluster, on.context, start);
    addRemoveGroup(cluster, on.context, on.parts);
    addRecover(cluster, on, start);
    addStoppedCommands(cluster, on.context, on.parts);
    arrangeCommands(cluster, clusterSections);
  }
  addVersion(program, on.context, on.version);
  arrangeCommands(program, commandSections);
  guardFlags(program);
  return program;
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
  try {
    const { container, streams } = on.context;
    if (argv[0] === "redis-cli" && container !== undefined && streams !== undefined) {
      const { runRedisCli } = await import("./client/redis-cli.ts");
      const isSuccess = await runRedisCli(on.context, streams(), argv.slice(1), on.version);
      return isSuccess ? 0 : exitStatus.refused;
    }
    const { lines, rest } = takesRedisFlags(argv)
      ? takeRedisFlags(argv)
      : { lines: [], rest: argv };
    const end: Run = (ended) => {
      status = ended;
    };
    const program = build({ ...on, redisFlags: lines }, end, argv[0]);
    const unknown = unknownCommand(program, argv[argv[0] === "help" ? 1 : 0] ?? "");
    if (unknown !== null) {
      for (const line of unknown) on.context.err(line);
      return exitStatus.usage;
    }
    await program.parseAsync(separateRedisCommand(program, rest), { from: "user" });
    return status;
  } catch (error) {
    if (error instanceof CommanderError) return error.exitCode === 0 ? 0 : exitStatus.usage;
    if (error instanceof StrongroomError) {
      on.context.err(error.explain());
      // The Debian package's systemd unit does not restart the node after this status.
      const isFinal =
        isService(on.context.environment) &&
        [ofSettings, ofMachine].some((one) => one.test(error.code)) &&
        // A key service that has been restored or lags behind may unwrap the member file later.
        !isStrongroomError(error.cause, "KEY_WRAP_DAMAGED");
      return isFinal && !error.retryable ? exitStatus.misconfigured : exitStatus.refused;
    }
    on.context.err(JSON.stringify({ crash: loggableFields(error) }));
    return exitStatus.crash;
  }
}
