/**
 * `strongroom cluster sync-users` gives all groups the ACL users of one group.
 * @module
 */
import type { Command } from "commander";
import { change } from "../admin/call.ts";
import { print } from "../admin/print.ts";
import { addTarget, clientOf, type Options } from "../admin/target.ts";
import type { CliContext } from "../context.ts";
import { renderTable } from "../table.ts";
import { numberOf } from "./slots.ts";

async function sync(context: CliContext, options: Options): Promise<void> {
  const source = numberOf(options, "from");
  const dryRun = options.dryRun === true;
  const client = await clientOf(context, options);
  const done = await change(context, options, (requestId) =>
    client.syncUsers({ requestId, source, dryRun }),
  );
  // A name may contain control characters.
  const rows = done.changes.map((one) => [one.group, JSON.stringify(one.user), one.change]);
  const equal = `all groups have the users of group ${source}`;
  const last = dryRun ? "this was a dry run, so nothing was changed" : equal;
  print(context, options, done, () =>
    rows.length === 0 ? [equal] : [...renderTable([["group", "user", "change"], ...rows]), last],
  );
}

export function addSyncUsers(cluster: Command, context: CliContext): void {
  addTarget(cluster.command("sync-users"))
    .summary("copy the ACL users of one group to all others")
    .description(
      "Gives every group the users, passwords and permissions of one group, and deletes any " +
        "other users. It is safe to repeat.",
    )
    .requiredOption("--from <group>", "the group whose users are correct")
    .option("--dry-run", "only list the users that would change")
    .option("--request-id <id>", "retry a request whose response was lost")
    .addHelpText("after", "\nExample:\n  $ strongroom cluster sync-users --from 0 --data-dir rooms")
    .action((options: Options) => sync(context, options));
}
