/**
 * Finds the names of other keys that time series hold for their rules. Hazard: such a name outlives
 * its key, even one that was deleted long before the erasure, so it must be found in the series
 * that remains.
 * @module
 */
import { readLocally } from "../../replica/api/call.ts";
import type { ErasedLink } from "../../state/commands/server/erasure.ts";
import { seriesAt } from "../../state/commands/timeseries/links.ts";
import type { ErasureReplica } from "./erasure-replica.ts";

/** All links of the series among these keys. @throws STORE_RECORD_DAMAGED. */
export async function linksAmong(
  { engine, databases, state }: ErasureReplica,
  keyspaceId: number,
  keys: readonly Buffer[],
): Promise<ErasedLink[]> {
  if (keys.length === 0) return [];
  const result = await readLocally(engine, (keyspace) => {
    // The engine would turn an exception into an error reply.
    try {
      state.requireLeader();
      const number = keyspace.numberOf(keyspaceId);
      if (number < 0 || !databases.marks.has("links", keyspaceId)) return [];
      const db = keyspace.database(number);
      return keys.flatMap((key) =>
        (seriesAt(db, key)?.head.links ?? []).map((name): ErasedLink => [key, name]),
      );
    } catch (error) {
      return { error };
    }
  }).finally(() => state.requireLeader());
  if ("error" in result) throw result.error;
  return result;
}
