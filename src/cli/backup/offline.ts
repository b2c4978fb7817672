/**
 * Defines the commands of `backup` that need no node. They accept all flags of `serve`, so that an
 * operator can use the command line or the configuration file of the node.
 * @module
 */
import { type Command, Option } from "commander";
import { deviations } from "../../backup/read/deviations.ts";
import type { Options } from "../admin/target.ts";
import type { CliContext } from "../context.ts";
import { addSettingFlags, collect } from "../flags.ts";
import type { StopRequest } from "../serve/stop.ts";
import type { Session } from "./session.ts";

export interface BackupCli {
  readonly context: CliContext;
  readonly stop: StopRequest;
  /** Sets the exit status. */
  readonly end: (status: number) => void;
}

const always = ["backup", "backup-endpoint", "kek"];
const where = "--backup /mnt/backup --kek file:/etc/strongroom/kek";

interface Definition {
  readonly summary: string;
  readonly description: string;
  /** The arguments of each example. */
  readonly examples: readonly string[];
  /** Further settings that the help lists. */
  readonly shown?: readonly string[];
  /** It changes the destination. */
  readonly writes?: true;
  /** Loads its module, so that other commands start faster. @returns the exit status. */
  readonly run: (session: Session, ...words: string[]) => Promise<number>;
}

function define(command: Command, cli: BackupCli, definition: Definition): void {
  const { summary, description, examples, shown = [], run } = definition;
  const lines = examples.map((more) => `  $ strongroom backup ${command.name()} ${where} ${more}`);
  command
    .summary(summary)
    .description(description)
    .option("--config <path>", "configuration file of `serve`")
    .option("--json", "print JSON")
    .option("--retry-for <duration>", "how long an outage of the destination may last", "10m")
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
const expectHelp = "a head from the audit log that the backup must have; repeatable";
const acceptHelp = `go on despite one of: ${deviations.join(", ")}; repeatable`;

function addTarget(command: Command): Command {
  return command
    .option("--time <time>", "such as 2026-12-25T10:00:00Z (default: the newest state)")
    .addOption(new Option("--before <index>", "an entry from `backup find`").conflicts("time"))
    .option("--timeline <id>", timelineHelp, collect)
    .option("--expect <head>", expectHelp, collect)
    .option(
      "--apply-erasures <id>",
      "also repeat this other timeline's erasures; repeatable",
      collect,
    )
    .option(
      "--ignore-erasures <id>",
      "keep the keys that this other timeline has erased; repeatable",
      collect,
    )
    .option("--partial", "accept that groups are missing; with --timeline, take only those")
    .option("--accept <what>", acceptHelp, collect);
}

function addInspection(backup: Command, cli: BackupCli): void {
  const inspect = () => import("./inspect.ts");
  define(backup.command("list"), cli, {
    summary: "show the times that can be restored",
    description: "Shows each timeline with the periods that can be restored, and their gaps.",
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
      "Checks the keys and the chain of records, and that all parts exist. Names each object " +
      "that is missing or changed, and then exits with status 1.",
    examples: ["--full"],
    run: async (session) => (await inspect()).verify(session),
  });
  const find = backup
    .command("find")
    .argument("<command>", "a command that writes, such as FLUSHALL; or PurgeQueue, DeleteQueue")
    .argument("[key]", "only calls with this key or queue")
    .option("--since <time>", "only from this time on")
    .option("--until <time>", "only up to this time")
    .option("--timeline <id>", "search only this timeline; repeatable", collect);
  define(find, cli, {
    summary: "find when a command was run",
    description:
      "Prints the log index and the time of each call, for --before or --time of a restore. It " +
      "cannot see the commands that scripts call.",
    examples: ["FLUSHALL", "DEL user:7", "PurgeQueue orders"],
    run: async (session, command, key) => (await inspect()).find(session, command, key),
  });
}

function addRestoring(backup: Command, cli: BackupCli): void {
  const restore = addTarget(backup.command("restore"))
    .option("--cluster", "write the first node of each group of a new cluster")
    .option("--plan <file>", "take the states in this file, or write it if it does not exist");
  define(restore, cli, {
    summary: "write a new data directory with the state at any time",
    description:
      "Writes the data of one moment into --data-dir, which must be new or empty. The directory " +
      "gets new data keys, and only the given KEKs open it. With --cluster and several groups, " +
      "each group gets a directory group-N in it, unless --group selects one.",
    examples: ["--data-dir rooms-2 --time 2026-12-25T10:00:00Z", "--data-dir new --cluster"],
    shown: ["data-dir", "state-dir", "group", "node-id", "cache-bytes"],
    run: async (session) => (await import("./restore.ts")).restoreCommand(session),
  });
  // The settings of these names have defaults, which do not apply here.
  const own = { dataDir: "the new directory", group: "with --cluster: write only this group" };
  for (const option of restore.options)
    option.description = own[option.attributeName() as keyof typeof own] ?? option.description;
  const file = addTarget(backup.command("export")).requiredOption("--rdb <file>", "the new file");
  const dialect = new Option("--for <server>", "whose format to use if fields of hashes expire");
  file.addOption(dialect.choices(["redis", "valkey"]).default("redis"));
  define(file, cli, {
    summary: "write the state at any time as a file for Redis or Valkey",
    description:
      "Writes the keys and functions of all groups into one RDB file, which is NOT encrypted. " +
      "It needs space for a restore beside the file.",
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
    summary: "test a restore of the newest state, and measure its time",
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
    summary: "delete a timeline for good",
    description:
      "Deletes all objects of a timeline that no node writes any more. A KEK must open it. " +
      "Without --yes, it only says whose timeline it is.",
    examples: ["TIMELINE", "TIMELINE --yes"],
    writes: true,
    run: async (session, id) => (await import("./maintenance.ts")).deleteCommand(session, id),
  });
  const rewrap = withTimeline("rewrap");
  rewrap.option(
    "--remove <kek-id>",
    "then delete the keys wrapped by this KEK; repeatable",
    collect,
  );
  define(rewrap, cli, {
    summary: "let other KEKs open an old timeline",
    description:
      "Wraps the keys of a timeline under each given KEK, one of which must open it already. " +
      "`keys rewrap` does this for the timeline that a node writes.",
    examples: ["--kek file:/etc/strongroom/kek-2 TIMELINE"],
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
