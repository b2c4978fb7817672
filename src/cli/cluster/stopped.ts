/**
 * `cluster close`, `cluster attach` and `cluster detach`: the commands that need no running node.
 * They accept all flags of `serve`, so an operator can use the node's own command line.
 * @module
 */
import { type Command, Option } from "commander";
import { StrongroomError } from "../../base/errors.ts";
import type { Position } from "../../control/positions.ts";
import type { Settings } from "../../setup/resolve.ts";
import type { ClosedLog } from "../../storage/log/etcd/close.ts";
import { print } from "../admin/print.ts";
import type { Options } from "../admin/target.ts";
import type { CliContext } from "../context.ts";
import { addSettingFlags } from "../flags.ts";
import { settingsOf } from "../settings/read.ts";
import { keksOf } from "../verify/command.ts";
import type { HomeParts } from "./home.ts";

export interface StoppedParts extends HomeParts {
  /** @returns the position of the data. */
  convertDirectory(
    how: "attach" | "detach",
    settings: Settings,
    acceptsOlder: boolean,
  ): Promise<Position>;
  /** @param group - Null selects all groups. */
  closeLogs(settings: Settings, group: number | null): Promise<readonly ClosedLog[]>;
}

const ofDirectories = ["data-dir", "state-dir", "kek", "encryption", "rebuild-sidecar", "clock"];

function addFlags(command: Command, isShown: (name: string) => boolean): Command {
  command
    .option("--config <path>", "configuration file, as for `serve`")
    .option("--json", "print JSON");
  addSettingFlags(command, isShown);
  return command;
}

async function close(context: CliContext, parts: StoppedParts, options: Options): Promise<void> {
  const settings = settingsOf(context, options);
  if (settings.etcd.length === 0)
    throw new StrongroomError("CONFIG_INVALID", "pass --etcd as for `serve`, or its --config");
  // The group in a node's configuration file does not limit the command.
  const groups = await parts.closeLogs(settings, "group" in options ? settings.group : null);
  const unknown = `; etcd had no data for it under ${settings["etcd-root"]}: check --etcd-root`;
  const describe = ({ group, wasKnown, isElsewhere }: ClosedLog): string =>
    isElsewhere
      ? `group ${group} has no log in this etcd under ${settings["etcd-root"]}, and was not closed`
      : `the log of group ${group} is closed${wasKnown ? "" : unknown}`;
  print(context, options, { groups }, () => [
    ...groups.map(describe),
    "Start all nodes. Then run `strongroom cluster recover --nodes N` on one node in each group.",
    "To replace a group with restored data, start only the restored node, and use --from instead.",
  ]);
}

const advice = {
  attach: (index: number) => [
    `the directory now belongs to a cluster member, with all data up to log entry ${index}`,
    "Start it with --etcd, and with an --etcd-root that is not in use.",
    "Run `strongroom cluster recover --nodes 1`, then start empty nodes.",
  ],
  detach: (index: number) => [
    `the directory now belongs to a single node, with the data up to log index ${index}`,
    "It does not include any later writes to the cluster.",
    "Start it without the settings of an external etcd, or run `strongroom cluster init` on it.",
  ],
};

function addConversion(
  command: Command,
  how: "attach" | "detach",
  { context, parts }: { context: CliContext; parts: StoppedParts },
): void {
  const shown = how === "attach" ? [...ofDirectories, "cluster-enabled"] : ofDirectories;
  const example = `strongroom cluster ${how} --data-dir rooms --kek file:/etc/strongroom/kek`;
  addFlags(command, (name) => shown.includes(name))
    .option("--default-key-file", "without --kek: use ~/.strongroom/kek; this is the default")
    .addHelpText("after", `\nExample:\n  $ ${example}`)
    .action(async (options: Options) => {
      const settings = settingsOf(context, options);
      const kek = [...keksOf(context, settings)];
      context.err(`opening ${settings["data-dir"]}; this takes as long as starting a node`);
      const acceptsOlder = options.accept !== undefined;
      const { index, session } = await parts.convertDirectory(
        how,
        { ...settings, kek },
        acceptsOlder,
      );
      print(context, options, { index, session }, () => advice[how](index));
    });
}

export function addStoppedCommands(cluster: Command, context: CliContext, parts: StoppedParts) {
  addFlags(cluster.command("close"), (name) => name.startsWith("etcd") || name === "group")
    .summary("prevent all nodes from using a restored etcd")
    .description(
      "Closes the log of every group in this etcd, or only that of --group. No node can become " +
        "leader until `cluster recover` has found the newest data. Run it after restoring etcd, " +
        "before any node connects. It deletes no entries, and needs neither a node nor a KEK.",
    )
    .addHelpText("after", "\nExample:\n  $ strongroom cluster close --config strongroom.conf")
    .action((options: Options) => close(context, parts, options));
  const attach = cluster
    .command("attach")
    .summary("turn a stopped single node into the first node of a cluster")
    .description(
      "Writes the node's own log to its store, and then deletes the log. Start the node with " +
        "--etcd afterwards, and run `cluster recover --nodes 1`.",
    );
  addConversion(attach, "attach", { context, parts });
  const detach = cluster
    .command("detach")
    .summary("turn a stopped cluster member, or a copy of one, into a single node")
    .description(
      "Gives the directory a log of its own, and prints the log index that its data has " +
        "reached. The node's group must own all hash slots. etcd is neither needed nor changed. " +
        "To keep every write, stop the followers and then the leader, and detach the leader.",
    )
    .addOption(
      new Option("--accept <what>", "discard the last writes of a node that was killed").choices([
        "older-state",
      ]),
    );
  addConversion(detach, "detach", { context, parts });
}
