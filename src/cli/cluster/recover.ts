/**
 * `strongroom cluster recover`. With an external etcd, it drives a running node through the steps
 * of `cluster/recovery/recovery.ts`, and shows the progress. With `--lost`, it starts the
 * supervisor of a machine instead, which recovers its own etcd (`machine/recover.ts`).
 * @module
 */
import { setTimeout as delay } from "node:timers/promises";
import { type Command, Option } from "commander";
import { isStrongroomError, StrongroomError } from "../../base/errors.ts";
import { positionAt } from "../../control/positions.ts";
import type { RecoveryNode, RecoveryProgress } from "../../replica/api/recovery-api.ts";
import type { FileEntry } from "../../setup/file.ts";
import { print } from "../admin/print.ts";
import { addUrlFlags, clientOf, type Options } from "../admin/target.ts";
import type { CliContext } from "../context.ts";
import { addSettingFlags, givenFlags } from "../flags.ts";
import type { Start } from "../machine/request.ts";
import type { StopRequest } from "../serve/stop.ts";
import { renderTable } from "../table.ts";
import { addHomeFlags, closeNamedHome, type HomeParts, homeAccess } from "./home.ts";

interface RecoverDeps {
  readonly context: CliContext;
  readonly stop: StopRequest;
  readonly parts: HomeParts;
  readonly redisFlags?: readonly FileEntry[];
}

const pauseMs = 250;
/** The remaining time is shown in steps of this many seconds. */
const stepSeconds = 10;

const states = {
  ready: "has reported its position",
  empty: "has no data of its own, and does not count",
  busy: "has not reported its final position yet",
  halted: "has halted: restart it, or stop it if its store is corrupted",
  unreachable: "is not responding: check its peer port, or stop it",
} as const;

function nodesOf(options: Options): number {
  const { nodes = options.from === undefined ? "" : "1" } = options;
  if (/^[1-9]\d{0,2}$/.test(String(nodes))) return Number(nodes);
  const advice =
    "pass --nodes with the number of nodes that have data or, in a cluster from `cluster init`, " +
    "--lost with the addresses of the lost machines; see docs/operations/recovery.md";
  throw new StrongroomError("CONFIG_INVALID", advice);
}

function positions({ nodes, logLast }: RecoveryProgress): string[] {
  const rows = nodes.map((one) => [one.nodeId, one.index, one.session, states[one.state]]);
  const log = logLast === 0 ? "etcd has no entries" : `the log in etcd ends at entry ${logLast}`;
  return [...renderTable([["node", "entry", "session", "state"], ...rows]), log];
}

function nodeLine({ nodeId, state, index }: RecoveryNode, logLast: number): string {
  if (state !== "busy" || index >= logLast) return `  ${nodeId} ${states[state]}`;
  return `  ${nodeId} is applying the log, and has reached entry ${index} of ${logLast}`;
}

export function progressLines(progress: RecoveryProgress, count: number, from: string): string[] {
  const { phase, leftMs, nodes, chosen, logLast } = progress;
  if (phase === "starting") {
    const failed = nodes.filter(({ state }) => state === "halted" || state === "unreachable");
    const lines = failed.map((one) => nodeLine(one, logLast));
    const hint = "  if this takes long, run `strongroom health` on that node to see why";
    return [`node ${chosen} continues the log; waiting for a leader`, ...lines, hint];
  }
  if (phase === "closed") {
    if (leftMs === 0) return ["checking that no node of the group is running in another etcd"];
    const seconds = Math.ceil(leftMs / 1000 / stepSeconds) * stepSeconds;
    return [`the log is closed; former leaders will stop serving reads within ${seconds} s`];
  }
  const ready = nodes.filter(({ state }) => state === "ready").length;
  const missing = from === "" ? `${ready} of ${count} nodes with data are ready` : `node ${from}`;
  const others = nodes.filter(({ state }) => state !== "ready");
  const hint =
    "  no other node of this group is running. Start the missing ones, or correct --nodes, which " +
    "counts only this group's nodes; each group needs its own recovery";
  const isStuck = from === "" && others.length === 0 && ready < count;
  return [
    `waiting: ${missing}`,
    ...others.map((one) => nodeLine(one, logLast)),
    ...(isStuck ? [hint] : []),
  ];
}

/** @param oldEnd - The last entry in the etcd from which the group has moved, or 0. */
function conclude(
  context: CliContext,
  options: Options,
  progress: RecoveryProgress,
  oldEnd: number,
): void {
  const { phase, nodes, logLast, chosen } = progress;
  const index = nodes.find(({ nodeId }) => nodeId === chosen)?.index;
  const done = `recovered: the log continues after entry ${index} with the data of node ${chosen}`;
  print(context, options, { phase, nodes, logLast, chosen }, () =>
    phase === "intact"
      ? [
          "the log is intact: nothing was changed",
          "If a node is still waiting, run `cluster doctor`.",
        ]
      : [...positions(progress), ...(phase === "done" ? [done] : [])],
  );
  if (phase === "fork") throw new StrongroomError("RECOVERY_FORK");
  if (phase !== "later-entries") return;
  const isInOldHome = oldEnd > logLast && nodes.every((one) => one.index < oldEnd);
  throw new StrongroomError(isInOldHome ? "RECOVERY_MOVE_INCOMPLETE" : "RECOVERY_LATER_ENTRIES");
}

