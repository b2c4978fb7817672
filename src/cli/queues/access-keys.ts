/**
 * `strongroom access-keys …` manages the keys with which SQS clients sign their requests.
 * @module
 */
import type { Command } from "commander";
import { change } from "../admin/call.ts";
import { print, renderTime } from "../admin/print.ts";
import { addTarget, clientOf, type Options } from "../admin/target.ts";
import type { CliContext } from "../context.ts";
import { renderTable } from "../table.ts";

export function addAccessKeys(program: Command, context: CliContext): void {
  const keys = program.command("access-keys").summary("manage the access keys of SQS clients");
  keys.description("An access key belongs to an ACL user, whose rules determine what it can do.");
  addTarget(keys.command("create"))
    .summary("create an access key for an ACL user")
    .description("Prints the id and the secret of a new key. The secret is shown only once.")
    .argument("<user>", "name of the ACL user")
    .option("--request-id <hex>", "retry a request whose response was lost")
    .addHelpText("after", "\nExample:\n  $ strongroom access-keys create shop --data-dir rooms")
    .action(async (user: string, options: Options) => {
      const client = await clientOf(context, options);
      const { key, secret } = await change(context, options, (requestId) =>
        client.createAccessKey({ user, requestId }),
      );
      print(context, options, { ...key, secret }, ({ id }) => [
        `AWS_ACCESS_KEY_ID=${id}`,
        `AWS_SECRET_ACCESS_KEY=${secret}`,
      ]);
      if (options.json !== true) context.err("Save the secret now: it will not be shown again.");
    });
  addTarget(keys.command("list"))
    .summary("list the access keys")
    .description("Shows each key's id, user and age, but not its secret.")
    .addHelpText("after", "\nExample:\n  $ strongroom access-keys list --data-dir rooms")
    .action(async (options: Options) => {
      const client = await clientOf(context, options);
      print(context, options, await client.listAccessKeys(), ({ keys }) => {
        const rows = keys.map(({ id, user, createdMs }) => [id, user, renderTime(createdMs)]);
        return rows.length === 0
          ? ["there are no access keys"]
          : renderTable([["key", "user", "created"], ...rows]);
      });
    });
  addTarget(keys.command("delete"))
    .summary("delete an access key")
    .description("All nodes reject the key immediately.")
    .argument("<id>", "id of the key")
    .option("--request-id <hex>", "retry a request whose response was lost")
    .addHelpText("after", "\nExample:\n  $ strongroom access-keys delete SRAK5T2M7QX3B6ZJ4WHN")
    .action(async (id: string, options: Options) => {
      const client = await clientOf(context, options);
      const answer = await change(context, options, (requestId) =>
        client.deleteAccessKey({ id, requestId }),
      );
      print(context, options, answer, () => [`deleted the access key ${id}`]);
    });
}
