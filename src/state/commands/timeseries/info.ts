/**
 * TS.INFO key [DEBUG]
 *
 * Reply: a map with the counters, settings, labels and rules of a series. The figures for memory
 * and chunks estimate those of Redis. MEMORY USAGE has the size in this server.
 * https://redis.io/docs/latest/commands/ts.info/
 * @module
 */
import type { Reply } from "../../../resp/reply.ts";
import type { Args } from "../args.ts";
import { defineCommand } from "../command.ts";
import { wrongArity } from "../errors.ts";
import type { Head } from "./head.ts";
import { replyLabels } from "./labels.ts";
import { rulesOf, sourceOf } from "./links.ts";
import type { Rule } from "./rule.ts";
import { sampleBytes } from "./samples.ts";
import { Series, seriesPrice } from "./series.ts";
import { minus, timeMax } from "./time.ts";

/** The memory that Redis reports for a series, for each chunk, and for a typical sample. */
const redisBytes = {
  series: 240,
  compressed: { chunk: 88, sample: 4 },
  uncompressed: { chunk: 40, sample: sampleBytes },
} as const;

type Field = readonly [name: string, write: () => void];

function replyFields(reply: Reply, fields: readonly Field[]): void {
  reply.map(fields.length);
  for (const [name, write] of fields) {
    reply.simple(name);
    write();
  }
}

function replyRules(reply: Reply, rules: readonly Rule[]): void {
  reply[reply.resp3 ? "map" : "array"](rules.length);
  for (const { destination, grid, aggregator } of rules) {
    if (!reply.resp3) reply.array(4);
    reply.bulk(destination);
    if (reply.resp3) reply.array(3);
    reply.integer(grid.duration);
    reply.simple(aggregator.toUpperCase());
    reply.integer(grid.alignment);
  }
}

function figuresOf(series: Series) {
  const { head, cutoff } = series;
  let count = head.count;
  series.walk(0, minus(cutoff, 1), () => void count--);
  const encoding: "compressed" | "uncompressed" = head.isUncompressed
    ? "uncompressed"
    : "compressed";
  const sizes = redisBytes[encoding];
  const chunks = Math.max(1, Math.ceil((head.count * sizes.sample) / head.chunkBytes));
  const bytes =
    redisBytes.series + head.descriptionBytes + chunks * (sizes.chunk + head.chunkBytes);
  const first = series.first(cutoff, timeMax)?.time ?? 0;
  return { count, encoding, chunks, bytes, first, last: head.newest?.time ?? 0 };
}

/** A series has no chunks here, so DEBUG shows one that has all samples. */
function replyChunks(reply: Reply, { chunkBytes }: Head, figures: ReturnType<typeof figuresOf>) {
  const { first, last, count, chunks } = figures;
  reply.array(1);
  replyFields(reply, [
    ["startTimestamp", () => reply.integer(first)],
    ["endTimestamp", () => reply.integer(last)],
    ["samples", () => reply.integer(count)],
    ["size", () => reply.integer(chunks * chunkBytes)],
    ["bytesPerSample", () => reply.double(count === 0 ? 0 : (chunks * chunkBytes) / count)],
  ]);
}

export const info = defineCommand<Args>({
  name: "ts.info",
  code: 0,
  arity: -2,
  flags: ["readonly", "fast"],
  keys: { first: 1, last: 1, step: 1 },
  group: "timeseries",
  since: "1.0.0",
  summary: "Shows the size, settings, labels and rules of a time series",
  complexity: "O(labels + rules)",
  arguments: "key@0 debug=?",
  parse(args) {
    if (args.count > 2) throw wrongArity("ts.info");
    return args;
  },
  run({ db }, args, reply) {
    const series = Series.require(db, args.bytes(0));
    const { head } = series;
    const { labels } = head;
    db.budget.pay(labels.length * seriesPrice.label);
    const figures = figuresOf(series);
    const source = sourceOf(series)?.series.key;
    const rules = rulesOf(series);
    const debug: Field[] = [
      ["keySelfName", () => reply.bulk(series.key)],
      ["Chunks", () => replyChunks(reply, head, figures)],
    ];
    replyFields(reply, [
      ["totalSamples", () => reply.integer(figures.count)],
      ["memoryUsage", () => reply.integer(figures.bytes)],
      ["firstTimestamp", () => reply.integer(figures.first)],
      ["lastTimestamp", () => reply.integer(figures.last)],
      ["retentionTime", () => reply.integer(head.retention)],
      ["chunkCount", () => reply.integer(figures.chunks)],
      ["chunkSize", () => reply.integer(head.chunkBytes)],
      ["chunkType", () => reply.simple(figures.encoding)],
      ["duplicatePolicy", () => (head.policy === null ? reply.nil() : reply.simple(head.policy))],
      ["labels", () => replyLabels(reply, labels)],
      ["sourceKey", () => (source === undefined ? reply.nil() : reply.bulk(source))],
      ["rules", () => replyRules(reply, rules)],
      ["ignoreMaxTimeDiff", () => reply.integer(head.ignoredTime)],
      ["ignoreMaxValDiff", () => reply.double(head.ignoredValue)],
      ...(args.count === 2 && args.is(1, "debug") ? debug : []),
    ]);
  },
});
