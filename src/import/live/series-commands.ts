/**
 * The commands for time series whose effect the replication stream does not determine. Redis lets
 * its replicas take the time of an increment from their own clock, and the defaults of a new series
 * from their own settings.
 * @module
 */
import type { Word } from "../../resp/requests.ts";
import { appendCommand } from "../rdb/series.ts";

/** True for TS.INCRBY or TS.DECRBY without an explicit time. */
export function lacksTime(words: readonly Word[]): boolean {
  if (!/^ts\.(in|de)crby$/i.test(String(words[0]))) return false;
  const at = words.findIndex((word, n) => n > 2 && /^timestamp$/i.test(String(word)));
  return at < 0 || String(words[at + 1]) === "*";
}

export const mayCreateSeries = (name: string): boolean =>
  /^ts\.(create|add|incrby|decrby)$/.test(name);

/** A write that changes nothing. It fails if the series is absent, which makes the key suspect. */
export const requireSeries = (key: Buffer): Word[] => [appendCommand, key, ""];
