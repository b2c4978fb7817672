/**
 * Defines the commands of `backup` that need no node. They accept all flags of `serve`, so that an
 * operator can use the command line or the configuration file of the node.
 * @module
 */
import { type Command, Option } from "commander";
import { deviations } from "../../backup/read/deviations.ts";
import { StrongroomError } from "../../base/errors.ts";
import type { Options } from "../admin/target.ts";
import type { CliContext } from "../context.ts";
import { addSettingFlags, collect } from "../flags.ts";
import type { StopRequest } from "../serve/stop.ts";
import type { Session } from "./session.ts";

interface BackupCli {
  readonly context: CliContext;
  readonly stop: StopRequest;
  /** Sets the exit status. */
  readonly end: (status: number) => void;
}

const always = ["backup", "backup-endpoint", "backup-addressing", "kek"];
const where = "--backup /mnt/backup --kek file:/etc/strongroom/kek";

interface Definition {
  readonly summary: string;
  readonly description: string;
  /** The arguments of each example. */
  readonly examples: readonly string[];
  /** Additional settings that the help lists. */
  readonly shown?: readonly string[];
  /** The default of `--retry-for`, if it is not ten minutes. */
  readonly retryFor?: string;
  /** True if the command changes the destination. */
  readonly writes?: true;
  /**
   * Imports the command's module on demand, so that other commands start faster. @returns the exit
   * status.
   */
  readonly run: (session: Session, ...words: string[]) => Promise<number>;
}

function define(command: Command, cli: BackupCli, definition: Definition): void {
  const { summary, description, examples, shown = [], run } = definition;
  const lines = examples.map((more) => `  $ strongroom backup ${command.name()} ${where} ${more}`);
  command
    .summary(summary)
    .description(description)
    .option("--config <path>", "configuration file, as for `serve`")
    .option("--json", "print JSON")
    .option(
      "--retry-for <duration>",
      "how long to keep retrying while the destination is unavailable",
      definition.retryFor ?? "10m",
    )
    .addOption(new Option("--default-key-file").hideHelp())
    .addHelpText("after", `\nExamples:\n${lines.map((line) => line.trimEnd()).join("\n")}`);
  addSettingFlags(command, (name) => always.includes(name) || shown.includes(name));
  command.action(async () => {
    const { withSession } = await import("./session.ts");
    const invoked = {
      ...cli,
      options: command.opts<Options>(),
      writes: definition.writes === true,
    };
    cli.end(await withSession(invoked, (session) => run(session, ...command.args)));
  });
}

const timelineHelp = "a timeline from `backup list`; repeatable, one for each group";
const expectHelp = "a head from the audit log that the backup must contain; repeatable";
const acceptHelp = `continue despite one of: ${deviations.join(", ")}; repeatable`;

function addTarget(command: Command): Command {
  return command
    .option("--time <time>", "such as 2026-12-25T10:00:00Z (default: the newest state)")
    .addOption(new Option("--before <index>", "an entry from `backup find`").conflicts("time"))
    .option("--timeline <id>", timelineHelp, collect)
    .option("--expect <head>", expectHelp, collect)
    .option(
      "--apply-erasures <id>",
      "also apply this other timeline's erasures; repeatable",
      collect,
    )
    .option(
      "--ignore-erasures <id>",
      "keep the keys that this other timeline has erased; repeatable",
      collect,
    )
    .option("--partial", "accept missing groups; with --timeline, restore only those timelines")
    .option("--accept <what>", acceptHelp, collect);
}

function addInspection(backup: Command, cli: BackupCli): void {
  const inspect = () => import("./inspect.ts");
  define(backup.command("list"), cli, {
    summary: "show the time ranges that can be restored",
    description: "Shows each timeline with its restorable time ranges and any gaps.",
    // This command is often the first test of new settings, and has no progress to lose.
    retryFor: "20s",
    examples: [""],
    run: async (session) => (await inspect()).list(session),
  });
  const verify = backup
    .command("verify")
    .option("--full", "also download and decrypt all data")
    .option("--timeline <id>", "check only this timeline; repeatable", collect)
    .option("--expect <head>", expectHelp, collect);
  define(verify, cli, {
    summary: "check that the backup is complete and unchanged",
    description:
      "Verifies the keys and the chain of records, and checks that all parts exist. Lists every " +
      "missing or modified object, and exits with status 1 if there are any.",
    examples: ["--full"],
    run: async (session) => (await inspect()).verify(session),
  });
  const find = backup
    .command("find")
    .argument("<command>", "a write command such as FLUSHALL, or PurgeQueue or DeleteQueue")
    .argument("[key]", "only calls with this key or queue")
    .option("--since <time>", "only from this time onward")
    .option("--until <time>", "only up to this time")
    .option("--timeline <id>", "search only this timeline; repeatable", collect);
  define(find, cli, {
    summary: "find when a command was run",
    description:
      "Prints the log index and time of each call, for use with --before or --time in a " +
      "restore. Commands called from scripts are not visible.",
    examples: ["FLUSHALL", "DEL user:7", "PurgeQueue orders"],
    run: async (session, command, key) => (await inspect()).find(session, command, key),
  });
}

function addStandbyOptions(restore: Command): void {
  const ofOnePoint = ["time", "before", "plan", "partial", "group"];
  const ofTheEnd = ["promote", "cluster", "expect", "accept", "applyErasures", "ignoreErasures"];
  const follow = new Option("--follow", "run a warm standby, which keeps applying the backup");
  const promote = new Option("--promote", "make the stopped standby in --data-dir a database");
  restore.addOption(follow.conflicts([...ofOnePoint, ...ofTheEnd, "json"]));
  // The destination may have been lost together with the primary.
  restore.addOption(promote.conflicts(ofOnePoint).implies({ retryFor: "10s" }));
  const drill = "with --follow or --promote: run a failover drill in this directory";
  restore.addOption(new Option("--drill <directory>", drill).conflicts("cluster"));
}

