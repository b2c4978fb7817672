/**
 * Draws the points of a time series. Its legend shows the newest one, or the one near the pointer.
 * Unlike the node's own metrics, the values may be negative, and the times need not be dates.
 * @module
 */
import { useState } from "preact/hooks";
import { time } from "../../ui/format.ts";

export type Point = readonly [time: bigint, value: number];

/** A time outside the years 2001 to 9999 is shown as a number. */
export const timeText = (ms: bigint): string =>
  ms < 1e12 || ms > 253_402_300_799_999 ? String(ms) : time(Number(ms));

const valueText = (value: number, digits: number): string =>
  String(Number(value.toPrecision(digits)));

/** @param points - At least one, in the order of time. */
export function SeriesChart({ title, points }: { title: string; points: readonly Point[] }) {
  const [pointer, setPointer] = useState(100);
  const [from] = points[0];
  const [to] = points[points.length - 1];
  const values = points.map(([, value]) => value);
  const bottom = Math.min(...values);
  const top = Math.max(...values);
  const x = ([ms]: Point): number =>
    to === from ? 50 : (100 * Number(ms - from)) / Number(to - from);
  // The halves cannot overflow.
  const y = ([, value]: Point): number =>
    top === bottom ? 50 : 100 * ((top / 2 - value / 2) / (top / 2 - bottom / 2));
  const line = points.map((point) => `${x(point).toFixed(2)} ${y(point).toFixed(2)}`).join("L");
  const shown = points.reduce((best, point) =>
    Math.abs(x(point) - pointer) < Math.abs(x(best) - pointer) ? point : best,
  );
  const follow = ({ clientX, currentTarget }: PointerEvent) => {
    const { left, width } = (currentTarget as Element).getBoundingClientRect();
    setPointer((100 * (clientX - left)) / width);
  };
  return (
    <div class="samples series-0">
      <dl class="legend">
        <div>
          <dt>{title}</dt>
          <dd>{`${valueText(shown[1], 8)} at ${timeText(shown[0])}`}</dd>
        </div>
      </dl>
      <div class="chart" aria-hidden="true">
        <div class="scale">
          {[top, top / 2 + bottom / 2, bottom].map((value, n) => (
            <span key={n}>{valueText(value, 4)}</span>
          ))}
        </div>
        <svg
          viewBox="0 0 100 100"
          preserveAspectRatio="none"
          aria-hidden="true"
          onPointerMove={follow}
          onPointerLeave={() => setPointer(100)}
        >
          <path class="rule" d="M0 0H100M0 50H100M0 100H100" />
          <path class="line" d={`M${line}h0`} />
          <path class="cursor" d={`M${x(shown)} 0V100`} />
        </svg>
        <div class="times">
          <span>{timeText(from)}</span>
          <span>{timeText(to)}</span>
        </div>
      </div>
    </div>
  );
}
