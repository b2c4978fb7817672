// Goal: code, messages and documents use the terms of docs/glossary.md, not private synonyms.
// Method: search all text and file names, with identifiers split into words.
import { expect, test } from "vitest";
import { type SourceFile, sourceFiles } from "./sources.ts";

/** Names that programs depend on, and that the glossary lists. */
const stableNames = [
  /\b[A-Z_]{2,}\b/,
  /[-_]damaged|StoreDamaged|\bdamage[:\]]|\.damage\b|(^|[`/])Damage /,
  /life-refused|\blife[/\\|]/,
  /"doubts"|\bdoubts[:,]|: doubts/,
];
const anyStableName = new RegExp(stableNames.map(({ source }) => source).join("|"), "g");

/** The standard term, and the words that it replaces. */
const replaced: Readonly<Record<string, RegExp>> = {
  "liveness record, incarnation":
    /\b(?<!half-|shelf )(life\b(?! cycle)|(the|its|their|all|old|new|and) lives\b)/,
  "dry run": /\brehears/,
  corruption: /\b(un)?damage[ds]?\b/,
  "suspect keys": /\bdoubts\b/,
  maintenance: /\bupkeep\b/,
  "retry deadline": /\bpatien(ce|t|tly)\b/,
  "unauthenticated client": /\bstrangers?\b/,
  "in flight": /\bunder ?way\b/,
  CPU: /\bprocessors?\b/,
  "slot migration": /\bmoves? of slots\b/,
  "point-in-time recovery": /\brestores? (to )?any second\b/,
  "log retention": /\bhold on the log\b/,
  "wrapped keys": /\b(the|its|their|old|new|all|of|no) wraps\b/,
};

const endings = [".ts", ".tsx", ".c", ".h", ".sh", ".md", ".proto", ".yml", ".yaml"];
const files = sourceFiles("", endings).filter(
  ({ path }) => path !== "docs/glossary.md" && path !== "test/house/terms.test.ts",
);

const wordsOf = (line: string): string =>
  line
    .replace(anyStableName, " ")
    .replace(/([a-z])([A-Z])/g, "$1 $2")
    .toLowerCase();

/** The file names and lines with a match. A search for the bare letters first saves time. */
function uses(pattern: RegExp, within: readonly SourceFile[]): string[] {
  const letters = new RegExp(pattern.source.replaceAll("\\b", "").replaceAll(" ", " ?"), "i");
  return within
    .filter(({ path, text }) => letters.test(path) || letters.test(text))
    .flatMap(({ path, text }) =>
      [path, ...text.split("\n")]
        .filter((line) => letters.test(line) && pattern.test(wordsOf(line)))
        .map((line) => `${path}: ${line.trim()}`),
    );
}

test.each(Object.entries(replaced))("terms: nothing has another word for %s", (_term, pattern) => {
  expect(uses(pattern, files)).toEqual([]);
});

test("terms: the backup has writer epochs, not claims", () => {
  const backup = files.filter(({ path }) => /(^|\/)backup[/.]/.test(path));
  expect(uses(/\bclaim(s|ed)?\b/, backup)).toEqual([]);
});

test("terms: a function that throws unless a condition holds is named require…", () => {
  const named = files.filter(({ text }) => /\bneed(?!Of\b)[A-Z]\w*\(/.test(text));
  expect(named.map(({ path }) => path)).toEqual([]);
});
