/**
 * Writes the commands that change a long time series on a Redis replica.
 *
 * Hazard: TS.ADD and TS.DEL make the replica apply the series' rules, which keeps their open
 * buckets current, but RESTORE does not. So the changes of a destination are always sent, after
 * those of its source. They overwrite whatever the replica has derived by itself.
 * @module
 */
import { formatDouble } from "../resp/numbers.ts";
import { seriesAt } from "../state/commands/timeseries/links.ts";
import { sampleAt, valueOffset, viewOf } from "../state/commands/timeseries/samples.ts";
import type { Series } from "../state/commands/timeseries/series.ts";
import { timeAt } from "../state/commands/timeseries/time.ts";
import type { Database } from "../state/keyspace/api.ts";
import type { Edit } from "../state/keyspace/slots/edits.ts";
import type { CommandWriter } from "./command-writer.ts";

/** True for a series that must be sent after all others. */
export function isDestination(db: Database, key: Buffer): boolean {
  const head = seriesAt(db, key)?.head;
  return head !== undefined && head.source !== null && head.rules.length === 0;
}

/**
 * @param edits - The commands that `Series.put` and `Series.delete` have declared.
 * @returns false if the whole series must be sent instead of the commands written so far.
 */
export function writeSeriesEdits(
  out: CommandWriter,
  series: Series,
  edits: Iterable<Edit>,
): boolean {
  const { key, head, cutoff } = series;
  for (const { name, value: bytes } of edits) {
    const { time, value } = sampleAt(bytes, 0);
    if (String(name) === "TS.DEL") {
      // Deleting the newest sample reveals older ones, of which the two sides have kept others.
      if (head.retention > 0 && time > (head.newest?.time ?? -1)) return false;
      out.command("TS.DEL", key, `${time}`, `${timeAt(viewOf(bytes), valueOffset)}`);
      continue;
    }
    // TS.ADD refuses a sum that has overflowed.
    if (Math.abs(value) === Number.POSITIVE_INFINITY) return false;
    // A destination may be ahead on the replica, and would refuse a sample beyond its retention.
    if (time >= cutoff || head.rules.length > 0)
      out.command("TS.ADD", key, `${time}`, formatDouble(value), "ON_DUPLICATE", "LAST");
  }
  return true;
}
