/**
 * `strongroom cluster remove-group` removes a group without slots, or one whose data is lost.
 * @module
 */
import type { Command } from "commander";
import { isStrongroomError, StrongroomError } from "../../base/errors.ts";
import { retryOutages } from "../admin/outage.ts";
import { print } from "../admin/print.ts";
import { addTarget, clientOf, type Options } from "../admin/target.ts";
import type { CliContext } from "../context.ts";
import { addHomeFlags, closeNamedHome, type HomeParts, homeAccess } from "./home.ts";
import { numberOf } from "./slots.ts";

async function remove(context: CliContext, parts: HomeParts, group: number, options: Options) {
  const force = options.force === true;
  const to = { "give-slots-to": options.giveSlotsTo };
  const heir = options.giveSlotsTo === undefined ? {} : { heir: numberOf(to, "give-slots-to") };
  if ("heir" in heir && !force)
    throw new StrongroomError("CONFIG_INVALID", "--give-slots-to loses keys, so add --force");
  const access = homeAccess(context, options, options.home);
  const isDestroyed = options.homeDestroyed === true;
  if ((access !== null || isDestroyed) && !force)
    throw new StrongroomError("CONFIG_INVALID", "--home and --home-destroyed need --force");
  const named = options.alsoLost === undefined ? [] : String(options.alsoLost).split(",");
  const alsoLost = named.map((one) => numberOf({ "also-lost": one }, "also-lost"));
  const own = await clientOf(context, options);
  const { members } = await own.getCluster({ runningOnly: true });
  const serving = members.filter(({ state }) => state === "serving").map((one) => one.group);
  const groups = [...serving, ...(await own.getStatus()).groups];
  const connect = () => clientOf(context, { ...options, group: groups.find((n) => n !== group) });
  const send = (homeClosed: boolean): Promise<unknown> => {
    const requestId = context.random.public(16).toString("hex");
    const request = {
      group,
      force,
      ...heir,
      alsoLost,
      homeClosed,
      homeNamed: access !== null,
      requestId,
    };
    const removing = retryOutages(context, async () => (await connect()).removeGroup(request));
    return removing.catch((error) => {
      // The contacted node belongs to the group, and was shut out before it received the reply.
      const isShutOut = isStrongroomError(error, "GROUP_REMOVED");
      if (!isShutOut || error.detail !== `group ${group}`) throw error;
    });
  };
  try {
    await send(isDestroyed);
  } catch (error) {
    // The node asks for the home only after all of its other checks have passed.
    if (access === null || !isStrongroomError(error, "GROUP_HOME_UNKNOWN")) throw error;
    await closeNamedHome(parts, await connect(), access, group);
    context.err(`the log of group ${group} is closed`);
    await send(true);
  }
  print(context, options, { group }, () => [
    `group ${group} has been removed, and its nodes are shut out: delete their data directories`,
    ...(alsoLost.length === 0
      ? []
      : ["its slots have no owner until you remove the last lost group with --give-slots-to"]),
  ]);
}

export function addRemoveGroup(cluster: Command, context: CliContext, parts: HomeParts): void {
  const command = addTarget(cluster.command("remove-group"))
    .summary("remove a group that has no slots")
    .description(
      "Permanently removes a group. Migrate its slots away first. Its number cannot be reused.",
    )
    .argument("<group>", "number of the group")
    .option("--force", "do not wait for the group itself, because its nodes are gone")
    .option("--also-lost <groups>", "with --force: other lost groups that you will remove next")
    .option(
      "--give-slots-to <group>",
      "with --force, if the group's data is permanently lost: the group that takes over its " +
        "slots, empty",
    );
  addHomeFlags(command, "home", "with --force: the group's own etcd, in which its log is closed")
    .addHelpText("after", "\nExample:\n  $ strongroom cluster remove-group 2 --data-dir rooms")
    .action((group: string, options: Options) =>
      remove(context, parts, numberOf({ group }, "group"), options),
    );
}
