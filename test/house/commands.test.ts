// Goal: the definition of each command is complete, and docs/commands.md shows it.
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { renderCommandStatus } from "../../scripts/commands-doc.ts";
import { serverCategories } from "../../src/state/commands/categories.ts";
import { categories } from "../../src/state/commands/command.ts";
import { table } from "../differential/known.ts";
import { root } from "./sources.ts";

test("commands: docs/commands.md is current (else: npm run commands:doc)", () => {
  expect(readFileSync(join(root, "docs/commands.md"), "utf8")).toBe(renderCommandStatus());
});

test("commands: src/state/commands/categories.ts lists exactly the server commands", () => {
  const names = table.all.filter(({ server }) => server !== null).map(({ name }) => name);
  expect([...serverCategories.keys()].sort()).toEqual(names.sort());
  for (const [name, words] of serverCategories)
    expect(words, name).toEqual(categories.filter((category) => words.includes(category)));
});

test("commands: a summary is one short line without a full stop", () => {
  for (const { name, spec, server } of table.all)
    expect((spec ?? server)?.summary, name).toMatch(/^[A-Z].{8,78}[^.]$/);
});
