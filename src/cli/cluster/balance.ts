/**
 * `strongroom cluster balance`: plans slot migrations, shows the plan, and carries it out. It keeps
 * no state of its own. After an interruption, it finishes the migration that is still running, and
 * then plans again from the current owners.
 * @module
 */
import { type Command, Option } from "commander";
import { StrongroomError } from "../../base/errors.ts";
import { formatSlots, parseSlots, slotCount, union } from "../../base/slots.ts";
import type { AdminClient, SlotGroup } from "../../servers/admin/client.ts";
import { retryOutages } from "../admin/outage.ts";
import { print } from "../admin/print.ts";
import { Progress } from "../admin/progress.ts";
import { addTarget, clientOf, type Options } from "../admin/target.ts";
import type { CliContext } from "../context.ts";
import { renderBytes, renderTable } from "../table.ts";
import { forceHelp, migrate } from "./migration.ts";
import { type PlannedMove, planBySlots, sizeOf } from "./plan.ts";
import { planByBytes } from "./plan-bytes.ts";

const defaultThresholdPercent = 2;
/** Longer lists of slots are abbreviated in the plan. */
const rangesCharsMax = 40;

type Calls = Pick<AdminClient, "getSlots" | "moveSlots" | "measureSlots">;
/** Connects to the leader of a group, or by default to the node that the operator has named. */
type Connect = (group?: number) => Promise<Calls>;

/** `bytes` is absent if the slots were not measured. */
interface Amount {
  readonly count: number;
  readonly bytes?: number;
}

interface Plan {
  readonly groups: readonly { group: number; before: Amount; after: Amount }[];
  readonly moves: readonly (PlannedMove & Amount)[];
  /** Slots that hold more than a group's fair share, and that no plan can divide. */
  readonly oversized: readonly { slot: number; bytes: number }[];
}

/** @returns a fraction. @throws CONFIG_INVALID. */
function thresholdOf({ by, threshold }: Options): number {
  if (threshold === undefined) return defaultThresholdPercent / 100;
  if (by !== "bytes") throw new StrongroomError("CONFIG_INVALID", "--threshold needs --by bytes");
  const percent = Number(String(threshold).replace(/%$/, ""));
  if (percent >= 0.1 && percent <= 100) return percent / 100;
  throw new StrongroomError("CONFIG_INVALID", "--threshold: use a percentage from 0.1 to 100");
}

/** A plan that overlooked a group or its slots would move the wrong amounts. */
function requireComplete(groups: readonly SlotGroup[]): void {
  const leaderless = groups.find(({ leader }) => leader === "");
  if (leaderless !== undefined)
    throw new StrongroomError("CLUSTER_NO_LEADER", `group ${leaderless.group}`);
  const none = new Uint8Array(slotCount);
  const owned = groups.map(({ slots }) => parseSlots(slots)).reduce(union, none);
  const missing = formatSlots(owned.map((flag) => 1 - flag));
  if (missing !== "none")
    throw new StrongroomError("CLUSTER_NO_LEADER", `no known group owns the slots ${missing}`);
}

/** The groups, once the migrations that were already running have ended. */
async function settledGroups(context: CliContext, options: Options, connect: Connect) {
  const force = options.force === true;
  for (const { group: source, move } of (await (await connect()).getSlots()).groups) {
    if (move === undefined || move.state === "ended" || move.problem !== "") continue;
    const { target, slots } = move;
    const way = `from group ${source} to group ${target}`;
    if (options.dryRun === true) throw new StrongroomError("SLOTS_MOVE_RUNNING", way);
    context.err(`waiting for the running migration ${way}`);
    await migrate(context, connect, { source, target, slots, force, isResumed: true });
  }
  return retryOutages(context, async () => {
    const { groups } = await (await connect()).getSlots();
    requireComplete(groups);
    return groups;
  });
}

/** The bytes by slot. A group may still have keys of slots that it has given away. */
async function measure(context: CliContext, connect: Connect, groups: readonly SlotGroup[]) {
  const bytes = new Float64Array(slotCount);
  const progress = new Progress(context);
  try {
    for (const [n, { group, slots }] of groups.entries()) {
      const owned = parseSlots(slots);
      let cursor = 0;
      do {
        const next = async () => (await connect(group)).measureSlots({ cursor });
        const part = await retryOutages(context, next);
        for (const [slot, size] of part.bytes.entries()) bytes[slot] += owned[slot] * size;
        cursor = part.cursor;
        progress.show((n + part.share) / groups.length, "measuring the slots");
      } while (cursor !== 0);
    }
  } finally {
    progress.end();
  }
  return bytes;
}

