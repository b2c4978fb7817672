// Goal: a replica changes only through its own methods, so that its invariants can be checked in
// one folder.
// Method: search the source for writable fields, and for assignments from other folders.
import { expect, test } from "vitest";
import { isTestFile, sourceFiles, withoutText } from "./sources.ts";

const files = sourceFiles("src", [".ts"]).filter(({ path }) => !isTestFile(path));
const textOf = (path: string): string =>
  withoutText(files.find((file) => file.path === path)?.text ?? "");

test("replica: every public field is read-only", () => {
  const text = textOf("src/replica/replica.ts");
  const body = text.slice(text.indexOf("export class Replica"));
  expect(body).toContain("  readonly state");
  expect(body.match(/^ {2}(set \w+\(|\w+[!?]?(:| =) ).*/gm)).toBeNull();
});

test("replica: no other folder assigns to a replica or to one of its parts", () => {
  const parts = [...textOf("src/replica/parts.ts").matchAll(/readonly (\w+):/g)];
  // Unrelated variables have these names too, so they count only after `replica.`.
  const ambiguous = ["keys", "requests", "state"];
  const distinct = parts.map(([, name]) => name).filter((name) => !ambiguous.includes(name));
  const names = ["replica", ...distinct].join("|");
  const assignment = new RegExp(`\\b(${names})(\\.\\w+)+(\\[.*\\])?( [-+?|&]*= |\\+\\+|--).*`, "g");
  const found = files
    .filter(({ path }) => /^src\/(key-management|cluster|backup|redis-replicas|node)\//.test(path))
    .flatMap(({ path, text }) =>
      (withoutText(text).match(assignment) ?? []).map((line) => `${path}: ${line}`),
    );
  expect(found).toEqual([]);
});

test("replica: backup and erasure use it only through their own interfaces", () => {
  const importers = files
    .filter(({ path }) => /^src\/(backup|key-management\/erasure)\//.test(path))
    .filter(({ text }) => text.includes('/replica/replica.ts"'));
  expect(importers.map(({ path }) => path)).toEqual([
    "src/backup/backup-replica.ts",
    "src/key-management/erasure/erasure-replica.ts",
  ]);
});
