/**
 * Draws the chart of LATENCY GRAPH, as the command's documentation shows it: one bar per point,
 * with its label reading downwards below it. https://redis.io/docs/latest/commands/latency-graph/
 * @module
 */
interface Point {
  readonly value: number;
  readonly label: string;
}

const columnsMax = 80;

/** The bars from the lowest value to the highest. Each reads from top to bottom. */
const bars = [
  "   _",
  "   o",
  "   #",
  "  _|",
  "  o|",
  "  #|",
  " _||",
  " o||",
  " #||",
  "_|||",
  "o|||",
  "#|||",
];

/** Prints each text downwards, in a column of its own. */
function transpose(columns: readonly string[]): string {
  const height = Math.max(...columns.map(({ length }) => length));
  const lineAt = (row: number): string => columns.map((text) => text[row] ?? " ").join("");
  return Array.from({ length: height }, (_, row) => `${lineAt(row)}\n`).join("");
}

/** All points share one scale. After 80 of them, the chart continues below an empty line. */
export function sparkline(points: readonly Point[]): string {
  const values = points.map(({ value }) => value);
  const low = Math.min(...values);
  const span = Math.max(...values) - low || 1;
  const columns = points.map(({ value, label }) => {
    const level = Math.floor((bars.length * (value - low)) / span);
    return `${bars[Math.min(level, bars.length - 1)]} ${label}`;
  });
  const charts: string[] = [];
  while (columns.length > 0) charts.push(transpose(columns.splice(0, columnsMax)));
  return charts.join("\n");
}
