/**
 * `strongroom cluster doctor` queries one node about all groups and their etcds. A failed query is
 * reported as a finding, and the remaining queries still run.
 * @module
 */
import { isStrongroomError } from "../../base/errors.ts";
import type { Comparison } from "../../replica/api/doctor-api.ts";
import type {
  AdminClient,
  ClusterMember,
  EtcdReport,
  ExaminedNode,
} from "../../servers/admin/client.ts";
import {
  directoryProblems,
  distinctEtcds,
  etcdProblems,
  hasQuorum,
} from "../../servers/admin/doctor/etcds.ts";
import { comparisonProblems, nodeProblems } from "../../servers/admin/doctor/findings.ts";
import { groupsOf, problemsOf } from "../../servers/admin/doctor/members.ts";
import { lineOf } from "../../servers/admin/doctor/problem.ts";
import { Progress } from "../admin/progress.ts";
import { clientOf, type Options } from "../admin/target.ts";
import type { CliContext } from "../context.ts";
import { renderBytes, renderTable } from "../table.ts";
import { compare } from "./compare.ts";
import { allMembers } from "./members.ts";
import { renderSafety } from "./status.ts";

type Examined = Awaited<ReturnType<AdminClient["examineGroup"]>>;

interface Diagnosis {
  readonly problems: string[];
  /** The directory and the homes, each once. */
  readonly etcds: readonly EtcdReport[];
  /** One for each group, if `--deep` is given. */
  readonly comparisons: (Comparison & { readonly group: number })[];
}

/** The result of examining one group. */
interface GroupDiagnosis extends Diagnosis {
  readonly nodes: readonly ExaminedNode[];
}

async function diagnoseGroup(
  context: CliContext,
  options: Options,
  [group, members]: readonly [number, readonly ClusterMember[]],
  own: Examined,
): Promise<GroupDiagnosis> {
  const problems: string[] = [];
  const comparisons: Diagnosis["comparisons"] = [];
  let examined: Examined = { etcds: [], nodes: [], usersProblem: "" };
  try {
    const isOwn = members.some(({ self }) => self);
    const client = await clientOf(context, isOwn ? options : { ...options, group });
    examined = isOwn ? own : await client.examineGroup();
    problems.push(...nodeProblems(examined.nodes, members));
    if (examined.usersProblem !== "") problems.push(examined.usersProblem);
    const comparison =
      options.deep === true ? await compare(client, new Progress(context)) : undefined;
    if (comparison === null)
      problems.push(
        "the nodes were not compared, because their data is changing too fast: try again",
      );
    else if (comparison !== undefined) {
      comparisons.push({ group, ...comparison });
      problems.push(...comparisonProblems(comparison));
    }
  } catch (error) {
    if (!isStrongroomError(error)) throw error;
    problems.push(`its nodes and its etcd could not be examined: ${error.message}`);
  }
  return { ...examined, problems, comparisons };
}

export async function diagnose(context: CliContext, options: Options): Promise<Diagnosis> {
  const asked = await clientOf(context, options);
  const own = await asked.examineGroup();
  const [home] = own.etcds;
  const problems: string[] = [];
  const unlisted = (error: Error): null => {
    problems.push(`the stopped nodes could not be listed: ${error.message}`);
    return null;
  };
  const all = hasQuorum(home) ? await allMembers(context, options).catch(unlisted) : null;
  const members = all ?? (await asked.getCluster({ runningOnly: true })).members;
  const known = (await asked.getStatus()).groups;
  problems.push(...problemsOf(members, home.copies, known, home.machines));
  const groups = groupsOf(members);
  const parts: GroupDiagnosis[] = [];
  for (const group of groups) {
    const part = await diagnoseGroup(context, options, group, own);
    const prefix = groups.length === 1 ? "" : `group ${group[0]}: `;
    problems.push(...part.problems.map((text) => prefix + text));
    parts.push(part);
  }
  const etcds = distinctEtcds([...new Set([own, ...parts].flatMap((part) => part.etcds))]);
  const nodes = parts.flatMap((part) => part.nodes);
  problems.unshift(
    ...etcds.flatMap((etcd) => etcdProblems(etcd, etcds)).map(lineOf),
    ...directoryProblems(nodes, etcds),
  );
  return { problems, etcds, comparisons: parts.flatMap((part) => part.comparisons) };
}

function renderEtcds(etcds: readonly EtcdReport[]): string[] {
  const rows = etcds.map(({ endpoints, groups, isDirectory }) => {
    const roles = [...(isDirectory ? ["directory"] : []), ...groups.map((one) => `group ${one}`)];
    const working = endpoints.filter(({ failure }) => failure === "").length;
    const usedBytes = Math.max(0, ...endpoints.map((one) => one.usedBytes));
    const used = usedBytes === 0 ? "-" : renderBytes(usedBytes);
    const urls = endpoints.map(({ endpoint }) => endpoint).join(",");
    return [roles.join(", "), `${working} of ${endpoints.length}`, used, urls];
  });
  return [...renderTable([["etcd of", "working", "in use", "addresses"], ...rows]), ""];
}

export function renderDiagnosis({ problems, etcds, comparisons }: Diagnosis): string[] {
  const equal = comparisons
    .filter(({ replicas }) => replicas.length > 1 && replicas.every((one) => one.variant === 1))
    .map(
      ({ group, index, replicas }) =>
        `group ${group}: ${replicas.length} nodes have the same ${replicas[0].keys} keys at log ` +
        `entry ${index}`,
    );
  const table = etcds.length > 1 ? renderEtcds(etcds) : [];
  return [
    ...table,
    ...equal,
    ...renderSafety(etcds),
    ...(problems.length === 0 ? ["no problem was found"] : problems),
  ];
}
