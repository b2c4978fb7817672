/**
 * A time series: a chart of a chosen period and aggregation, its labels, and its rules. The node
 * aggregates, so the browser receives a few hundred points however long the series is.
 * @module
 */
import { useState } from "preact/hooks";
import { usePoll } from "../../api/poll.ts";
import { Select } from "../../ui/controls.tsx";
import { count, duration } from "../../ui/format.ts";
import { Facts } from "../../ui/layout.tsx";
import { Empty, Loaded } from "../../ui/states.tsx";
import { Table } from "../../ui/table.tsx";
import { type Bytes, shortened, wordsOf } from "./bytes.ts";
import { type KeyType, longest } from "./collection.ts";
import { KeyLink } from "./key-link.tsx";
import { fieldsOf, type Redis, type Reply } from "./redis.ts";
import { type Point, SeriesChart, timeText } from "./series-chart.tsx";

export const series: KeyType = {
  title: "Time series",
  creator: "TS.CREATE",
  length: ["TS.INFO", "sample"],
  lengthIn: (info) => Number(fieldsOf(info).get("totalSamples")?.text),
  inputs: [
    {
      label: "Retention in milliseconds",
      kind: "line",
      initial: "0",
      hint: "0 keeps all samples.",
    },
    { label: "Labels and values", kind: "words", hint: "For example: room hall kind heat" },
  ],
  create: (key, [retention, labels]) => [
    ["TS.CREATE", key, "RETENTION", retention.trim(), "LABELS", ...wordsOf(labels)],
  ],
  collections: () => [],
};

const hourMs = 3_600_000n;
/** Like the retention, a period counts back from the newest sample. */
const periods = [
  [null, "All samples"],
  [hourMs / 12n, "Newest 5 minutes"],
  [hourMs, "Newest hour"],
  [24n * hourMs, "Newest day"],
  [7n * 24n * hourMs, "Newest week"],
  [30n * 24n * hourMs, "Newest 30 days"],
] as const;
const aggregations = [
  ["avg", "Average"],
  ["min", "Minimum"],
  ["max", "Maximum"],
  ["sum", "Sum"],
  ["count", "Count"],
  ["last", "Last value"],
] as const;

const bucketsMax = 300n;
/** The lengths of buckets that people expect. Longer ones are whole days. */
const roundLengthsMs = [1, 10, 100, 1000, 5000, 15_000, 60_000, 300_000, 900_000, 3.6e6, 2.16e7];

function bucketFor(spanMs: bigint): bigint {
  const least = spanMs / bucketsMax + 1n;
  const dayMs = 24n * hourMs;
  return BigInt(roundLengthsMs.find((length) => length >= least) ?? (least / dayMs + 1n) * dayMs);
}

interface Choice {
  readonly periodMs: bigint | null;
  readonly aggregator: string;
}

async function describe(redis: Redis, name: Bytes, { periodMs, aggregator }: Choice) {
  const info = fieldsOf(await redis.one(["TS.INFO", name], longest));
  const field = (title: string) => info.get(title) as Reply;
  const [first, to] = ["firstTimestamp", "lastTimestamp"].map((one) => BigInt(field(one).text));
  const from = periodMs !== null && to - periodMs > first ? to - periodMs : first;
  const bucketMs = bucketFor(to - from);
  const range = [`${from}`, `${to}`, "AGGREGATION", aggregator, `${bucketMs}`];
  const { items } = await redis.one(["TS.RANGE", name, ...range]);
  const points = items
    .map(({ items: [time, value] }): Point => [BigInt(time.text), Number(value.text)])
    .filter(([, value]) => Number.isFinite(value));
  return { field, points, bucketMs };
}

type Description = Awaited<ReturnType<typeof describe>>;

function Details({ database, field }: { database: number; field: Description["field"] }) {
  const retentionMs = Number(field("retentionTime").text);
  const source = field("sourceKey");
  const timeOf = (title: string): string =>
    field("totalSamples").text === "0" ? "–" : timeText(BigInt(field(title).text));
  return (
    <>
      <Facts
        rows={[
          ["Oldest sample", timeOf("firstTimestamp")],
          ["Newest sample", timeOf("lastTimestamp")],
          ["Retention", retentionMs === 0 ? "unlimited" : duration(retentionMs)],
          ["Duplicates", field("duplicatePolicy").text || "block"],
          [
            "Source",
            source.kind === "nil" ? "–" : <KeyLink database={database} name={source.text} />,
          ],
        ]}
      />
      <Table<[number, Reply]>
        label="Labels"
        empty="No labels."
        rows={[...field("labels").items.entries()]}
        rowKey={([n]) => String(n)}
        columns={["Label", "Value"].map((title, column) => ({
          title,
          cell: ([, { items }]) => <bdi class="mono">{shortened(items[column].text, 200)}</bdi>,
        }))}
      />
      <Table
        label="Rules"
        empty="No rules."
        rows={field("rules").items.map(({ items }) => items.map(({ text }) => text))}
        rowKey={([name]) => name}
        columns={[
          { title: "Destination", cell: ([name]) => <KeyLink database={database} name={name} /> },
          { title: "Aggregation", cell: ([, , aggregator]) => aggregator.toLowerCase() },
          { title: "Bucket", kind: "number", cell: ([, ms]) => duration(Number(ms)) },
          { title: "Alignment", kind: "number", cell: ([, , , ms]) => count(BigInt(ms)) },
        ]}
      />
    </>
  );
}

export function TimeSeries({ redis, name }: { redis: Redis; name: Bytes }) {
  const [periodMs, setPeriod] = useState<bigint | null>(null);
  const [aggregator, setAggregator] = useState<string>("avg");
  const load = () => describe(redis, name, { periodMs, aggregator });
  const poll = usePoll(load, [periodMs, aggregator], null);
  return (
    <>
      <div class="row">
        <Select label="Period" value={periodMs} onValue={setPeriod} options={periods} />
        <Select
          label="Aggregation"
          value={aggregator}
          onValue={setAggregator}
          options={aggregations}
        />
      </div>
      <Loaded poll={poll}>
        {({ field, points, bucketMs }) => (
          <>
            {points.length === 0 ? (
              <Empty title="No numbers in this period." />
            ) : (
              <SeriesChart
                points={points}
                title={`${aggregator} per ${duration(Number(bucketMs))}`}
              />
            )}
            <Details database={redis.database} field={field} />
          </>
        )}
      </Loaded>
    </>
  );
}
