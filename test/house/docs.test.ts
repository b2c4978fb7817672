// Goal: a reader can reach every page of the documentation from its index, every page that the code
// names exists, and a guide does not burden its reader with older databases.
import { posix } from "node:path";
import { expect, test } from "vitest";
import { anchorsOf, sourceFiles } from "./sources.ts";

test("docs: every page is listed in an index", () => {
  const pages = sourceFiles("docs", [".md"]);
  const indexes = pages.filter(({ path }) =>
    /^docs\/(README|architecture|formats\/README)\.md$/.test(path),
  );
  const listed = indexes.flatMap(({ path, text }) =>
    [...text.matchAll(/^[-|].*?\]\(([^)#]+)\)/gm)].map(([, to]) =>
      posix.join(posix.dirname(path), to),
    ),
  );
  const unlisted = pages.map(({ path }) => path).filter((path) => !listed.includes(path));
  expect(unlisted).toEqual(["docs/README.md"]);
});

test("docs: the pages and sections that the code names exist", () => {
  const known = new Set(
    sourceFiles("docs", [".md"]).flatMap(({ path, text }) => [
      path,
      ...anchorsOf(text).map((anchor) => `${path}#${anchor}`),
    ]),
  );
  const code = [".ts", ".tsx", ".mjs", ".c", ".h", ".sh", ".proto", ".yml", ".yaml"];
  const broken = sourceFiles("", code).flatMap(({ path, text }) =>
    (text.match(/\bdocs\/[\w/-]+\.md(#[\w-]+)?/g) ?? [])
      .filter((name) => !known.has(name))
      .map((name) => `${path}: ${name}`),
  );
  expect(broken).toEqual([]);
});

/** Pages about versions and formats, and pages for contributors. */
const aboutLevels = [
  ...["CHANGELOG.md", "docs/compatibility.md", "docs/errors.md", "docs/operations/upgrade.md"],
  ...["docs/design/", "docs/development/", "docs/formats/"],
];

/** Finds "level 2", also across a link or a line break, but not in the output of a command. */
function levelsIn(text: string): string[] {
  const prose = text.replace(/```.*?```/gs, "").replace(/\]\([^)]*\)/g, "");
  return prose.match(/\blevels?[\s-]+\d+/gi) ?? [];
}

test("docs: guides describe a new database, and leave older levels to the upgrade guide", () => {
  const found = sourceFiles("", [".md"])
    .filter(({ path }) => !aboutLevels.some((start) => path.startsWith(start)))
    .flatMap(({ path, text }) => levelsIn(text).map((words) => `${path}: ${words}`));
  expect(found).toEqual(["SECURITY.md: level 1"]);
});

test("docs: a level is found behind a link and a line break", () => {
  const text = "At [feature level](upgrade.md#level-3)\n  1.\n```\nfeature level 3\n```";
  expect(levelsIn(text)).toEqual(["level\n  1"]);
});
