/**
 * The internal database: replicated data that belongs to no SELECT number, such as the queue of
 * blocked clients. It is encrypted, flushed and loaded like any other data. No command can reach
 * it: its keyspace id is reserved, so SWAPDB, FLUSHALL, DBSIZE and SCAN never see it.
 * @module
 */
import { ResidentDatabase } from "./resident-database.ts";

/** FLUSHDB assigns ids starting at 17 and never reaches this one. */
export const internalKeyspace = 0x7fff_ffff;

export class InternalDatabase extends ResidentDatabase {
  override get keyspaceId(): number {
    return internalKeyspace;
  }
}
