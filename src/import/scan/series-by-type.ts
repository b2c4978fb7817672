/**
 * Reads a time series with TS.INFO and TS.RANGE. See by-type.ts.
 * @module
 */
import type { Value } from "../../resp/values.ts";
import { rdbType } from "../../state/commands/rdb/payload.ts";
import { encodeChunk, seriesEnd } from "../../state/commands/rdb/series.ts";
import { countOf, sampleAt } from "../../state/commands/timeseries/samples.ts";
import { plus, type Time } from "../../state/commands/timeseries/time.ts";
import type { Findings, KeyPlace } from "../findings.ts";
import type { RdbValue } from "../rdb/records.ts";
import { headIn, RuleReplay, samplesIn, timeIn } from "../series-info.ts";
import { ask, pageElements, version } from "./by-type.ts";
import { fieldOf, type ScanSource } from "./source.ts";

/** @param info - The reply to TS.INFO. @throws KeyChanged, InvalidSeries, IMPORT_SOURCE_FAILED. */
export async function readSeries(
  source: ScanSource,
  place: KeyPlace,
  info: Value,
  findings: Findings,
): Promise<RdbValue> {
  const key = Buffer.from(place.key);
  const head = headIn(info);
  const replay = new RuleReplay(head);
  const chunks: Buffer[] = [];
  // A series that keeps growing must not keep the import busy.
  const to = timeIn(fieldOf(info, "lastTimestamp"));
  for (let from: Time = 0; from <= to;) {
    const page = await ask(source, "TS.RANGE", key, `${from}`, `${to}`, "COUNT", `${pageElements}`);
    const samples = samplesIn(page);
    replay.addChunk(samples);
    chunks.push(encodeChunk(samples, head));
    if (countOf(samples) < pageElements) break;
    from = plus(sampleAt(samples, -1).time, 1);
  }
  const parts = [replay.header(place, findings)].concat(chunks, seriesEnd);
  return { type: rdbType.module, version, parts };
}
