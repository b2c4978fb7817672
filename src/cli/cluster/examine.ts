/**
 * `strongroom cluster doctor` queries one node about etcd and all groups. A failed query is
 * reported as a finding, and the remaining queries still run.
 * @module
 */
import { setTimeout as delay } from "node:timers/promises";
import { isStrongroomError } from "../../base/errors.ts";
import type { Comparison } from "../../replica/api/doctor-api.ts";
import type { AdminClient, EtcdReport } from "../../servers/admin/client.ts";
import {
  comparisonProblems,
  etcdProblems,
  hasQuorum,
  nodeProblems,
} from "../../servers/admin/doctor/findings.ts";
import { groupsOf, problemsOf } from "../../servers/admin/doctor/members.ts";
import { Progress } from "../admin/progress.ts";
import { clientOf, type Options } from "../admin/target.ts";
import type { CliContext } from "../context.ts";
import { allMembers } from "./members.ts";

/** A comparison gives up after this many steps without progress. */
const stallsMax = 60;

interface Diagnosis {
  readonly problems: string[];
  readonly etcd: EtcdReport;
  /** One for each group, if `--deep` is given. */
  readonly comparisons: (Comparison & { readonly group: number })[];
}

async function compare(context: CliContext, client: AdminClient): Promise<Comparison | null> {
  const progress = new Progress(context);
  try {
    for (let most = 0, stalls = 0; stalls < stallsMax; stalls++) {
      const comparison = await client.compareReplicas();
      if (comparison.isDone) return comparison;
      const sum = (name: "scanned" | "keys"): number =>
        comparison.replicas.reduce((count, replica) => count + replica[name], 0);
      const scanned = sum("scanned");
      if (scanned > most) {
        most = scanned;
        stalls = 0;
      }
      if (scanned > 0) progress.show(scanned / sum("keys"), "comparing the nodes");
      await delay(scanned === 0 ? 100 : 500);
    }
    return null;
  } finally {
    progress.end();
  }
}

export async function diagnose(context: CliContext, options: Options): Promise<Diagnosis> {
  const asked = await clientOf(context, options);
  const first = await asked.examineGroup();
  const etcd = first.etcd as EtcdReport;
  const problems = etcdProblems(etcd);
  const unlisted = (error: Error): null => {
    problems.push(`the stopped nodes could not be listed: ${error.message}`);
    return null;
  };
  const all = hasQuorum(etcd) ? await allMembers(context, options).catch(unlisted) : null;
  const members = all ?? (await asked.getCluster({ runningOnly: true })).members;
  problems.push(...problemsOf(members, etcd.copies));
  const comparisons: Diagnosis["comparisons"] = [];
  const groups = groupsOf(members);
  for (const [group, nodes] of groups) {
    const found: string[] = [];
    try {
      const isOwn = nodes.some(({ self }) => self);
      const client = isOwn ? asked : await clientOf(context, { ...options, group });
      found.push(...nodeProblems((isOwn ? first : await client.examineGroup()).nodes, nodes));
      const comparison = options.deep === true ? await compare(context, client) : undefined;
      if (comparison === null)
        found.push(
          "the nodes were not compared, because their data is changing too fast: try again",
        );
      else if (comparison !== undefined) {
        comparisons.push({ group, ...comparison });
        found.push(...comparisonProblems(comparison));
      }
    } catch (error) {
      if (!isStrongroomError(error)) throw error;
      found.push(`its nodes could not be examined: ${error.message}`);
    }
    problems.push(...found.map((text) => (groups.length === 1 ? "" : `group ${group}: `) + text));
  }
  return { problems, etcd, comparisons };
}

export function renderDiagnosis({ problems, comparisons }: Diagnosis): string[] {
  const equal = comparisons
    .filter(({ replicas }) => replicas.length > 1 && replicas.every((one) => one.variant === 1))
    .map(
      ({ group, index, replicas }) =>
        `group ${group}: ${replicas.length} nodes have the same ${replicas[0].keys} keys at log ` +
        `entry ${index}`,
    );
  return [...equal, ...(problems.length === 0 ? ["no problem was found"] : problems)];
}
