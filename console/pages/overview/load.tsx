/**
 * The charts of a group's load, and of one node's memory and disk.
 * Each call fetches only the new samples.
 * @module
 */
import type { ComponentChildren } from "preact";
import { useMemo, useState } from "preact/hooks";
import type { LoadSample } from "../../../src/proto/strongroom/admin/v1/admin_pb.ts";
import { type Plain, toPlain } from "../../../src/servers/admin/convert.ts";
import { admin, inGroup } from "../../api/client.ts";
import type { Group } from "../../api/health.ts";
import { usePoll } from "../../api/poll.ts";
import { Tabs } from "../../ui/controls.tsx";
import { bytes, compact, duration } from "../../ui/format.ts";
import { Loaded } from "../../ui/states.tsx";
import { Chart, type ChartSpec } from "./chart.tsx";

type Sample = Plain<LoadSample>;

const minuteMs = 60_000;
const spans = [5, 15, 60].map((minutes) => [minutes * minuteMs, `${minutes} min`] as const);
const samplesMax = 1800;

const charts: readonly ChartSpec<Sample>[] = [
  {
    title: "Commands per second",
    format: compact,
    lines: { All: (one) => one.commands, Writes: (one) => one.writes },
  },
  {
    title: "Latency",
    format: duration,
    lines: {
      "Write p99": (one) => one.writeSlowMs,
      "Write p50": (one) => one.writeMedianMs,
      "Read p99": (one) => one.readSlowMs,
    },
  },
  {
    title: "Hit rate",
    format: (percent) => `${Number(percent.toFixed(1))} %`,
    top: 100,
    lines: {
      "Reads that find their key": ({ hits, misses }) =>
        hits + misses === 0 ? undefined : (100 * hits) / (hits + misses),
    },
  },
  {
    title: "Memory",
    format: bytes,
    base: 1024,
    lines: { Process: (one) => one.processBytes, "Cached data": (one) => one.residentBytes },
  },
  {
    title: "Disk",
    format: bytes,
    base: 1024,
    lines: { Store: (one) => one.storeBytes, Log: (one) => one.logBytes },
  },
];

function Charts({ samples, spanMs }: { samples: readonly Sample[]; spanMs: number }) {
  const toMs = samples.at(-1)?.timeMs ?? Date.now();
  // The samples of a recently started node are stretched to fill the chart.
  const fromMs = Math.max(toMs - spanMs, Math.min(samples[0]?.timeMs ?? toMs, toMs - minuteMs));
  const shown = samples.filter(({ timeMs }) => timeMs >= fromMs);
  return (
    <>
      {charts.map((spec) => (
        <Chart key={spec.title} spec={spec} samples={shown} fromMs={fromMs} toMs={toMs} />
      ))}
    </>
  );
}

/** @param props.children - A card shown next to the charts. */
export function Load({
  groups,
  children,
}: {
  groups: readonly Group[];
  children: ComponentChildren;
}) {
  const [spanMs, setSpanMs] = useState(spans[0][0]);
  const [group, setGroup] = useState<number | null>(null);
  const leader = groups.find((one) => one.group === group)?.members.find(({ leads }) => leads);
  const source = [group, leader?.incarnation];
  const known = useMemo(() => ({ samples: [] as Sample[] }), source);
  const poll = usePoll(async (options) => {
    const afterMs = BigInt(known.samples.at(-1)?.timeMs ?? 0);
    const { samples } = toPlain(await admin.getLoad({ afterMs }, inGroup(group, options)));
    known.samples = [...known.samples, ...samples].slice(-samplesMax);
    return known.samples;
  }, source);
  const others = groups
    .filter(({ members }) => members.length > 0 && !members.some(({ self }) => self))
    .map((one) => [one.group, `Group ${one.group}`] as const);
  return (
    <>
      <header class="heading section">
        <h2>Load</h2>
        <div class="row">
          {others.length > 0 && (
            <Tabs
              label="Group"
              value={group}
              onValue={setGroup}
              options={[[null, "This group"], ...others]}
            />
          )}
          <Tabs label="Period" value={spanMs} onValue={setSpanMs} options={spans} />
        </div>
      </header>
      <div class="grid charts">
        {/* The page already says so if this node does not respond. */}
        <Loaded
          poll={poll.data === undefined || group !== null ? poll : { ...poll, problem: null }}
        >
          {(samples) => <Charts samples={samples} spanMs={spanMs} />}
        </Loaded>
        {children}
      </div>
    </>
  );
}