function planOf(groups: readonly SlotGroup[], bytes: Float64Array | null, threshold: number): Plan {
  const amountOf = (slots: string): Amount => {
    const count = sizeOf(slots);
    if (bytes === null) return { count };
    return { count, bytes: parseSlots(slots).reduce((sum, is, slot) => sum + is * bytes[slot], 0) };
  };
  const planned = bytes === null ? planBySlots(groups) : planByBytes(groups, bytes, threshold);
  const moves = planned.map((move) => ({ ...move, ...amountOf(move.slots) }));
  const described = groups.map(({ group, slots }) => {
    const before = amountOf(slots);
    const after = { ...before };
    for (const move of moves) {
      const sign = Number(move.target === group) - Number(move.source === group);
      after.count += sign * move.count;
      if (after.bytes !== undefined) after.bytes += sign * (move.bytes ?? 0);
    }
    return { group, before, after };
  });
  const sizes = [...(bytes ?? [])];
  const bytesMax = ((1 + threshold) * sizes.reduce((sum, size) => sum + size, 0)) / groups.length;
  const oversized = sizes.flatMap((size, slot) => (size > bytesMax ? { slot, bytes: size } : []));
  return { groups: described, moves, oversized };
}

function renderPlan({ groups, moves, oversized }: Plan): string[] {
  const isMeasured = groups[0].before.bytes !== undefined;
  const cells = ({ count, bytes = 0 }: Amount) =>
    isMeasured ? [count, renderBytes(bytes)] : [count];
  const titles = (when: string) =>
    (isMeasured ? ["slots", "bytes"] : ["slots"]).map((one) => one + when);
  const brief = (slots: string): string =>
    slots.length <= rangesCharsMax ? slots : slots.slice(0, rangesCharsMax).replace(/[^,]*$/, "…");
  const groupRows = groups.map(({ group, before, after }) => [
    group,
    ...cells(before),
    ...cells(after),
  ]);
  const moveRows = moves.map((one) => [one.source, one.target, ...cells(one), brief(one.slots)]);
  return [
    ...renderTable([["group", ...titles(" now"), ...titles(" after")], ...groupRows]),
    ...(moves.length === 0
      ? []
      : ["", ...renderTable([["from", "to", ...titles(""), "ranges"], ...moveRows])]),
    ...oversized.map(
      ({ slot, bytes }) =>
        `slot ${slot} alone holds ${renderBytes(bytes)}, which is more than a group's share. ` +
        "A slot cannot be divided, so split its largest keys or give them different hash tags",
    ),
  ];
}

async function carryOut(context: CliContext, options: Options, connect: Connect, { moves }: Plan) {
  const weightOf = ({ count, bytes = 0 }: Amount): number => count + bytes;
  const total = moves.reduce((sum, move) => sum + weightOf(move), 0);
  const progress = new Progress(context);
  let done = 0;
  try {
    for (const [n, move] of moves.entries()) {
      const { source, target, slots } = move;
      const note = `migration ${n + 1} of ${moves.length}, from group ${source} to group ${target}`;
      const show = (share: number) => progress.show((done + share * weightOf(move)) / total, note);
      show(0);
      await migrate(
        context,
        connect,
        { source, target, slots, force: options.force === true },
        show,
      );
      show(1);
      done += weightOf(move);
    }
  } finally {
    progress.end();
  }
}

function outcomeOf({ moves }: Plan, { by, dryRun }: Options): string {
  if (moves.length === 0) return "nothing to do: no migration would improve the balance";
  if (dryRun === true) return "this was a dry run, so nothing was moved";
  return by === "bytes" ? "the plan has been carried out" : "the slots are evenly divided";
}

export async function balance(context: CliContext, options: Options, connect: Connect) {
  const threshold = thresholdOf(options);
  const groups = await settledGroups(context, options, connect);
  const bytes = options.by === "bytes" ? await measure(context, connect, groups) : null;
  const plan = planOf(groups, bytes, threshold);
  // With --json, standard output has only the result.
  for (const line of renderPlan(plan)) context[options.json === true ? "err" : "out"](line);
  if (options.dryRun !== true) await carryOut(context, options, connect, plan);
  const result = { ...plan, dryRun: options.dryRun === true };
  print(context, options, result, () => [outcomeOf(plan, options)]);
}

export function addBalance(cluster: Command, context: CliContext): void {
  addTarget(cluster.command("balance"))
    .summary("divide the slots or the data evenly among the groups")
    .description(
      "Shows a plan, and then migrates slots until every group has the same share. The slots " +
        "stay available to clients. If the command is interrupted, run it again.",
    )
    .addOption(
      new Option("--by <unit>", "what to even out; bytes reads every key once")
        .choices(["slots", "bytes"])
        .default("slots"),
    )
    .option(
      "--threshold <percent>",
      `with --by bytes: accepted difference from the average (default ${defaultThresholdPercent})`,
    )
    .option("--dry-run", "only show the plan")
    .option("--force", forceHelp)
    .addHelpText(
      "after",
      "\nExample:\n  $ strongroom cluster balance --by bytes --dry-run --data-dir rooms",
    )
    .action((options: Options) =>
      balance(context, options, (group) => clientOf(context, { ...options, group })),
    );
}
