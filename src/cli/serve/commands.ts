/**
 * The commands that start a node, and accept all settings: `serve`, `cluster init`, `cluster join`
 * and `cluster recover --lost`. If the cluster runs its own etcd, they start a supervisor instead.
 * @module
 */

import { existsSync } from "node:fs";
import { type Command, Option } from "commander";
import { StrongroomError } from "../../base/errors.ts";
import type { BlockingFiles } from "../../base/ports.ts";
import { memberFilePath } from "../../cluster/machines/member-file.ts";
import { isMachineToken } from "../../cluster/machines/token.ts";
import { blockingFiles } from "../../platform/volumes/file-calls.ts";
import { checkEnvironment } from "../../setup/environment.ts";
import type { FileEntry } from "../../setup/file.ts";
import type { Settings } from "../../setup/resolve.ts";
import type { Options } from "../admin/target.ts";
import { joinSettingsOf } from "../cluster/token.ts";
import type { CliContext } from "../context.ts";
import { readText } from "../files.ts";
import { addSettingFlags, basicsHeading, sourcesHelp } from "../flags.ts";
import { shortenHelp } from "../help.ts";
import type { BackupCheckParts } from "../machine/backup-checks.ts";
import type { Start } from "../machine/request.ts";
import type { Supervised } from "../machine/supervised.ts";
import { etcdDirOf } from "../settings/cluster.ts";
import { drillNodeSettings, prepareDrillNode } from "../settings/drill.ts";
import { checkOutsideProgram } from "../settings/program-folder.ts";
import { settingsOf } from "../settings/read.ts";
import { openLogger } from "./logger.ts";
import type { ServedNode, ServeParts } from "./serve.ts";
import type { StopRequest } from "./stop.ts";

export interface StartParts<Node extends ServedNode> extends ServeParts<Node>, BackupCheckParts {
  /** Called once it is certain that this process runs a node or its supervisor. */
  readonly onStart?: () => void;
  /** Called before `openNode` if a supervisor has started this process. */
  readonly onSupervised?: (supervised: Supervised) => void;
}

export interface StartDeps<Node extends ServedNode> {
  readonly context: CliContext;
  readonly parts: StartParts<Node>;
  readonly stop: StopRequest;
  readonly version: string;
  /** The Redis flags that `run` has extracted from the command line. */
  readonly redisFlags?: readonly FileEntry[];
}

/** True for the commands that always start a node. */
export function startsNode([command, subcommand]: readonly string[]): boolean {
  return command === "cluster" ? ["init", "join"].includes(subcommand) : command === "serve";
}

/** True for the commands that accept the flags of `redis-server`. */
export function takesRedisFlags(argv: readonly string[]): boolean {
  return startsNode(argv) || (argv[0] === "cluster" && argv[1] === "recover");
}

/** True for the commands that may run until they are stopped: a node or a standby. */
export function isServer(argv: readonly string[]): boolean {
  return takesRedisFlags(argv) || (argv[0] === "backup" && argv.includes("--follow"));
}

/** @returns the exit status. */
export async function runNode<Node extends ServedNode>(
  on: StartDeps<Node>,
  ...[command, options, token]: Parameters<Start>
): Promise<number> {
  const { context, parts, stop, version, redisFlags } = on;
  parts.onStart?.();
  const hasOwnEtcd = options.machineNode === true && process.connected;
  const run = async (
    settings: Settings,
    reread: (files: BlockingFiles) => Settings,
    { defaultKeyFile }: Options,
  ) => {
    const { serve } = await import("./serve.ts");
    const useDefaultKeyFile = defaultKeyFile === true;
    const request = { settings, reread, useDefaultKeyFile, hasOwnEtcd, version };
    return serve(context, parts, request, stop, openLogger(settings["log-level"]));
  };
  if (hasOwnEtcd) {
    const supervised = new (await import("../machine/supervised.ts")).Supervised(context, stop);
    parts.onSupervised?.(supervised);
    const reread = (files: BlockingFiles): Settings => supervised.settings(files);
    return supervised.run(() => run(reread(blockingFiles), reread, supervised.orders.options));
  }
  const isExternal = token !== undefined && !isMachineToken(token);
  const read = (files: BlockingFiles): Settings =>
    isExternal
      ? joinSettingsOf({ ...context, files }, token, options, redisFlags)
      : settingsOf({ ...context, files }, options, redisFlags);
  const drill = !isExternal && typeof options.drill === "string" ? options.drill : null;
  const reread = (files: BlockingFiles): Settings =>
    drill === null ? read(files) : drillNodeSettings(read(files), drill);
  const environment = { ...context.environment };
  const given = read(blockingFiles);
  const settings = drill === null ? given : prepareDrillNode(context.disk, given, drill);
  checkOutsideProgram(context, settings["data-dir"]);
  checkEnvironment(context.environment, settings.kek);
  if (isExternal && (options.replace ?? options.setupOnly) !== undefined)
    throw new StrongroomError(
      "CONFIG_INVALID",
      "--replace, --setup-only: not for an external etcd",
    );
  const etcdDir = etcdDirOf(settings);
  const isMachine = existsSync(memberFilePath(etcdDir));
  const { container } = context;
  if (container !== undefined && drill === null) {
    const { checkContainer } = await import("../image/checks.ts");
    const isSingle = command === "serve" && !isMachine && settings.etcd.length === 0;
    const usesDefaultKey = options.defaultKeyFile === true;
    await checkContainer({ ...context, container }, settings, { isSingle, usesDefaultKey });
  }
  if (isMachine && settings.etcd.length > 0) {
    const advice =
      "remove the setting. To use an external etcd, stop all machines of the cluster with " +
      `SIGTERM, move ${etcdDir} aside on each, and start them with this setting`;
    throw new StrongroomError("CONFIG_INVALID", `etcd: this machine runs its own; ${advice}`);
  }
  if (isExternal || (command === "serve" && !isMachine)) return run(settings, reread, options);
  const { superviseMachine } = await import("../machine/main.ts");
  return superviseMachine(on, { command, options, token, redisFlags, environment }, etcdDir);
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
  shortenHelp(command, examples, sourcesHelp);
}

