// Goal: `--without NAME` keeps working when the code around a safeguard is refactored, and the
// list of safeguards refers to tests that exist.
import { readFileSync } from "node:fs";
import { expect, test } from "vitest";
import { safeguards } from "../simulation/safeguards.ts";
import { sourceFiles } from "./sources.ts";

test("safeguards: each one names text that the source still contains", () => {
  const missing = Object.entries(safeguards).flatMap(([name, edits]) =>
    edits
      .filter(([path, text]) => {
        const source = readFileSync(new URL(`../../src/${path}`, import.meta.url), "utf8");
        return !source.includes(text);
      })
      .map(([path, text]) => `${name}: ${path} lacks ${text}`),
  );
  expect(missing).toEqual([]);
});

/** See docs/development/testing.md#safeguards. Tests are given by the beginning of their names. */
interface Safeguard {
  readonly evidence: string;
  /** What the safeguard does, and when that ends. */
  readonly step: string;
  readonly fires: readonly string[];
  readonly staysQuiet: readonly string[];
}

test("safeguards: each listed one is tested both when it fires and when it stays quiet", () => {
  const url = new URL("testdata/safeguards.json", import.meta.url);
  const byArea: Record<string, Safeguard[]> = JSON.parse(readFileSync(url, "utf8"));
  const rows = Object.values(byArea).flat();
  const tests = sourceFiles("", [".test.ts", "suite.ts"])
    .map(({ text }) => text.replaceAll("`", '"'))
    .join("");
  const problems = rows.flatMap(({ evidence, fires, staysQuiet }) =>
    [fires, staysQuiet].flatMap((names) => {
      if (names.length === 0) return `${evidence} lacks a test`;
      return names.filter((name) => !tests.includes(`"${name}`));
    }),
  );
  expect(rows).not.toEqual([]);
  expect(problems).toEqual([]);
});
