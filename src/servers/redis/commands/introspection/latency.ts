/**
 * LATENCY DOCTOR, GRAPH event, HISTOGRAM [command ...], HISTORY event, LATEST, RESET [event ...].
 * Reports events that reached `latency-monitor-threshold`, and histograms of durations if
 * `latency-tracking` is on.
 * https://redis.io/docs/latest/operate/oss_and_stack/management/optimization/latency-monitor/
 * @module
 */

import { CommandError } from "../../../../state/keyspace/errors.ts";
import type { Call, ServerCommand, ServerContext, TableEntry } from "../../context.ts";
import { DurationHistogram } from "../../duration-histogram.ts";
import { changeOthers, defineGroupCall, withReports, wordsOf } from "../../group-calls.ts";
import { mergeSeries, type Series } from "../../latency.ts";
import { sparkline } from "../../monitor/sparkline.ts";
import { adminFlags, command, container } from "../define.ts";
import { diagnosis } from "./latency/doctor.ts";

const columns = 80;
/** Command tips for the reporting subcommands. */
const reporting = [
  "nondeterministic_output",
  "request_policy:all_nodes",
  "response_policy:special",
];

function sub(
  name: string,
  arity: number,
  summary: string,
  run: NonNullable<ServerCommand["run"]>,
  more: Partial<ServerCommand> = {},
): ServerCommand {
  const since = "2.8.13";
  return command({ name, arity, flags: adminFlags, since, summary, run, tips: reporting, ...more });
}

function ago(seconds: number): string {
  if (seconds < 60) return `${seconds}s`;
  if (seconds < 3600) return `${Math.floor(seconds / 60)}m`;
  return seconds < 86_400 ? `${Math.floor(seconds / 3600)}h` : `${Math.floor(seconds / 86_400)}d`;
}

export const spikesCall = defineGroupCall("spikes", ({ latency }, _: null) => [...latency.series]);

type Spikes = Map<string, Series>;

/** @param write - Gets the first argument as `event`. */
function withSpikes(write: (call: Call, spikes: Spikes, event: string) => void) {
  return (call: Call): Promise<void> | void => {
    const [event = ""] = wordsOf(call.args);
    return withReports(call, spikesCall, null, (all) =>
      write(call, mergeSeries(all.flat()), event),
    );
  };
}

function doctor({ server, reply }: Call, series: Spikes): void {
  const { thresholdMs } = server.latency;
  reply.verbatim("txt", diagnosis({ series, thresholdMs }, server.nowMs));
}

function graph({ server, reply }: Call, spikes: Spikes, event: string): void {
  const series = spikes.get(event);
  if (series === undefined) throw new CommandError(`ERR No samples available for event '${event}'`);
  const { samples, maxMs } = series;
  const now = Math.floor(server.nowMs / 1000);
  const points = samples.map(({ ms, unixSeconds }) => ({
    value: ms,
    label: ago(Math.max(0, now - unixSeconds)),
  }));
  const all = samples.map(({ ms }) => ms);
  const low = Math.min(...all);
  const high = Math.max(...all);
  const head = `${event} - high ${high} ms, low ${low} ms (all time high ${maxMs} ms)\n`;
  reply.verbatim("txt", `${head}${"-".repeat(columns)}\n${sparkline(points)}`);
}

function history({ reply }: Call, spikes: Spikes, event: string): void {
  const samples = spikes.get(event)?.samples ?? [];
  reply.array(samples.length);
  for (const { unixSeconds, ms } of samples) {
    reply.array(2);
    reply.integer(unixSeconds);
    reply.integer(ms);
  }
}

function latest({ reply }: Call, spikes: Spikes): void {
  reply.array(spikes.size);
  for (const [event, { samples, maxMs }] of spikes) {
    const last = samples.at(-1);
    reply.array(4);
    reply.bulkText(event);
    reply.integer(last?.unixSeconds ?? 0);
    reply.integer(last?.ms ?? 0);
    reply.integer(maxMs);
  }
}

/** The requested commands. A container includes its subcommands. */
function wanted({ table }: ServerContext, names: readonly string[]): readonly TableEntry[] {
  if (names.length === 0) return table.all;
  return names.flatMap((name) => {
    const entry = table.byName(name);
    return entry === null ? [] : [entry, ...(entry.subcommands?.values() ?? [])];
  });
}

export const histogramsCall = defineGroupCall("histograms", (server, names: readonly string[]) =>
  [...new Set(wanted(server, names))].flatMap((entry) => {
    const rows = server.latency.histogramOf(entry)?.rows();
    return rows === undefined ? [] : [{ name: entry.name, rows }];
  }),
);

function histogram(call: Call): Promise<void> | void {
  return withReports(call, histogramsCall, wordsOf(call.args), (all) =>
    writeHistograms(call, all.flat()),
  );
}

function writeHistograms({ reply }: Call, all: ReturnType<typeof histogramsCall.here>): void {
  const byCommand = Map.groupBy(all, ({ name }) => name);
  reply.map(byCommand.size);
  for (const [name, parts] of byCommand) {
    const histogram = new DurationHistogram();
    for (const [ns, times] of parts.flatMap((part) => part.rows)) histogram.add(ns, times);
    const rows = histogram.steps();
    reply.bulkText(name);
    reply.map(2);
    reply.bulkText("calls");
    reply.integer(histogram.total);
    reply.bulkText("histogram_usec");
    reply.map(rows.length);
    for (const [usec, cumulative] of rows) {
      reply.integer(usec);
      reply.integer(cumulative);
    }
  }
}

export const latencyResetCall = defineGroupCall("latency-reset", ({ latency }, events: string[]) =>
  latency.reset(events),
);

function reset(call: Call): Promise<void> | void {
  const events = wordsOf(call.args);
  const own = latencyResetCall.here(call.server, events);
  const answer = (others: string[][]): void =>
    call.reply.integer(new Set(own.concat(...others)).size);
  return changeOthers(call, latencyResetCall, events)?.then(answer) ?? answer([]);
}

export const latency = container({
  name: "latency",
  arity: -2,
  since: "2.8.13",
  summary: "Reports slow events and the durations of commands",
  subcommands: [
    sub("doctor", 2, "Explains the recorded spikes and gives advice", withSpikes(doctor)),
    sub("graph", 3, "Draws the spikes of one event as text", withSpikes(graph), {
      arguments: "event",
    }),
    sub("histogram", -2, "Counts the calls of commands by their duration", histogram, {
      since: "7.0.0",
      complexity: "O(1) per command",
      arguments: "command?*",
    }),
    sub("history", 3, "Lists the spikes of one event", withSpikes(history), { arguments: "event" }),
    sub("latest", 2, "Shows the newest and the highest spike of each event", withSpikes(latest)),
    sub("reset", -2, "Clears the spikes of some or all events", reset, {
      arguments: "event?*",
      tips: ["request_policy:all_nodes", "response_policy:agg_sum"],
    }),
  ],
});
