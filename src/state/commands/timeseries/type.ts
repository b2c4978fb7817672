/**
 * The row of time series in the table of value types. `rdb/series.ts` has their RDB encoding.
 * @module
 */
import type { BlobKind } from "../value-types/row.ts";
import { Head } from "./head.ts";

export const seriesType: BlobKind = {
  name: "TSDB-TYPE",
  noun: "a time series",
  module: { name: "timeseries", group: "timeseries", versions: [9, 8, 7] },
  kind: 2,
  feature: "time-series",
  describe(bytes) {
    const { count, newest, retention, labels } = Head.decode(bytes);
    const facts = {
      "newest time": newest?.time ?? "none",
      "newest value": newest?.value ?? "none",
      "retention (ms)": retention || "unlimited",
      labels: labels.map((label) => label.join("=")).join(", ") || "none",
    };
    return { count, facts: Object.entries(facts).map(([name, value]) => [name, String(value)]) };
  },
};
