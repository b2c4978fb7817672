/**
 * The checks for a time series. Hazard: RDB data may have samples beyond the retention, and rules
 * whose other key is gone. Neither server shows those, so they are no differences.
 * @module
 */
import type { Value } from "../../resp/values.ts";
import { encodeHeader } from "../../state/commands/rdb/series.ts";
import { Head } from "../../state/commands/timeseries/head.ts";
import type { Rule } from "../../state/commands/timeseries/rule.ts";
import { countOf, sampleAt } from "../../state/commands/timeseries/samples.ts";
import type { Time } from "../../state/commands/timeseries/time.ts";
import type { Findings } from "../findings.ts";
import type { RdbInput } from "../rdb/input.ts";
import type { Entry } from "../rdb/scanner.ts";
import { readSourceSeries } from "../rdb/series.ts";
import { fieldOf } from "../scan/source.ts";
import { cutoffOf, headIn, samplesIn, timeIn } from "../series-info.ts";
import type { Ask } from "./check.ts";

function settingsOf(head: Head): Buffer {
  const unlinked = Head.decode(Buffer.from(head.encode()));
  unlinked.unlinkAll();
  return encodeHeader(Buffer.alloc(0), unlinked, { chunks: 0, count: 0, newest: null });
}

const textOf = ({ destination, aggregator, grid }: Rule): string =>
  `${aggregator} ${grid.duration} ${grid.alignment} ${destination.toString("latin1")}`;

/** True if the second samples are the last ones of the first. */
function endsWith(samples: Buffer, end: Buffer): boolean {
  const skipped = countOf(samples) - countOf(end);
  if (skipped < 0) return false;
  for (let n = 0; n < countOf(end); n++) {
    const one = sampleAt(samples, skipped + n);
    const other = sampleAt(end, n);
    if (one.time !== other.time || !Object.is(one.value, other.value)) return false;
  }
  return true;
}

export class SeriesChecks {
  /** The rules of which only one key has been read so far. */
  private readonly halves = new Set<string>();

  /** Reads the series at the input's position, and emits the checks of its value. */
  async ask(input: RdbInput, entry: Entry, findings: Findings, ask: Ask): Promise<void> {
    const { key } = entry;
    let newestTime: Time = 0;
    // The replies are checked in order, so the last check can use these two.
    let shown = 0;
    let hiddenTime: Time = -1;
    const head = await readSourceSeries(input, entry, findings, (_, samples) => {
      if (samples.length === 0) return null;
      newestTime = sampleAt(samples, -1).time;
      const range = [`${sampleAt(samples, 0).time}`, `${newestTime}`];
      const words = ["TS.RANGE", key, ...range, "COUNT", `${countOf(samples) + 1}`];
      const accepts = (reply: Value): boolean => {
        const found = samplesIn(reply);
        const hidden = countOf(samples) - countOf(found);
        if (hidden > 0) hiddenTime = sampleAt(samples, hidden - 1).time;
        shown += countOf(found);
        return endsWith(samples, found);
      };
      return ask({ part: "samples", words, accepts });
    });
    // The import has reported that it left this value out.
    if (typeof head === "string") return;
    const checks: Record<string, (info: Value) => boolean> = {
      "settings or labels": (info) => settingsOf(headIn(info)).equals(settingsOf(head)),
      samples: (info) =>
        hiddenTime < cutoffOf(head, newestTime) && timeIn(fieldOf(info, "totalSamples")) === shown,
      rules: this.rulesCheck(entry, head),
    };
    for (const [part, accepts] of Object.entries(checks))
      await ask({ part, words: ["TS.INFO", key], accepts });
  }

  /** The target may have no other rules, and must have those whose two keys name each other. */
  private rulesCheck({ key, database }: Entry, head: Head): (info: Value) => boolean {
    const completes = (source: Buffer, destination: Buffer): boolean => {
      const id = `${database} ${source.toString("hex")} ${destination.toString("hex")}`;
      if (this.halves.delete(id)) return true;
      this.halves.add(id);
      return false;
    };
    const { source, rules } = head;
    const needsSource = source !== null && completes(source, key);
    const needed = rules.filter(({ destination }) => completes(key, destination)).map(textOf);
    const allowed = rules.map(textOf);
    return (info) => {
      const found = headIn(info);
      const texts = found.rules.map(textOf);
      const hasSource = found.source === null ? !needsSource : source?.equals(found.source);
      return (
        hasSource === true &&
        needed.every((text) => texts.includes(text)) &&
        texts.every((text) => allowed.includes(text))
      );
    };
  }
}
