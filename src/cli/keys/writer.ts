/**
 * `keys register` re-registers the node as a writer. `keys skip` lets a halted node skip a log
 * entry.
 * @module
 */
import type { Command } from "commander";
import { StrongroomError } from "../../base/errors.ts";
import { indexOf } from "../admin/arguments.ts";
import { change, confirmed, longChange } from "../admin/call.ts";
import { print, since } from "../admin/print.ts";
import { addTarget, clientOf, type Options } from "../admin/target.ts";
import type { CliContext } from "../context.ts";

export function addKeysRegister(keys: Command, context: CliContext): void {
  addTarget(keys.command("register"))
    .summary("re-register this node as a writer")
    .description(
      "Registers the node under the active keys with new epochs, salts and a new session.",
    )
    .option("--request-id <hex>", "retry a request whose response was lost")
    .addHelpText("after", "\nExample:\n  $ strongroom keys register --data-dir rooms")
    .action(async (options: Options) => {
      const client = await clientOf(context, options);
      const answer = await change(context, options, (requestId) =>
        client.registerWriter({ requestId }),
      );
      print(context, options, answer, (view) => [`the node has registered again, ${since(view)}`]);
    });
}

export function addKeysSkip(keys: Command, context: CliContext): void {
  addTarget(keys.command("skip"))
    .summary("let a halted node skip a log entry")
    .description(
      "Lets a node skip the log entry at which it halted. The writes in this entry are lost; the " +
        "reason is kept in the history. First find out why the entry cannot be applied.",
    )
    .argument("<index>", "index of the entry, as in the node's error message")
    .requiredOption("--reason <text>", "why the entry can be skipped")
    .option("--yes", "confirm: the writes in the entry are lost")
    .option("--request-id <hex>", "retry a request whose response was lost")
    .addHelpText(
      "after",
      '\nExample:\n  $ strongroom keys skip 812 --reason "corrupted, see INC-7" --yes',
    )
    .action(async (given: string, options: Options) => {
      const index = indexOf(given);
      const reason = String(options.reason).trim();
      if (reason === "") throw new StrongroomError("CONFIG_INVALID", "--reason: must not be empty");
      confirmed(options, `the writes in entry ${index} will be lost`);
      const client = await clientOf(context, options);
      const answer = await longChange(context, options, (requestId) =>
        client.skipEntry({ index, reason, requestId }),
      );
      // The entry can be skipped even if the node no longer responds.
      const status = await client.status().catch(() => null);
      const after: Record<string, string> = {
        halted: "the node is still halted: restart it to skip the entry",
        serving: "the node is serving again",
      };
      print(context, options, answer, (view) => {
        const state = after[status?.keyring.state ?? ""];
        const passed = `entry ${index} will be skipped, ${since(view)}`;
        return state === undefined ? [passed] : [passed, state];
      });
    });
}
