/**
 * `keys history` lists all key events with their time and the node that proposed them.
 * @module
 */

import type { Command } from "commander";
import { sidesOfRewrap } from "../../control/events.ts";
import { addGroupTarget, inGroups } from "../admin/groups.ts";
import { print, renderTime } from "../admin/print.ts";
import { clientOf, type Options } from "../admin/target.ts";
import type { CliContext } from "../context.ts";
import { renderTable } from "../table.ts";

/** Shows which KEKs were added and removed, if the event lists the KEKs before and after. */
function rewrapText(detail: string): string {
  const sides = sidesOfRewrap(detail);
  if (sides === null) return detail;
  const { now, before } = sides;
  const came = now.filter((id) => !before.includes(id)).map((id) => `added ${id}`);
  const went = before.filter((id) => !now.includes(id)).map((id) => `removed ${id}`);
  const changes = [...came, ...went].join(", ");
  return changes === "" ? `wrapped again by ${now.at(-1)}` : changes;
}

export function addKeysHistory(keys: Command, context: CliContext): void {
  addGroupTarget(keys.command("history"))
    .summary("list all key events")
    .description("Lists all changes of keys with their log entry, time and proposer. Newest last.")
    .addHelpText("after", "\nExample:\n  $ strongroom keys history --data-dir rooms --json")
    .action(async (options: Options) => {
      await inGroups(context, options, async (context, options) => {
        const { events } = await (await clientOf(context, options)).getKeyHistory();
        print(context, options, { events }, () => {
          const head = ["entry", "time", "proposer", "event", "key", "purpose", "detail"];
          const rows = events.map((one) => [
            one.index,
            renderTime(one.timeMs),
            one.proposer,
            one.kind,
            one.keyId === 0 ? "" : one.keyId,
            one.purpose,
            one.kind === "rewrap" ? rewrapText(one.detail) : one.detail,
          ]);
          return rows.length === 0 ? ["no events yet"] : renderTable([head, ...rows]);
        });
      });
    });
}
