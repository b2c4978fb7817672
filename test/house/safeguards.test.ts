// Goal: `--without NAME` keeps working when the code around a safeguard is refactored.
import { readFileSync } from "node:fs";
import { expect, test } from "vitest";
import { safeguards } from "../simulation/safeguards.ts";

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
