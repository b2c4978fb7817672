/**
 * The version of the rows that hold the search index definitions, and what a flush does to them.
 * The groups of a cluster adopt the rows with the highest version, so a flush must raise it too.
 * Otherwise the other groups would bring the definitions back. See docs/formats/search.md.
 * @module
 */
import type { TextRows } from "./stored-rows.ts";

export const versionRow = "version";

export function raiseIndexVersion(rows: TextRows): void {
  rows.set(versionRow, String(Number(rows.all.get(versionRow) ?? 0) + 1));
}

export function dropAllIndexes(rows: TextRows): void {
  const names = [...rows.all.keys()].filter((name) => name !== versionRow);
  for (const name of names.sort()) rows.set(name, "");
  if (names.length > 0) raiseIndexVersion(rows);
}
