/**
 * An import stores its progress in a key in the target, so that the progress is always consistent
 * with the data. The import deletes the key when it finishes.
 * @module
 */
import { importRecordKey, recordFields } from "../state/commands/import-record.ts";
import type { RedisClient } from "./client.ts";

/** The record keys of additional routes have this key as a prefix. */
export const recordKey = importRecordKey;

const recordKeys = /^strongroom:import(:\d+)?(:\{\d+\})?$/;
const recordKeyBytesMax = 48;

/** True if a route may keep its record under this name. */
export function isRecordKey(database: number, key: Buffer): boolean {
  if (database !== 0 || key.length > recordKeyBytesMax || key[0] !== recordKey.charCodeAt(0))
    return false;
  return recordKeys.test(key.toString("latin1"));
}

/** How much of a change the target has applied. */
interface PartialChange {
  /** The number of its commands that are complete. */
  readonly commands: number;
  /** The number of elements of the next command that are done. */
  readonly elements: number;
}

export interface ImportRecord {
  /** Identifies the source. */
  readonly source: string;
  /**
   * `loading` means that some source keys are still missing. `following` means that all keys are
   * loaded and the source is sending changes. `finishing` means that the source is no longer
   * needed.
   */
  readonly phase: "loading" | "following" | "finishing";
  /** True unless the import merges. The target refuses applications until `finishing`. */
  readonly isExclusive?: boolean | undefined;
  /** The process that is running the import. */
  readonly owner: string;
  /** The position in the file, or in the source's replication stream. */
  readonly position: number;
  /** The database that is selected there. */
  readonly database: number;
  /** The source's replication id. */
  readonly stream: string;
  /**
   * Set while the change at `position` is applied in steps because it is too large for one
   * transaction.
   */
  readonly partial?: PartialChange | undefined;
  /** Keys that may differ from the source; see live/suspect-keys.ts. */
  readonly suspectKeys?: readonly string[];
  /**
   * Additional keys that are suspect if the last transaction had failures and its replies were
   * never read.
   */
  readonly unconfirmed?: readonly string[];
  /** Without PSYNC: the process that has asked the owner to finish. See scan/ownership.ts. */
  readonly finisher?: string | undefined;
  /** Without PSYNC: the position at which that process last showed that it is still waiting. */
  readonly finisherPosition?: number | undefined;
  /** Without PSYNC: the owner's latest progress line. */
  readonly status?: string;
  /** Without PSYNC: true if the owner has reported data that it could not import unchanged. */
  readonly isInexact?: boolean;
}

/** The stored JSON keeps the suspect keys in the field "doubts". */
export function recordText({ suspectKeys, unconfirmed, ...rest }: ImportRecord): string {
  return JSON.stringify({ ...rest, doubts: suspectKeys, unconfirmed });
}

/** Returns null for any value that is not a valid record. */
export function parseRecord(value: unknown): ImportRecord | null {
  const fields = recordFields(value);
  if (fields === null) return null;
  const { doubts, ...record } = fields;
  return { ...record, suspectKeys: doubts } as ImportRecord;
}

/** The connection must have database 0 selected. */
export async function readRecord(target: RedisClient, key: string): Promise<ImportRecord | null> {
  return parseRecord(await target.call("GET", key));
}
