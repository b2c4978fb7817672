/**
 * The progress of an import is a key of the target, so that it is exactly as new as the data beside
 * it. The import deletes the key at its end.
 * @module
 */
import type { RedisClient } from "./client.ts";

/** The keys of further lanes begin with this one. */
export const recordKey = "strongroom:import";

/** The part of a change that the target has. */
export interface PartialChange {
  /** Number of its commands that are complete. */
  readonly commands: number;
  /** Number of the next command's elements that are done. */
  readonly elements: number;
}

export interface ImportRecord {
  /** Identifies the source. */
  readonly source: string;
  /**
   * `loading`: the keys of the source are incomplete. `following`: all of them are there, and the
   * source sends changes. `finishing`: the source is not needed any more.
   */
  readonly phase: "loading" | "following" | "finishing";
  /** The process that imports. */
  readonly owner: string;
  /** Position in the file, or in the source's stream of changes. */
  readonly position: number;
  /** The database that is selected there. */
  readonly database: number;
  /** Id of the source's stream of changes. */
  readonly stream: string;
  /** Set while the change at `position` is applied in steps, because it is too large for one. */
  readonly partial?: PartialChange | undefined;
  /** Keys that may differ from the source; see live/suspect-keys.ts. */
  readonly suspectKeys?: readonly string[];
  /** Further ones, if commands of the last transaction have failed and nobody saw the replies. */
  readonly unconfirmed?: readonly string[];
}

/** The stored JSON has the suspect keys in the field "doubts". */
export function recordText({ suspectKeys, unconfirmed, ...rest }: ImportRecord): string {
  return JSON.stringify({ ...rest, doubts: suspectKeys, unconfirmed });
}

/** Null for any other value, which the record never has. */
export function parseRecord(value: unknown): ImportRecord | null {
  if (!Buffer.isBuffer(value)) return null;
  try {
    const { doubts, ...record } = JSON.parse(value.toString());
    return typeof record.owner === "string" && Number.isSafeInteger(record.position)
      ? { ...record, suspectKeys: doubts }
      : null;
  } catch {
    return null;
  }
}

/** The connection must use database 0. */
export async function readRecord(target: RedisClient, key: string): Promise<ImportRecord | null> {
  return parseRecord(await target.call("GET", key));
}
