/**
 * Loads RDB data over one route. About once per second it writes its position to the progress
 * record, after the keys that precede that position. This also shows other processes that this one
 * is running.
 * @module
 */
import { assert } from "../base/assert.ts";
import type { RedisClient } from "./client.ts";
import { type LoaderOptions, RdbLoader } from "./rdb/loader.ts";
import type { RdbScanner } from "./rdb/scanner.ts";
import { type ImportRecord, recordText } from "./record.ts";
import { type Report, stoppable } from "./report.ts";
import { owns } from "./shards.ts";
import { type Route, requireDatabase } from "./target.ts";

const recordMs = 1000;

interface Load extends Pick<LoaderOptions, "input" | "findings" | "from" | "shiftsExpiries"> {
  readonly client: RedisClient;
  readonly route: Route;
  readonly record: ImportRecord;
  readonly report: Report;
  /** Called after each key. */
  counted(): void;
  progress(): string;
}

/** The connection has database 0 selected before and after the call. */
export async function loadKeys(load: Load): Promise<RdbScanner> {
  const { client, route, record, input, report } = load;
  assert(record.phase === "loading", "keys are loaded over changes that were already applied");
  let savedMs = Date.now();
  const save = async (database: number): Promise<void> => {
    const { position } = input;
    // The reply confirms all earlier commands.
    await client.call("SELECT", "0");
    await client.send("SET", route.recordKey, recordText({ ...record, position, database }));
    await client.send("SELECT", String(database));
    report.progress(load.progress());
    savedMs = Date.now();
  };
  await client.call("SET", route.recordKey, recordText(record));
  const scanner = await new RdbLoader({
    ...load,
    databaseCount: route.databaseCount,
    // A master may still have keys in slots that it no longer owns.
    takes: (key) => owns(route.group, key) && owns(route.source, key),
    send: stoppable(client.send, report),
    select: async (database) => {
      await requireDatabase(client, database);
      await client.call("SELECT", String(database));
    },
    loaded: ({ database }) => {
      load.counted();
      return Date.now() - savedMs < recordMs ? null : save(database);
    },
  }).run();
  await client.call("SELECT", "0");
  return scanner;
}
