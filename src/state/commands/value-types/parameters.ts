/**
 * The settings of Redis's modules that have a fixed value here, because all nodes must agree.
 * https://redis.io/docs/latest/develop/data-types/timeseries/configuration/
 * @module
 */
import { defaultChunkBytes } from "../timeseries/head.ts";

export interface Parameter {
  readonly name: string;
  /** Its name as an argument of `loadmodule`. */
  readonly argument: string;
  /** The only value that is accepted. Null if the parameter makes no difference to any reply. */
  readonly value: number | string | null;
  /** Why no other value is accepted, and what to do instead. */
  readonly advice: string;
}

export const parametersOf = (
  advice: string,
  rows: readonly [string, string, Parameter["value"]][],
) => rows.map(([name, argument, value]): Parameter => ({ name, argument, value, advice }));

/** The parameters that determine what a write does to a time series. */
export const seriesParameters = [
  ...parametersOf("all nodes must create the same series. Give other values to TS.CREATE", [
    ["ts-retention-policy", "retention_policy", 0],
    ["ts-duplicate-policy", "duplicate_policy", "block"],
    ["ts-ignore-max-time-diff", "ignore_max_time_diff", 0],
    ["ts-ignore-max-val-diff", "ignore_max_val_diff", 0],
    ["ts-chunk-size-bytes", "chunk_size_bytes", defaultChunkBytes],
    ["ts-encoding", "encoding", "compressed"],
  ]),
  ...parametersOf("a new series never gets rules by itself. Use TS.CREATERULE", [
    ["ts-compaction-policy", "compaction_policy", ""],
  ]),
];

/** True if the text stands for the value that the node uses. */
export function hasFixedValue({ value }: Parameter, text: string): boolean {
  if (typeof value === "number") return text !== "" && Number(text) === value;
  return value === null || text.toLowerCase() === value;
}
