/**
 * `strongroom cluster assign-slots` makes slots usable again that no group owns.
 * @module
 */
import type { Command } from "commander";
import { change } from "../admin/call.ts";
import { print } from "../admin/print.ts";
import { addTarget, clientOf, type Options } from "../admin/target.ts";
import type { CliContext } from "../context.ts";

export function addAssignSlots(cluster: Command, context: CliContext): void {
  addTarget(cluster.command("assign-slots"))
    .summary("give an owner to the slots that have none")
    .description(
      "Slots lose their owner if a group is recovered from data that predates their migration. " +
        "This command gives them to the first group, without any keys. All groups must be running.",
    )
    .option("--request-id <id>", "retry a request whose response was lost")
    .addHelpText("after", "\nExample:\n  $ strongroom cluster assign-slots --data-dir rooms")
    .action(async (options: Options) => {
      const client = await clientOf(context, options);
      const done = await change(context, options, (requestId) => client.assignSlots({ requestId }));
      print(context, options, done, () => [
        done.slots === "none"
          ? "every slot already has an owner"
          : `group ${done.group} now owns the slots ${done.slots}, which are empty`,
      ]);
    });
}
