/**
 * `keys rotate` creates a new data key and makes it the active one. Existing data stays readable.
 * `keys rewrite` re-encrypts it, and `keys retire` then destroys the old key.
 * @module
 */
import type { Command } from "commander";
import { keyIdOf, purposeOf } from "../admin/arguments.ts";
import { change } from "../admin/call.ts";
import { addGroupTarget, inGroups, inNamedGroups } from "../admin/groups.ts";
import { print, since } from "../admin/print.ts";
import { clientOf, type Options } from "../admin/target.ts";
import type { CliContext } from "../context.ts";

export function addKeysRotate(keys: Command, context: CliContext): void {
  addGroupTarget(keys.command("rotate"))
    .summary("create a new data key and make it the active one")
    .description(
      "Creates a new data key and makes it the active one: new writes use it immediately, " +
        "without interruption. Existing data stays readable. Every KEK that wraps the old key " +
        "must also wrap the new one; --without excludes a KEK, which then cannot open new data.",
    )
    .argument(
      "<purpose>",
      "storage, log or peer (the key shared between nodes, which also signs erasure certificates)",
    )
    .option("--if-active <id>", "only rotate if this key is the active one")
    .option("--without <id...>", "KEK that will not wrap the new key, by its id in `keys status`")
    .option("--request-id <hex>", "retry a request whose response was lost")
    .addHelpText("after", "\nExample:\n  $ strongroom keys rotate storage --data-dir rooms")
    .action(async (given: string, options: Options) => {
      const purpose = purposeOf(given);
      const { ifActive: named } = options;
      const ifActive = typeof named === "string" ? keyIdOf(named) : 0;
      const without = (options.without as string[] | undefined) ?? [];
      const runIn = ifActive === 0 ? inGroups : inNamedGroups;
      await runIn(context, options, async (context, options) => {
        const client = await clientOf(context, options);
        const answer = await change(context, options, (requestId) =>
          client.rotateKey({ purpose, ifActive, requestId, withoutKekIds: without }),
        );
        print(context, options, answer, (view) => [
          `the active ${purpose} key is ${view.keyId}, ${since(view)}`,
        ]);
      });
    });
}
