// Goal: a reader can reach every page of the documentation from its index.
import { posix } from "node:path";
import { expect, test } from "vitest";
import { sourceFiles } from "./sources.ts";

test("docs: every page is listed in an index", () => {
  const pages = sourceFiles("docs", [".md"]);
  const indexes = pages.filter(({ path }) =>
    /^docs\/(formats\/|decisions\/)?README\.md$/.test(path),
  );
  const listed = indexes.flatMap(({ path, text }) =>
    [...text.matchAll(/^[-|].*?\]\(([^)#]+)\)/gm)].map(([, to]) =>
      posix.join(posix.dirname(path), to),
    ),
  );
  const unlisted = pages.map(({ path }) => path).filter((path) => !listed.includes(path));
  expect(unlisted).toEqual(["docs/README.md"]);
});
