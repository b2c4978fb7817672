/**
 * LATENCY DOCTOR, GRAPH event, HISTOGRAM [command ...], HISTORY event, LATEST, RESET [event ...].
 * Reports events that reached `latency-monitor-threshold`, and histograms of durations if
 * `latency-tracking` is on.
 * https://redis.io/docs/latest/operate/oss_and_stack/management/optimization/latency-monitor/
 * @module
 */
import { CommandError } from "../../../../state/keyspace/errors.ts";
import type { Call, ServerCommand, ServerContext, TableEntry } from "../../context.ts";
import type { Series } from "../../latency.ts";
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

function graph({ server, args, reply }: Call): void {
  const event = args.text(0);
  const series = server.latency.series.get(event);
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

function history({ server, args, reply }: Call): void {
  const samples = server.latency.series.get(args.text(0))?.samples ?? [];
  reply.array(samples.length);
  for (const { unixSeconds, ms } of samples) {
    reply.array(2);
    reply.integer(unixSeconds);
    reply.integer(ms);
  }
}

function latest({ server, reply }: Call): void {
  const all = [...server.latency.series] as [string, Series][];
  reply.array(all.length);
  for (const [event, { samples, maxMs }] of all) {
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

function histogram({ server, args, reply }: Call): void {
  const names = Array.from({ length: args.count }, (_, i) => args.text(i));
  const found = wanted(server, names).flatMap((entry) => {
    const histogram = server.latency.histogramOf(entry);
    return histogram === null ? [] : [{ entry, histogram }];
  });
  reply.map(found.length);
  for (const { entry, histogram } of found) {
    const rows = histogram.steps();
    reply.bulkText(entry.name);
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

function reset({ server, args, reply }: Call): void {
  reply.integer(server.latency.reset(Array.from({ length: args.count }, (_, i) => args.text(i))));
}

export const latency = container({
  name: "latency",
  arity: -2,
  since: "2.8.13",
  summary: "Reports slow events and the durations of commands",
  subcommands: [
    sub("doctor", 2, "Explains the recorded spikes and gives advice", ({ server, reply }) =>
      reply.verbatim("txt", diagnosis(server.latency, server.nowMs)),
    ),
    sub("graph", 3, "Draws the spikes of one event as text", graph, { arguments: "event" }),
    sub("histogram", -2, "Counts the calls of commands by their duration", histogram, {
      since: "7.0.0",
      complexity: "O(1) per command",
      arguments: "command?*",
    }),
    sub("history", 3, "Lists the spikes of one event", history, { arguments: "event" }),
    sub("latest", 2, "Shows the newest and the highest spike of each event", latest),
    sub("reset", -2, "Clears the spikes of some or all events", reset, {
      arguments: "event?*",
      tips: ["request_policy:all_nodes", "response_policy:agg_sum"],
    }),
  ],
});
