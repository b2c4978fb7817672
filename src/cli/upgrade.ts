/**
 * `upgrade` raises the feature level of a node or of all groups of a cluster, once all nodes are
 * running a build that supports it. See docs/operations/upgrade.md.
 * @module
 */

import type { Command } from "commander";
import { StrongroomError } from "../base/errors.ts";
import { hasFeature } from "../base/feature-level.ts";
import { change } from "./admin/call.ts";
import { print } from "./admin/print.ts";
import { addTarget, clientOf, type Options } from "./admin/target.ts";
import { allMembers } from "./cluster/members.ts";
import type { CliContext } from "./context.ts";
import { renderTable } from "./table.ts";

/** Both levels are 0 for a node that did not respond. */
interface NodeLevels {
  readonly nodeId: string;
  readonly group: number;
  readonly level: number;
  readonly levelMax: number;
}

interface Outcome {
  readonly nodes: readonly NodeLevels[];
  /** The level that all nodes support, or 0 if a node did not respond. */
  readonly level: number;
  readonly changed: boolean;
}

async function askNodes(context: CliContext, options: Options) {
  const client = await clientOf(context, options);
  const { groups } = await client.getStatus();
  const inCluster = groups.length > 0;
  const { node } = await client.status();
  const found = inCluster ? await allMembers(context, options) : [{ ...node, group: 0 }];
  const all = found.map(({ nodeId, group, featureLevel, featureLevelMax }): NodeLevels => {
    return { nodeId, group, level: featureLevel, levelMax: featureLevelMax };
  });
  // The list may still include the previous process of a node that has just restarted.
  const isOld = (one: NodeLevels): boolean =>
    one.level === 0 && all.some((other) => other.nodeId === one.nodeId && other.level > 0);
  const hidden = groups.find((group) => !all.some((one) => one.group === group));
  return { nodes: all.filter((one) => !isOld(one)), inCluster, hidden };
}

function render({ nodes, level, changed }: Outcome, rewrites = false): string[] {
  const rows = nodes.map((one) =>
    one.level === 0
      ? [one.nodeId, one.group, "no answer"]
      : [one.nodeId, one.group, one.level, one.levelMax],
  );
  const table = renderTable([["node", "group", "level", "supports up to"], ...rows]);
  const older = nodes.filter((one) => one.levelMax < Math.max(...nodes.map((n) => n.levelMax)));
  const shrinks = (at: number): boolean => hasFeature(at, "small-requests");
  const lines = [
    changed && `the feature level is now ${level}; older builds can no longer start`,
    rewrites &&
      "the nodes rewrite files of an older format in the background; see `strongroom health`",
    !changed && nodes.some((one) => one.level < level) && `\`upgrade\` would raise it to ${level}`,
    shrinks(level) &&
      !nodes.every((one) => shrinks(one.level)) &&
      "on a node with less than 512 MiB, that lowers the limits of a request " +
        "(docs/operations/sizing.md#memory)",
    older.length > 0 && `a higher level needs a newer build on: ${older.map((n) => n.nodeId)}`,
  ].filter((line) => line !== false);
  return [...table, "", ...(lines.length > 0 ? lines : [`level ${level} is the newest one`])];
}

async function upgrade(context: CliContext, options: Options): Promise<void> {
  const { nodes, inCluster, hidden } = await askNodes(context, options);
  const level = Math.min(...nodes.map(({ levelMax }) => levelMax));
  if (options.check === true)
    return print(context, options, { nodes, level, changed: false }, render);
  if (hidden !== undefined)
    throw new StrongroomError(
      "UPGRADE_REFUSED",
      `no node of group ${hidden} is known to be running`,
    );
  const best = Math.max(...nodes.map(({ levelMax }) => levelMax));
  const late = nodes.find(({ levelMax }) => levelMax < best);
  if (late !== undefined) {
    const why = late.level === 0 ? "does not answer" : `supports only level ${late.levelMax}`;
    throw new StrongroomError("UPGRADE_REFUSED", `node ${late.nodeId} ${why}`);
  }
  const groups = new Set(nodes.filter((one) => one.level < level).map(({ group }) => group));
  for (const group of groups) {
    const client = await clientOf(context, inCluster ? { ...options, group } : options);
    await change(context, options, (requestId) => client.raiseFeatureLevel({ level, requestId }));
  }
  const raised = nodes.map((one) => ({ ...one, level }));
  const isOpaque = (one: NodeLevels): boolean => hasFeature(one.level, "opaque-store");
  const rewrites = raised.every(isOpaque) && !nodes.every(isOpaque);
  const outcome = { nodes: raised, level, changed: groups.size > 0 };
  print(context, options, outcome, () => render(outcome, rewrites));
}

export function addUpgrade(program: Command, context: CliContext): void {
  addTarget(program.command("upgrade"))
    .summary("enable a new version's features once all nodes are running it")
    .description(
      "Asks every node which feature levels its build supports, and raises the level of all " +
        "groups to the newest one. Until then you can return to the old build; afterwards you " +
        "cannot. Refused while a node has an older build or does not answer. It is safe to " +
        "repeat.",
    )
    .option("--check", "only show the levels")
    .addHelpText("after", "\nExample:\n  $ strongroom upgrade --check --data-dir rooms")
    .action((options: Options) => upgrade(context, options));
}
