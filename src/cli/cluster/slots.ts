/**
 * `strongroom cluster slots`, `move` and `remove-group`: a cluster's groups and their hash slots.
 * @module
 */
import type { Command } from "commander";
import { StrongroomError } from "../../base/errors.ts";
import { formatSlots, parseSlots, slotCount } from "../../base/slots.ts";
import type { SlotGroup, SlotMove } from "../../servers/admin/client.ts";
import { print } from "../admin/print.ts";
import { Progress } from "../admin/progress.ts";
import { addTarget, clientOf, type Options } from "../admin/target.ts";
import type { CliContext } from "../context.ts";
import { renderTable } from "../table.ts";
import { addBalance } from "./balance.ts";
import { forceHelp, migrate } from "./migration.ts";
import { lastSlots, type PlannedMove, sizeOf } from "./plan.ts";

export function renderGroups(groups: readonly SlotGroup[]): string[] {
  const rows = groups.map(({ group, slots, leader, move }) => [
    group,
    leader === "" ? "none" : leader,
    sizeOf(slots),
    slots,
    describe(move),
  ]);
  return renderTable([["group", "leader", "count", "slots", "last move"], ...rows]);
}

function describe(move: SlotMove | undefined): string {
  if (move === undefined) return "-";
  const { state, target, slots, problem, copiedShare } = move;
  if (problem !== "") return `failed: ${problem}`;
  const percent = copiedShare === undefined ? "" : `, ${Math.floor(100 * copiedShare)} %`;
  return `${slots} to group ${target}${state === "ended" ? "" : `: ${state}${percent}`}`;
}

async function carryOut(context: CliContext, options: Options, move: PlannedMove): Promise<void> {
  const wanted = { ...move, force: options.force === true };
  const progress = new Progress(context);
  const show = (share: number) => progress.show(share, "copying the keys");
  try {
    await migrate(context, () => clientOf(context, options), wanted, show);
  } finally {
    progress.end();
  }
}

export function numberOf(options: Options, name: string): number {
  const text = String(options[name]);
  if (/^\d{1,5}$/.test(text)) return Number(text);
  throw new StrongroomError("CONFIG_INVALID", `--${name}: must be a whole number`);
}

/** The slots that the options select. @throws CONFIG_INVALID, SLOTS_NOT_OWNED. */
function slotsOf(options: Options, groups: readonly SlotGroup[], source: number): string {
  if ((options.slots === undefined) === (options.count === undefined))
    throw new StrongroomError("CONFIG_INVALID", "use either --slots or --count");
  if (options.slots === undefined) {
    const owned = groups.find(({ group }) => group === source)?.slots ?? "none";
    if (owned === "none")
      throw new StrongroomError("SLOTS_NOT_OWNED", `group ${source} has no known slots`);
    return lastSlots(owned, numberOf(options, "count"));
  }
  try {
    return formatSlots(parseSlots(String(options.slots)));
  } catch (cause) {
    throw new StrongroomError("CONFIG_INVALID", "--slots: use a list such as 0-99,200", { cause });
  }
}

async function showSlots(context: CliContext, options: Options): Promise<void> {
  const { groups } = await (await clientOf(context, options)).getSlots();
  if (options.keys !== true) return print(context, options, { groups }, () => renderGroups(groups));
  const ranges: { group: number; slots: string; keys: number }[] = [];
  for (const { group } of groups) {
    const { keys: counts } = await (await clientOf(context, { ...options, group })).sampleSlots();
    const size = slotCount / counts.length;
    for (const [n, keys] of counts.entries())
      if (keys > 0) ranges.push({ group, slots: `${n * size}-${(n + 1) * size - 1}`, keys });
  }
  const rows = ranges.map(({ group, slots, keys }) => [group, slots, keys]);
  print(context, options, { ranges }, () => renderTable([["group", "slots", "keys"], ...rows]));
}

export function addSlots(cluster: Command, context: CliContext): void {
  addTarget(cluster.command("slots"))
    .summary("show which group owns which slots")
    .description("Shows the groups of the cluster, their hash slots and their latest migrations.")
    .option("--keys", "estimate the number of keys in each range of 64 slots instead")
    .addHelpText("after", "\nExample:\n  $ strongroom cluster slots --data-dir rooms")
    .action((options: Options) => showSlots(context, options));
  addTarget(cluster.command("move"))
    .summary("migrate slots to another group")
    .description(
      "Migrates hash slots and their keys to another group while they stay available to " +
        "clients, and waits for completion. The slot migration continues if this command is " +
        "interrupted.",
    )
    .requiredOption("--from <group>", "number of the source group")
    .requiredOption("--to <group>", "number of the target group")
    .option("--slots <list>", "slots such as 0-99,200")
    .option("--count <number>", "number of slots to move, instead of --slots")
    .option("--force", forceHelp)
    .addHelpText(
      "after",
      "\nExample:\n  $ strongroom cluster move --from 0 --to 1 --slots 100-200 --data-dir rooms",
    )
    .action(async (options: Options) => {
      const source = numberOf(options, "from");
      const target = numberOf(options, "to");
      const { groups } = await (await clientOf(context, options)).getSlots();
      const move = { source, target, slots: slotsOf(options, groups, source) };
      await carryOut(context, options, move);
      print(context, options, move, () => [`group ${target} now owns the slots ${move.slots}`]);
    });
  addBalance(cluster, context);
}
