/**
 * Prints CPU times in columns, one for each server. The first column is this checkout, and the
 * others also show its time as a multiple of theirs.
 * @module
 */
import { geometricMean } from "./statistics.ts";

const labelWidth = 52;
const timeWidth = 12;
const ratioWidth = 8;

const shown = (number: number): string => number.toFixed(number < 100 ? 2 : 0);

export function printHeader(title: string, names: readonly string[], more = ""): void {
  const widthOf = (n: number): number => timeWidth + (n === 0 ? 0 : ratioWidth);
  const cells = names.map((name, n) => name.slice(0, widthOf(n) - 1).padStart(widthOf(n)));
  console.log(`\n${title.padEnd(labelWidth)}${cells.join("")}${more}`);
}

export function printRow(label: string, times: readonly number[], more = ""): void {
  const cells = times.map((time, n) => {
    const ratio = n === 0 ? "" : `${shown(times[0] / time)}×`.padStart(ratioWidth);
    return shown(time).padStart(timeWidth) + ratio;
  });
  console.log(label.padEnd(labelWidth) + cells.join("") + more);
}

/** The geometric mean of each column. */
export const meansOf = (rows: readonly (readonly number[])[]): number[] =>
  rows[0].map((_, n) => geometricMean(rows.map((row) => row[n])));
