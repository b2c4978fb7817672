/**
 * A line chart over time. Its legend shows the latest values, or those under the pointer.
 * @module
 */
import { useState } from "preact/hooks";
import { time } from "../../ui/format.ts";
import { Card } from "../../ui/layout.tsx";

interface Timed {
  readonly timeMs: number;
}

export interface ChartSpec<Sample> {
  readonly title: string;
  readonly format: (value: number) => string;
  /** Use 1024 for byte values. */
  readonly base?: number;
  /** The top of the axis. Defaults to just above the highest value. */
  readonly top?: number;
  /** Extracts each series' value from a sample, or undefined if it is missing. */
  readonly lines: Readonly<Record<string, (sample: Sample) => number | undefined>>;
}

type Point = readonly [timeMs: number, value: number];

const pointsMax = 150;
/** A line is interrupted if this many points are missing. */
const missingMax = 5;
const stepMsMin = 2000;

/** The mean value in each time bucket. The buckets are fixed, so past data keeps its shape. */
function pointsOf<Sample extends Timed>(
  samples: readonly Sample[],
  read: (sample: Sample) => number | undefined,
  stepMs: number,
): Point[] {
  const known = samples.filter((one) => read(one) !== undefined);
  const steps = Map.groupBy(known, ({ timeMs }) => Math.floor(timeMs / stepMs));
  return [...steps.values()].map((some) => [
    some[some.length - 1].timeMs,
    some.reduce((sum, one) => sum + (read(one) ?? 0), 0) / some.length,
  ]);
}

/** Rounds the value up to a round number. */
function roundUp(value: number, base: number): number {
  if (value <= 0) return 2;
  const unit = base ** Math.floor(Math.log(value) / Math.log(base));
  const power = unit * 10 ** Math.floor(Math.log10(value / unit));
  const top = power * ([1, 2, 3, 4, 6, 8].find((one) => one * power >= value) ?? 10);
  return top >= 1000 * unit ? base * unit : top;
}

/** The continuous segments of a line. */
function runsOf(points: readonly Point[], stepMs: number): Point[][] {
  const runs: Point[][] = [];
  for (const [n, point] of points.entries())
    if (n > 0 && point[0] - points[n - 1][0] <= missingMax * stepMs) runs.at(-1)?.push(point);
    else runs.push([point]);
  return runs;
}

interface ChartProps<Sample> {
  spec: ChartSpec<Sample>;
  samples: readonly Sample[];
  fromMs: number;
  toMs: number;
}

export function Chart<Sample extends Timed>({ spec, samples, fromMs, toMs }: ChartProps<Sample>) {
  const [pointer, setPointer] = useState<number | null>(null);
  const stepMs = stepMsMin * Math.ceil((toMs - fromMs) / pointsMax / stepMsMin);
  const lines = Object.entries(spec.lines).map(([name, read]) => ({
    name,
    points: pointsOf(samples, read, stepMs),
  }));
  const highest = Math.max(0, ...lines.flatMap(({ points }) => points.map(([, value]) => value)));
  const top = spec.top ?? roundUp(highest, spec.base ?? 10);
  const x = (ms: number) => ((100 * (ms - fromMs)) / (toMs - fromMs)).toFixed(2);
  const path = (run: Point[]) => run.map(([ms, value]) => `${x(ms)} ${100 - (100 * value) / top}`);
  const atMs = fromMs + (pointer ?? 1) * (toMs - fromMs);
  const shown = (points: Point[]): string => {
    const point = points.findLast(([ms]) => ms <= atMs + stepMs / 2);
    return point === undefined || atMs - point[0] > missingMax * stepMs
      ? "–"
      : spec.format(point[1]);
  };
  const follow = ({ clientX, currentTarget }: PointerEvent) => {
    const { left, width } = (currentTarget as Element).getBoundingClientRect();
    setPointer((clientX - left) / width);
  };
  return (
    <Card title={spec.title}>
      <dl class="legend">
        {lines.map(({ name, points }, n) => (
          <div key={name} class={`series-${n}`}>
            <dt>{name}</dt>
            <dd>{shown(points)}</dd>
          </div>
        ))}
      </dl>
      <div class="chart" aria-hidden="true">
        <div class="scale">
          {[top, top / 2, 0].map((value) => (
            <span key={value}>{value === 0 ? 0 : spec.format(value)}</span>
          ))}
        </div>
        <svg
          viewBox="0 0 100 100"
          preserveAspectRatio="none"
          aria-hidden="true"
          onPointerMove={follow}
          onPointerLeave={() => setPointer(null)}
        >
          <path class="rule" d="M0 0H100M0 50H100M0 100H100" />
          {lines.map(({ name, points }, n) => (
            <g key={name} class={`series-${n}`}>
              {runsOf(points, stepMs).map((run) => (
                <g key={run[0][0]}>
                  <path class="area" d={`M${x(run[0][0])} 100L${path(run).join("L")}V100`} />
                  <path class="line" d={`M${path(run).join("L")}h0`} />
                </g>
              ))}
            </g>
          ))}
          {pointer !== null && <path class="cursor" d={`M${100 * pointer} 0V100`} />}
        </svg>
        <div class="times">
          <span>{time(fromMs).slice(11, 19)}</span>
          <span>{time(atMs).slice(11)}</span>
        </div>
      </div>
    </Card>
  );
}
