// Goal: the program, the documentation and the error codes all use the same table.
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { renderErrors, renderStableErrors } from "../../scripts/errors-doc.ts";
import { stableCodes } from "../../scripts/stable-errors.ts";
import { errorTable } from "../../src/base/errors.ts";
import { anchorsOf, root } from "./sources.ts";

const rows = Object.entries(errorTable);

test("errors: docs/errors.md equals the table (else: npm run errors:doc)", () => {
  expect(readFileSync(join(root, "docs/errors.md"), "utf8")).toBe(renderStableErrors());
});

test("errors: the complete reference has a section for every code", () => {
  const anchors = anchorsOf(renderErrors(errorTable));
  expect(rows.filter(([code]) => !anchors.includes(code.toLowerCase()))).toEqual([]);
});

test("errors: no code of the directory etcd is stable, because that setup will change", () => {
  const ofDirectory = rows.filter(
    ([code, { what }]) => /(^|_)HOME_/.test(code) || what.includes("directory etcd"),
  );
  expect(ofDirectory.length).toBeGreaterThan(0);
  expect(ofDirectory.map(([code]) => code).filter((code) => stableCodes.has(code))).toEqual([]);
});

test("errors: codes are upper-case words with underscores", () => {
  const odd = rows
    .map(([code]) => code)
    .filter((code) => !/^[A-Z][A-Z0-9]+(_[A-Z0-9]+)+$/.test(code));
  expect(odd).toEqual([]);
});

test("errors: every row says what is wrong, what is safe and what to do", () => {
  const odd = rows.filter(([, row]) =>
    [row.what, row.kept, row.todo].some((text) => text.length < 8 || /[.\n]$/.test(text)),
  );
  expect(odd.map(([code]) => code)).toEqual([]);
});

test("errors: advice names etcd's tools and settings only for an external etcd", () => {
  // A cluster that runs its own etcd has one group, and no login or limits to configure.
  const external = /GROUP|HOME|DIRECTORY|_MOVE_|^LOG_(MAINTENANCE|LOGIN)_/;
  const odd = rows.filter(([code, { todo }]) => {
    const [general] = todo.split("external etcd");
    return !external.test(code) && /etcdctl|--etcd(?!-program)|--founders|--cluster/.test(general);
  });
  expect(odd.map(([code]) => code)).toEqual([]);
});
