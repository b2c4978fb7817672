/**
 * `keys resync` compares the keyring file (encryption/keys.json) with the store, and repairs it.
 * @module
 */
import type { Command } from "commander";
import { change } from "../admin/call.ts";
import { print } from "../admin/print.ts";
import { addTarget, clientOf, type Options } from "../admin/target.ts";
import type { CliContext } from "../context.ts";

export function addKeysResync(keys: Command, context: CliContext): void {
  addTarget(keys.command("resync"))
    .summary("repair the keyring file from the store")
    .description(
      "Compares encryption/keys.json with the control records of the store, and shows the " +
        "differences. With --apply, repairs the file.",
    )
    .option("--apply", "repair the file")
    .option("--request-id <hex>", "retry a request whose response was lost")
    .addHelpText("after", "\nExample:\n  $ strongroom keys resync --data-dir rooms")
    .action(async (options: Options) => {
      const client = await clientOf(context, options);
      const apply = options.apply === true;
      const answer = await change(context, options, (requestId) =>
        client.resyncSidecar({ apply, requestId }),
      );
      print(context, options, answer, ({ steps, done }) => {
        if (steps.length === 0) return ["the keyring file matches the store: nothing to do"];
        const tail = done ? "done" : "nothing was changed; repeat the command with --apply";
        return [...steps.map((step, at) => `${at + 1}. ${step}`), tail];
      });
    });
}
