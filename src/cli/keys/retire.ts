/**
 * `keys fence` stops all writes under a key. `keys retire` then destroys every wrapped copy of the
 * key; after that, data that was encrypted under it can no longer be decrypted.
 * @module
 */
import type { Command } from "commander";
import { keyIdOf } from "../admin/arguments.ts";
import { change, confirmed, longChange } from "../admin/call.ts";
import { addGroupTarget, inNamedGroups } from "../admin/groups.ts";
import { print, since } from "../admin/print.ts";
import { clientOf, type Options } from "../admin/target.ts";
import type { CliContext } from "../context.ts";

export function addKeysFence(keys: Command, context: CliContext): void {
  addGroupTarget(keys.command("fence"))
    .summary("stop all writes under an old key")
    .description("No node will write under the key again. Existing data under it stays readable.")
    .argument("<id>", "id of the key")
    .option("--yes", "confirm: this cannot be undone")
    .option("--request-id <hex>", "retry a request whose response was lost")
    .addHelpText("after", "\nExample:\n  $ strongroom keys fence 1 --yes --data-dir rooms")
    .action(async (given: string, options: Options) => {
      const keyId = keyIdOf(given);
      confirmed(options, `key ${keyId} will be fenced permanently`);
      await inNamedGroups(context, options, async (context, options) => {
        const client = await clientOf(context, options);
        const answer = await change(context, options, (requestId) =>
          client.fenceKey({ keyId, requestId }),
        );
        print(context, options, answer, (view) => [`key ${keyId} is fenced, ${since(view)}`]);
      });
    });
}

export function addKeysRetire(keys: Command, context: CliContext): void {
  addGroupTarget(keys.command("retire"))
    .summary("destroy a key that is no longer used")
    .description(
      "Destroys every wrapped copy of a key. Refused while any data is encrypted under it: run " +
        "`keys rewrite ID --wait` first. This cannot be undone.",
    )
    .argument("<id>", "id of the key")
    .option("--yes", "confirm: this cannot be undone")
    .option("--request-id <hex>", "retry a request whose response was lost")
    .addHelpText("after", "\nExample:\n  $ strongroom keys retire 1 --yes --data-dir rooms")
    .action(async (given: string, options: Options) => {
      const keyId = keyIdOf(given);
      confirmed(options, `every wrapped copy of key ${keyId} will be destroyed`);
      await inNamedGroups(context, options, async (context, options) => {
        const client = await clientOf(context, options);
        const answer = await longChange(context, options, (requestId) =>
          client.retireKey({ keyId, requestId }),
        );
        print(context, options, answer, (view) => [`key ${keyId} is retired, ${since(view)}`]);
      });
    });
}