async function runRestore(session: Session): Promise<number> {
  const { follow, promote, drill } = session.options;
  if (follow === true) return (await import("./standby.ts")).followCommand(session);
  if (promote === true) return (await import("./standby.ts")).promoteCommand(session);
  if (drill !== undefined)
    throw new StrongroomError("CONFIG_INVALID", "--drill needs --follow or --promote");
  return (await import("./restore.ts")).restoreCommand(session);
}

function addRestoring(backup: Command, cli: BackupCli): void {
  const restore = addTarget(backup.command("restore"))
    .option("--cluster", "for an external etcd: write the first node of each group")
    .option(
      "--plan <file>",
      "restore the states recorded in this file, or create it if it does not exist",
    );
  addStandbyOptions(restore);
  define(restore, cli, {
    summary: "restore to a new data directory (point-in-time recovery)",
    description:
      "Writes the data as of a point in time to --data-dir, which must be new or empty. The " +
      "directory gets new data keys, which only the given KEKs can unwrap. With --cluster and " +
      "several groups, each group is written to a subdirectory group-N, unless --group " +
      "selects one. With --follow, the restore keeps running as a standby for a second site.",
    examples: [
      "--data-dir rooms-2 --time 2026-12-25T10:00:00Z",
      "--data-dir new --cluster",
      "--data-dir standby --follow",
      "--data-dir standby --promote",
    ],
    shown: [
      "data-dir",
      "state-dir",
      "group",
      "node-id",
      "cache-bytes",
      "health-port",
      "health-metrics",
    ],
    run: runRestore,
  });
  // The settings with these names have defaults that do not apply here.
  const own = { dataDir: "the new directory", group: "with --cluster: write only this group" };
  for (const option of restore.options)
    option.description = own[option.attributeName() as keyof typeof own] ?? option.description;
  const file = addTarget(backup.command("export")).requiredOption("--rdb <file>", "the new file");
  const dialect = new Option(
    "--for <server>",
    "which server's format to use for hash fields with an expiry",
  );
  file.addOption(dialect.choices(["redis", "valkey"]).default("redis"));
  define(file, cli, {
    summary: "export the data as of any point in time for Redis or Valkey",
    description:
      "Writes the keys and functions of all groups into one RDB file, which is NOT encrypted. " +
      "It needs enough space next to the file for a temporary restore.",
    examples: ["--rdb dump.rdb"],
    shown: ["cache-bytes"],
    run: async (session) => (await import("./restore.ts")).exportCommand(session),
  });
}

function addDrill(backup: Command, cli: BackupCli): void {
  const drill = backup
    .command("drill")
    .option("--work-dir <path>", "where to put the temporary directory (default: $TMPDIR or /tmp)")
    .option("--timeline <id>", timelineHelp, collect)
    .option("--expect <head>", expectHelp, collect)
    .option("--accept <what>", acceptHelp, collect);
  define(drill, cli, {
    summary: "test and time a restore of the newest state",
    description:
      "Restores the newest state of all groups into a temporary directory, decrypts every record " +
      "in it, and removes it. It only reads the backup, and never contacts etcd. Nodes with the " +
      "same --state-dir show the time of the last successful drill.",
    examples: ["--work-dir /var/tmp"],
    shown: ["state-dir", "cache-bytes"],
    run: async (session) => (await import("./drill.ts")).drillCommand(session),
  });
}

function addMaintenance(backup: Command, cli: BackupCli): void {
  const withTimeline = (name: string) =>
    backup.command(name).argument("<timeline>", "an id from `backup list`");
  define(withTimeline("delete").option("--yes", "confirm the deletion"), cli, {
    summary: "permanently delete a timeline",
    description:
      "Deletes all objects of a timeline that is no longer being written. Requires a KEK that " +
      "opens it. Without --yes, only shows which database the timeline belongs to.",
    examples: ["TIMELINE", "TIMELINE --yes"],
    writes: true,
    run: async (session, id) => (await import("./maintenance.ts")).deleteCommand(session, id),
  });
  define(backup.command("cleanup"), cli, {
    summary: "delete the expired objects that an append-only node has left",
    description:
      "Deletes the objects that a node with --backup-append-only no longer needs. It removes " +
      "nothing that can still be restored, and is safe while the nodes are running.",
    examples: [""],
    writes: true,
    run: async (session) => (await import("./maintenance.ts")).cleanupCommand(session),
  });
  const rewrap = withTimeline("rewrap");
  rewrap.option(
    "--remove <kek-id>",
    "then delete the keys wrapped by this KEK; repeatable",
    collect,
  );
  define(rewrap, cli, {
    summary: "wrap an old timeline's keys with other KEKs",
    description:
      "Wraps the keys of a timeline under each given KEK, one of which must already open it. " +
      "`keys rewrap` does this for the timeline that a node is writing.",
    examples: ["--kek file:/etc/strongroom/kek-2 TIMELINE"],
    shown: ["backup-sse", "backup-sse-key"],
    writes: true,
    run: async (session, id) => (await import("./maintenance.ts")).rewrapCommand(session, id),
  });
}

export function addOfflineCommands(backup: Command, cli: BackupCli): void {
  addInspection(backup, cli);
  addRestoring(backup, cli);
  addDrill(backup, cli);
  addMaintenance(backup, cli);
}
