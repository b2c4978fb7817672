/**
 * `health` lists the alarms and risks of the database, like the console's overview page.
 * @module
 */
import type { Command } from "commander";
import { print } from "./admin/print.ts";
import { addTarget, clientOf, type Options } from "./admin/target.ts";
import { renderSafety } from "./cluster/status.ts";
import type { CliContext } from "./context.ts";

/** @param end - Called with false if an alarm is critical. */
export function addHealth(program: Command, context: CliContext, end: (well: boolean) => void) {
  addTarget(program.command("health"))
    .summary("list the alarms and risks of the database, with their remedies")
    .description(
      "Checks the service, encryption, access control and backup of the node, or of all groups " +
        "in its cluster. An unsafe setup is reported as a risk, with its name in brackets; " +
        "`serve --accept-risk NAME` hides it. Exits with status 3 if an alarm is critical.",
    )
    .addHelpText("after", "\nExample:\n  $ strongroom health --data-dir rooms")
    .action(async (options: Options) => {
      const health = await (await clientOf(context, options)).getHealth();
      const lines = health.alarms.map(({ isCritical, what, todo, risk }) => {
        const name = risk === "" ? "" : ` [${risk}]`;
        return `${isCritical ? "CRITICAL" : "warning "}  ${what}: ${todo}${name}`;
      });
      if (lines.length === 0) lines.push("no alarm");
      print(context, options, health, () => [...renderSafety(health.etcds), ...lines]);
      end(!health.alarms.some(({ isCritical }) => isCritical));
    });
}
