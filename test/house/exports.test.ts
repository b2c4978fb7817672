// Goal: a module exports only the names that another file uses, so that the compiler and the linter
// can find dead code.
// Method: a name counts as used if it occurs in the code of a file that imports its module. The
// library's public API counts through the re-exports of src/index.ts.
import { readFileSync } from "node:fs";
import { posix } from "node:path";
import { expect, test } from "vitest";
import { importsOf, type SourceFile, sourceFiles, withoutText } from "./sources.ts";

const declaration =
  /^export (?:declare |abstract |async )*(?:function\*?|const|let|class|interface|type) (\w+)/gm;
/** `export { a, b as c }` and `export const [a, b] = …`. */
const list = /^export (?:type |const )?[{[]([^}\]]*)[}\]]/gm;

function exportsOf(code: string): string[] {
  const declared = [...code.matchAll(declaration)].map((match) => match[1]);
  const listed = [...code.matchAll(list)].flatMap((match) => match[1].match(/\w+(?=\s*(,|$))/g));
  return [...declared, ...listed.filter((name) => name !== null)];
}

/** Returns `path: name` for each export that no importer mentions. */
function unusedExports(files: readonly SourceFile[]): string[] {
  const importers = new Map<string, Set<string>[]>();
  const resolve = (from: string, name: string): string => posix.join(posix.dirname(from), name);
  const add = (path: string, users: readonly Set<string>[]): void =>
    void importers.set(path, [...(importers.get(path) ?? []), ...users]);
  const modules = files.map(({ path, text }) => {
    const code = withoutText(text);
    const words = new Set(code.match(/\w+/g));
    for (const name of importsOf(text)) add(resolve(path, name), [words]);
    return { path, names: exportsOf(code) };
  });
  for (const { path, text } of files)
    for (const [, name] of text.matchAll(/^export \* from "(.*)"/gm))
      add(resolve(path, name), importers.get(path) ?? []);
  return modules.flatMap(({ path, names }) =>
    names
      .filter((name) => !importers.get(path)?.some((words) => words.has(name)))
      .map((name) => `${path}: ${name}`),
  );
}

/** No source file imports these types, but the package's declaration files refer to them. */
const inferredTypes = [
  "src/key-management/erasure/deletion.ts: EraseRequest",
  "src/key-management/erasure/node-steps.ts: OldData",
  "src/state/commands/container.ts: ContainerCall",
  "src/state/commands/queues/define.ts: QueueCommand",
  "src/state/commands/search/define.ts: SearchRequest",
];

test("exports: each one is used by another file", () => {
  // The tests import the collector under the name `vitest`.
  const isExempt = /^(src\/(index\.ts|proto\/)|test\/mutation\/collector\.ts)/;
  const unused = unusedExports(sourceFiles("", [".ts", ".tsx", ".mjs"]));
  expect(unused.filter((line) => !isExempt.test(line)).sort()).toEqual(inferredTypes);
});

test("exports: a name counts only in the code of a file that imports its module", () => {
  const files = [
    {
      path: "a/a.ts",
      text: "export const used = 1;\nexport type Own = 2;\nexport { x as listed };",
    },
    { path: "b/b.ts", text: 'import { used } from "../a/a.ts"; // Own' },
    { path: "b/c.ts", text: "const listed = 3;" },
  ];
  expect(unusedExports(files)).toEqual(["a/a.ts: Own", "a/a.ts: listed"]);
});

test("exports: every worker is part of the bundle and of the package", () => {
  const workers = sourceFiles("src", ["-worker.ts"]).map(({ path }) => path);
  const lists = ["scripts/bundle.ts", "tsconfig.package.json"];
  expect(workers.length).toBeGreaterThan(3);
  for (const list of lists) {
    const text = readFileSync(new URL(`../../${list}`, import.meta.url), "utf8");
    expect(
      workers.filter((path) => !text.includes(`"${path}"`)),
      list,
    ).toEqual([]);
  }
});
