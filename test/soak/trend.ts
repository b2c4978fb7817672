/**
 * Decides whether a series of measurements has levelled off, and draws it.
 * @module
 */

/** Measurements at regular intervals, by the name of their chart. */
type Series = ReadonlyMap<string, readonly number[]>;

const mean = (values: readonly number[]): number =>
  values.reduce((sum, value) => sum + value, 0) / values.length;

export const percentile = (values: readonly number[], share: number): number =>
  values.toSorted((one, other) => one - other)[Math.floor(values.length * share)] ?? 0;

/**
 * Compares the last third of a run with the middle third. The first third is the warm-up. Sizes
 * rise and fall with compaction, so their means are compared. Latency has outliers, so its medians
 * are. A steady rise from zero gives a ratio of 1.67.
 */
export function trendOf(name: string, values: readonly number[]) {
  const third = Math.floor(values.length / 3);
  const isLatency = name.includes("(ms)");
  const typical = isLatency ? (part: readonly number[]) => percentile(part, 0.5) : mean;
  const middle = typical(values.slice(-2 * third, -third));
  const last = typical(values.slice(-third));
  const ratioMax = isLatency ? 1.5 : /memory|objects/i.test(name) ? 1.05 : 1.2;
  return { middle, last, isGrowing: !(last <= middle * ratioMax + 2) };
}

const panel = { width: 280, height: 130, left: 46, top: 26, bottom: 22, right: 14 };
const columns = 3;

function plot(name: string, values: readonly number[], minutes: number, at: number): string {
  const width = panel.width - panel.left - panel.right;
  const height = panel.height - panel.top - panel.bottom;
  const highest = Math.ceil(Math.max(1, ...values));
  const points = values.map((value, n) => {
    const x = (n / Math.max(1, values.length - 1)) * width;
    return `${x.toFixed(1)},${(height * (1 - value / highest)).toFixed(1)}`;
  });
  const x = (at % columns) * panel.width + panel.left;
  const y = Math.floor(at / columns) * panel.height + panel.top;
  const color = trendOf(name, values).isGrowing ? "#d55e00" : "#0072b2";
  return `<g transform="translate(${x} ${y})">
<text y="-8" font-weight="bold">${name}</text>
<path d="M0 0V${height}H${width}" fill="none" stroke="#888"/>
<g text-anchor="end"><text x="-4" y="8">${highest}</text><text x="-4" y="${height}">0</text>
<text x="${width}" y="${height + 14}">${minutes} min</text></g>
<polyline points="${points.join(" ")}" fill="none" stroke="${color}"/></g>`;
}

/** An SVG image with one chart for each series. */
export function charts(series: Series, minutes: number): string {
  const height = Math.ceil(series.size / columns) * panel.height;
  const size = `width="${columns * panel.width}" height="${height}"`;
  const plots = [...series].map(([name, values], at) => plot(name, values, minutes, at));
  return `<svg xmlns="http://www.w3.org/2000/svg" ${size} font-family="sans-serif" font-size="11">
<title>Resource use and latency during the soak test</title>
<rect ${size} fill="#fff"/>
${plots.join("\n")}
</svg>
`;
}
