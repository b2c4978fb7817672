// Goal: a setting is declared once, and the files that are generated from its row are current.
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import {
  optionsPath,
  referencePath,
  renderOptions,
  renderReference,
} from "../../scripts/settings-doc.ts";
import { settingNames, settingSections, settingsWith } from "../../src/settings/table.ts";
import { root } from "./sources.ts";

const read = (path: string): string => readFileSync(join(root, path), "utf8");

test("settings: the reference page is current (else: npm run settings:doc)", () => {
  const page = read(referencePath);
  expect(page).toBe(renderReference(page));
  expect(settingNames.filter((name) => !page.includes(`\n| \`--${name}\` |`))).toEqual([]);
});

test("settings: the options of the library are current (else: npm run settings:doc)", () => {
  expect(read(optionsPath)).toBe(renderOptions());
});

test("settings: no name is declared in two sections", () => {
  expect(Object.values(settingSections).flatMap(Object.keys)).toEqual(settingNames);
});

test("settings: the library and CONFIG GET offer only settings that reach the node", () => {
  const ofNode = settingsWith("node");
  expect(settingsWith("configGet").filter((name) => !ofNode.includes(name))).toEqual([]);
  // `open` itself handles the first three, and passes the others to the Redis server.
  expect(settingsWith("library").filter((name) => !ofNode.includes(name))).toEqual([
    ...["kek", "audit-log", "audit-keep"],
    ...["maxmemory", "maxmemory-policy", "notify-keyspace-events", "prefer-settings"],
  ]);
});
