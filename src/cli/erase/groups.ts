/**
 * Queries all groups of a cluster about their erasures, through one node.
 * @module
 */
import type { ErasureStatus } from "../../replica/api/erasure-api.ts";
import type { AdminClient } from "../../servers/admin/client.ts";
import { clientOf, type Options } from "../admin/target.ts";
import type { CliContext } from "../context.ts";

/** Runs a call in each group. It looks up the node again, because the node may have restarted. */
export async function askGroups<Answer>(
  context: CliContext,
  options: Options,
  ask: (client: AdminClient, group: number) => Promise<Answer>,
): Promise<Answer[]> {
  const own = await clientOf(context, options);
  const { groups } = await own.getStatus();
  if (groups.length <= 1) return [await ask(own, groups[0] ?? 0)];
  return Promise.all(
    groups.map(async (group) => ask(await clientOf(context, { ...options, group }), group)),
  );
}

/** @param id - List only this erasure, or "" for all. */
export async function statusOf(client: AdminClient, id: string): Promise<ErasureStatus> {
  return (await client.getErasures({ id })) as ErasureStatus;
}
