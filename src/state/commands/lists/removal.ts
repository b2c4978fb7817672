/**
 * The keyspace events of commands that remove elements.
 * @module
 */
import type { Database } from "../../keyspace/api.ts";
import type { ListView } from "../../keyspace/collections.ts";

/** Reports `event`, and "del" if the list became empty. */
export function reportRemoval(db: Database, key: Buffer, list: ListView, event: string): void {
  db.notify("l", event, key);
  if (list.length === 0) db.notify("g", "del", key);
}