function addSetupFlags(command: Command, ...examples: string[]): void {
  command.option("--setup-only", "exit when done, so that a service manager can run `serve`");
  const lines = examples.map((one) => `  $ strongroom cluster ${one}`);
  addServeFlags(command, `Example${lines.length > 1 ? "s" : ""}:\n${lines.join("\n")}`);
  // Every machine of a cluster needs this setting.
  command.options.find(({ long }) => long === "--announce")?.helpGroup(basicsHeading);
}

const serveExamples = `Examples:
  Try it out, with a key file in your home directory:
  $ strongroom serve --default-key-file

  With your own key file and a continuous backup:
  $ strongroom keygen --out ~/strongroom.kek
  $ strongroom serve --data-dir rooms --kek file:$HOME/strongroom.kek \\
      --backup s3://BUCKET/rooms

  For other machines, with TLS, a password and a key in AWS KMS:
  $ STRONGROOM_REQUIREPASS=… strongroom serve --kek aws:KEY_ARN --bind '*' \\
      --port 0 --tls-port 6380 --tls-cert server.crt --tls-key server.key

  With the configuration file of a Redis server:
  $ strongroom serve redis.conf --kek file:$HOME/strongroom.kek \\
      --rename-command FLUSHALL ""

  As one of the first three nodes of a cluster with an external etcd:
  $ strongroom serve --etcd https://etcd.example:2379 --etcd-ca ca.pem \\
      --founders 3`;

export function addServe(program: Command, start: Start): void {
  const command = program
    .command("serve")
    .summary("start a node")
    .description(
      "Starts a node in the foreground. SIGTERM or Ctrl-C stops it cleanly. SIGHUP reloads " +
        "certificates, KEKs and the log level.",
    )
    .argument("[file]", "configuration file, such as a redis.conf; the same as --config")
    .addOption(new Option("--machine-node").hideHelp());
  addServeFlags(command, serveExamples);
  const drill = "start the standby that was promoted with this --drill, on ports 1000 higher";
  command.addOption(new Option("--drill <directory>", drill).helpGroup("Backup:"));
  command.action(async (file: string | undefined, options: Options) => {
    if (file !== undefined && options.config !== undefined)
      command.error("error: give the configuration file either as an argument or with --config");
    await start("serve", { config: file, ...options });
  });
}

export function addInit(cluster: Command, start: Start): void {
  const command = cluster
    .command("init")
    .optionsGroup(basicsHeading)
    .summary("start the first machine of a new cluster")
    .description(
      "Starts a node like `serve`, together with its own etcd, and prints the token with which " +
        "the other machines join. The data directory must be empty, or that of a stopped single " +
        "node, whose data is kept. It is safe to repeat. Later starts need only `serve`.",
    );
  addSetupFlags(command, "init --announce 10.0.0.1 --kek file:/etc/strongroom/kek");
  command.action((options: Options) => start("init", options));
}

export function addJoin(cluster: Command, context: CliContext, start: Start): void {
  const command = cluster
    .command("join")
    .optionsGroup(basicsHeading)
    .summary("start a node that joins an existing cluster")
    .description(
      "Starts a node like `serve`, as a member of the cluster that the token names. The node " +
        "needs the cluster's KEKs. It is safe to repeat. Later starts need only `serve`, unless " +
        "the cluster has an external etcd, in which case they need this command.",
    )
    .argument("[token]", "from `cluster init` or `cluster token`")
    .option("--token-file <path>", "read the token from a file, to hide it from the process list")
    .option("--replace <node>", "take the place of this machine: its node's id, or its address");
  addSetupFlags(
    command,
    "join TOKEN --announce 10.0.0.2 \\\n      --kek file:/etc/strongroom/kek",
    "join --token-file token --announce 10.0.0.4 \\\n      --replace 10.0.0.2",
  );
  command.action((token: string | undefined, options: Options) => {
    if ((token === undefined) === (options.tokenFile === undefined))
      command.error("error: give the token either as an argument or with --token-file");
    const text = token ?? readText(context, String(options.tokenFile), "--token-file").trim();
    return start("join", options, text);
  });
}
