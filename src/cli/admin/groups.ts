/**
 * Runs a command in the groups of a cluster, one after the other. Each group has its own data keys.
 * Hazards: a KEK that is removed from one group still opens the others, so commands apply to all
 * groups by default. The same id refers to a different key in each group, so an id requires
 * `--group`.
 * @module
 */
import type { Command } from "commander";
import { StrongroomError } from "../../base/errors.ts";
import type { CliContext } from "../context.ts";
import { addTarget, clientOf, type Options } from "./target.ts";

/** Runs the command in one group. `clientOf` connects to that group with these options. */
type Run = (context: CliContext, options: Options) => Promise<void>;

/** Like `addTarget`, but adds `--group`. */
export function addGroupTarget(command: Command): Command {
  return addTarget(command).option("--group <number>", "in a cluster: a group number, or `all`");
}

/**
 * Runs the command in the group given by `--group`, or else in all groups. @throws
 * CLUSTER_GROUPS_FAILED.
 */
export function inGroups(context: CliContext, options: Options, run: Run): Promise<void> {
  return inNamedGroups(context, { group: "all", ...options }, run);
}

/**
 * Like the previous function, but requires `--group` if the cluster has several groups. @throws
 * CONFIG_INVALID.
 */
export async function inNamedGroups(context: CliContext, given: Options, run: Run): Promise<void> {
  const { group, ...options } = given;
  if (group !== undefined && group !== "all") {
    if (!/^\d{1,3}$/.test(String(group)))
      throw new StrongroomError("CONFIG_INVALID", "--group: must be a number or `all`");
    return run(context, { ...options, group: Number(group) });
  }
  const { groups } = await (await clientOf(context, options)).getStatus();
  if (groups.length <= 1) return run(context, options);
  if (group === "all") return inEach(context, options, groups, run);
  const detail = "each group has its own keys: add --group NUMBER, or --group all";
  throw new StrongroomError("CONFIG_INVALID", detail);
}

/** A failure in one group does not stop the others. */
async function inEach(context: CliContext, options: Options, groups: readonly number[], run: Run) {
  const isJson = options.json === true;
  const answers: object[] = [];
  const failed: number[] = [];
  for (const group of groups) {
    const out = (text: string): void => {
      if (isJson) answers.push({ group, ...JSON.parse(text) });
      else context.out(text === "" ? "" : `  ${text}`);
    };
    if (!isJson) context.out(`group ${group}`);
    try {
      await run({ ...context, out }, { ...options, group });
    } catch (error) {
      if (!(error instanceof StrongroomError)) throw error;
      if (error.code === "CONFIG_INVALID" || error.code === "CONFIRMATION_MISSING") throw error;
      context.err(`group ${group}: ${error.explain()}`);
      answers.push({ group, error: error.code });
      failed.push(group);
    }
  }
  if (isJson) context.out(JSON.stringify({ groups: answers }, null, 2));
  if (failed.length > 0)
    throw new StrongroomError("CLUSTER_GROUPS_FAILED", `group ${failed.join(", ")}`);
}