async function recover({ context, stop, parts }: RecoverDeps, options: Options): Promise<void> {
  const nodes = nodesOf(options);
  const from = String(options.from ?? "");
  if (options.from === "") throw new StrongroomError("CONFIG_INVALID", "--from: pass a node's id");
  const access = homeAccess(context, options, options.oldHome);
  const client = await clientOf(context, options);
  const replaceGroup = options.replaceGroup === true;
  const end = access && (await closeNamedHome(parts, client, access, { replaceGroup }));
  if (end !== null)
    context.err(`the log in the old etcd is closed, and ends at entry ${end.index}`);
  const oldHomeEnd = end ?? (options.homeDestroyed === true ? positionAt(0, 0n) : undefined);
  const requestId = context.random.public(16).toString("hex");
  const ignoreBackup = options.ignoreBackup === true;
  const cancelMove = options.cancelMove === true;
  const request = {
    requestId,
    nodes,
    from,
    oldHomeEnd,
    ignoreBackup,
    acceptOlderState: options.accept !== undefined,
    replaceGroup,
    cancelMove,
    giveUpSlots: String(options.giveUpSlots ?? ""),
  };
  if (from !== "" && options.json !== true)
    context.err(
      `this discards every write that ${from} lacks, including changes of passwords and users. ` +
        "Restored data lacks all writes after its backup, even if its entry number is higher",
    );
  stop.catchSignals();
  for (let shown = ""; stop.reason === null; await delay(pauseMs)) {
    const step: unknown = await client.recoverLog(request).catch((error) => {
      // These errors describe a single step, but an earlier one has closed the log.
      const isGone = isStrongroomError(error, "ADMIN_NOT_RUNNING", "ADMIN_OUTCOME_UNKNOWN");
      if (shown === "" || !isGone) throw error;
      throw new StrongroomError("RECOVERY_INTERRUPTED", "the node no longer responds: see its log");
    });
    const progress = step as RecoveryProgress;
    if (!["closed", "positions", "starting"].includes(progress.phase))
      return conclude(context, options, progress, end?.index ?? 0);
    const text = progressLines(progress, nodes, from).join("\n");
    if (text !== shown) context.err(text);
    shown = text;
  }
  throw new StrongroomError("RECOVERY_INTERRUPTED", "the command was stopped");
}

/** The settings that also say how to reach a running node. */
const targetSettings = ["data-dir", "state-dir", "tls-ca", "tls-cert", "tls-key"];

const description =
  "Continues a cluster with its newest data after etcd has lost its majority. It compares that " +
  "data with the backup, takes about a minute, and is safe to repeat.\n\n" +
  "In a cluster from `cluster init`, run it with --lost on the surviving machine, and pass the " +
  "same settings as to `serve`. It stops the running node, keeps all writes that this machine " +
  "has, starts a new etcd, and prints the token for two new machines.\n\n" +
  "With an external etcd, run it with --nodes against one running node of each group. It closes " +
  "the log, compares the nodes' data, and continues from the newest. It does nothing if the log " +
  "is intact.";

const examples = `
Examples:
  $ strongroom cluster recover --lost 10.0.0.2,10.0.0.3 --yes --config strongroom.conf
  $ strongroom cluster recover --nodes 3 --data-dir rooms`;

/** @returns the flags that `add` has added, which the help lists under the heading. */
function inGroup(command: Command, heading: string, add: () => void): Option[] {
  const before = command.options.length;
  command.optionsGroup(heading);
  add();
  return command.options.slice(before);
}

function addExternalFlags(command: Command): void {
  command
    .option(
      "--nodes <n>",
      "number of nodes in the group that have data; the command waits for all of them",
    )
    .addOption(
      new Option(
        "--accept <loss>",
        "continue without the last writes of nodes that were killed",
      ).choices(["older-state"]),
    )
    .option(
      "--replace-group",
      "continue with restored or older data, although the directory etcd knows other data of " +
        "the group",
    )
    .option(
      "--give-up-slots <ranges>",
      "continue with data from before a slot migration, without the keys of the migrated slots",
    )
    .option("--cancel-move", "reopen the log that --old-home has closed, after a failed move");
  addHomeFlags(command, "old-home", "the etcd from which the group has moved; its log is closed");
  addUrlFlags(command).option("--json", "print JSON");
}

export function addRecover(cluster: Command, deps: RecoverDeps, start: Start): void {
  const command = cluster
    .command("recover")
    .summary("continue with the newest data after machines or etcd were lost")
    .description(description)
    .option("--config <path>", "configuration file, as for `serve`")
    .option(
      "--from <node>",
      "continue with this node's data, even if the log is intact or others are ahead; their " +
        "additional writes are lost",
    )
    .option("--ignore-backup", "continue even if the backup has newer writes or cannot be read")
    .helpOption("-h, --help", "show this text")
    .addHelpText("after", examples);
  addSettingFlags(command, (name) => targetSettings.includes(name));
  const ofMachines = inGroup(command, "For a cluster from `cluster init`:", () =>
    command
      .option("--lost <nodes>", "the ids or addresses of the lost machines, with commas, or none")
      .option("--yes", "confirm that those machines are wiped or stay off")
      .option("--setup-only", "exit when done, so that a service manager can run `serve`")
      .addOption(new Option("--default-key-file").hideHelp()),
  );
  const ofExternal = inGroup(command, "For an external etcd:", () => addExternalFlags(command));
  for (const option of ofExternal) option.conflicts(ofMachines.map((one) => one.attributeName()));
  command.action((options: Options) => {
    if (options.lost !== undefined) return start("recover", options);
    const [needless] = [
      ...ofMachines.filter((one) => one.attributeName() in options).map((one) => one.name()),
      ...Object.keys(givenFlags(options)).filter((name) => !targetSettings.includes(name)),
      ...(deps.redisFlags ?? []).map(({ name }) => name),
    ];
    if (needless !== undefined) command.error(`error: option '--${needless}' needs --lost`);
    return recover(deps, options);
  });
}
