/**
 * `health` lists the alarms and risks of the database, like the console's overview page.
 * @module
 */
import type { Command } from "commander";
import type { AdminClient } from "../servers/admin/client.ts";
import { print } from "./admin/print.ts";
import { addTarget, clientOf, type Options } from "./admin/target.ts";
import { renderSafety } from "./cluster/status.ts";
import type { CliContext } from "./context.ts";

type Health = Awaited<ReturnType<AdminClient["getHealth"]>>;

/** One line for each node that has answered. */
function renderScrubs(health: Health): string[] {
  const members = health.groups.flatMap((group) => group.members);
  return (members.length === 0 ? [health] : members).flatMap(({ nodeId, scrub }) => {
    if (scrub === undefined) return [];
    const { completedMs, isRunning, share } = scrub;
    const node = members.length === 0 ? "" : ` of node ${nodeId}`;
    const time = completedMs === 0 ? "none yet" : new Date(completedMs).toISOString();
    const running = isRunning ? `; the current one is at ${Math.floor(100 * share)}%` : "";
    return `last complete scrub${node}: ${time}${running}`;
  });
}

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
      lines.push(...renderScrubs(health));
      print(context, options, health, () => [...renderSafety(health.etcds), ...lines]);
      end(!health.alarms.some(({ isCritical }) => isCritical));
    });
}
