/**
 * `forget` accepts a data directory that was replaced, rolled back or emptied on purpose, which the
 * node would otherwise refuse to start with. It changes only the state directory.
 * @module
 */
import type { Command } from "commander";
import { KnownData } from "../node/known-database.ts";
import { whereUsable } from "../platform/disk/path-errors.ts";
import { addPlaces } from "./admin/target.ts";
import type { CliContext } from "./context.ts";
import { settingsOf } from "./settings/read.ts";

export function addForget(program: Command, context: CliContext): void {
  addPlaces(program.command("forget"))
    .summary("accept a different database, or an older copy, in a data directory")
    .description(
      "Forgets which database the data directory contained. The next start accepts any " +
        "database there and remembers it. Use it after you restored or moved data on purpose. " +
        "It does not change the data.",
    )
    .addHelpText("after", "\nExample:\n  $ strongroom forget --data-dir rooms")
    .action((options: Record<string, unknown>) => {
      const settings = settingsOf(context, options);
      const dataDir = settings["data-dir"];
      const known = whereUsable(dataDir, () =>
        KnownData.claim(context.disk, settings["state-dir"], dataDir, true),
      );
      try {
        const cluster = known.forget();
        context.out(
          cluster === null
            ? `no database is remembered for ${dataDir}; the next start accepts any database there`
            : `forgot cluster ${cluster} in ${dataDir}; the next start accepts any database there`,
        );
      } finally {
        known.release();
      }
    });
}
