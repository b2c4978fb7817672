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

test("safeguards: each listed one is tested both when it fires and when it stays quiet", () => {
  const url = new URL("../../docs/development/safeguards.md", import.meta.url);
  const rows = readFileSync(url, "utf8").match(/^\| (?!Evidence ).*/gm) ?? [];
  const tests = sourceFiles("", [".test.ts", "suite.ts"])
    .map(({ text }) => text.replaceAll("`", '"'))
    .join("");
  const problems = rows.flatMap((row) => {
    const [, evidence, , fires = "", staysQuiet = ""] = row.split("|");
    return [fires, staysQuiet].flatMap((cell) => {
      const names = [...cell.matchAll(/`([^`]+)`/g)].map(([, name]) => name);
      if (names.length === 0) return `${evidence.trim()} lacks a test`;
      return names.filter((name) => !tests.includes(`"${name}`));
    });
  });
  expect(rows).not.toEqual([]);
  expect(problems).toEqual([]);
});
