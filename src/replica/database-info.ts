/**
 * Describes the databases that have keys, for INFO keyspace.
 * @module
 */
import type { Databases } from "../state/keyspace/databases.ts";
import type { DatabaseInfo } from "./api/engine-api.ts";
import type { ExpiryCycle } from "./read/active-expiry.ts";

export function databaseInfo(databases: Databases, { lifetimes }: ExpiryCycle): DatabaseInfo[] {
  const found: DatabaseInfo[] = [];
  for (let db = 0; db < databases.databaseCount; db++) {
    const keys = databases.directory.count(db);
    const expires = databases.directory.expiring(db);
    const lifetimeMs = expires === 0 ? 0 : lifetimes.of(databases.ids[db]);
    if (keys > 0) found.push({ db, keys, expires, lifetimeMs });
  }
  return found;
}
