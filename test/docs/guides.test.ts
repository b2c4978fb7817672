// Goal: the console can open every guide that a message names, and every link between the guides.
import { globSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { renderGuides } from "../../scripts/guides.ts";
import { drawbacks } from "../../src/replica/api/rank.ts";
import { root } from "../support/server.ts";

const guides = renderGuides();

function isMissing(link: string, from = "/"): boolean {
  const { pathname, hash } = new URL(link, `http://node${from}`);
  return guides[pathname]?.includes(hash && `id="${hash.slice(1)}"`) !== true;
}

test("guides: each one that a message names is served", () => {
  const named = globSync("{src,console}/**/*.{ts,tsx}", { cwd: root })
    .filter((path) => !/\.test\.ts$|\/testing\//.test(path))
    .map((path) => readFileSync(join(root, path), "utf8").replace(/^\s*(\/?\*|\/\/).*/gm, ""))
    .flatMap((code) => code.match(/docs\/[\w/-]+\.md(#[\w-]+)?/g) ?? []);
  expect(named.length).toBeGreaterThan(20);
  expect(named.filter((link) => isMissing(link))).toEqual([]);
});

test("guides: the references of errors, alarms and commands are complete", () => {
  expect(guides["/docs/errors.md"]).toContain('id="kek_replaced"');
  expect(guides["/docs/alarms.md"]).toContain("What to do:");
  expect(guides["/docs/commands.md"]).toContain("<code>GET key</code>");
});

test("guides: no link between them is dead", () => {
  for (const [path, html] of Object.entries(guides)) {
    const links = html.replace(/<nav>.*/, "").match(/(?<=<a href=")(?!https:)[^"]+/g) ?? [];
    expect(
      links.filter((link) => isMissing(link, path)),
      path,
    ).toEqual([]);
  }
});

test("guides: the table of drawbacks has each one at its rank", () => {
  const page = readFileSync(join(root, "docs/operations/cluster.md"), "utf8");
  const listed = [...page.matchAll(/^\| ([1-5]) \| ([^|]+) \|/gm)].flatMap(([, rank, texts]) =>
    texts.split("; ").map((text) => `${rank} ${text}`),
  );
  expect(listed).toEqual(Object.values(drawbacks).map(({ rank, text }) => `${rank} ${text}`));
});
