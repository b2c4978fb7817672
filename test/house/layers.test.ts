// Goal: imports only go from higher to lower layers, there are no import cycles, and code uses
// clocks, randomness, files and sockets only through the interfaces in `base`.
// Method: check every module in src. Tests and suites may import anything.
import { posix } from "node:path";
import { expect, test } from "vitest";
import {
  featureHooks,
  forbiddenNames,
  hasLayer,
  importsFeature,
  mayImport,
  mayImportBuiltin,
  mayImportPackage,
} from "./layers.ts";
import { importsOf, isTestFile, type SourceFile, sourceFiles, withoutText } from "./sources.ts";

const modules = sourceFiles("src", [".ts"]).filter((file) => !isTestFile(file.path));

const consoleModules = sourceFiles("console", [".ts", ".tsx"]);

/** Imports of files in the repository, as paths from its root. */
function internalImports(file: SourceFile): string[] {
  return importsOf(file.text)
    .filter((name) => name.startsWith("."))
    .map((name) => posix.normalize(posix.join(posix.dirname(file.path), name)));
}

function eachModule(complaint: (file: SourceFile) => string[], files = modules): string[] {
  return files.flatMap((file) => complaint(file).map((text) => `${file.path}: ${text}`));
}

test("layers: every module of src belongs to a layer", () => {
  expect(modules.map((file) => file.path).filter((path) => !hasLayer(path))).toEqual([]);
});

test("layers: imports only go down", () => {
  const upward = eachModule(
    (file) => internalImports(file).filter((path) => !mayImport(file.path, path)),
    [...modules, ...consoleModules],
  );
  expect(upward).toEqual([]);
});

test("layers: an import that goes up or sideways is refused, at every depth", () => {
  expect(mayImport("src/node/open.ts", "src/replica/replica.ts")).toBe(true);
  expect(mayImport("src/replica/replica.ts", "src/node/open.ts")).toBe(false);
  expect(mayImport("src/state/machine/machine.ts", "src/storage/log/log.ts")).toBe(false);
  expect(mayImport("src/replica/propose/proposer.ts", "src/replica/replica.ts")).toBe(false);
  expect(mayImport("src/state/keyspace/pages/root.ts", "src/state/keyspace/api.ts")).toBe(false);
  expect(mayImport("src/storage/log/log.ts", "src/resp/writer.ts")).toBe(false);
  expect(mayImport("console/pages/index.ts", "console/shell/app.tsx")).toBe(false);
  expect(mayImportBuiltin("src/servers/redis/host.ts", "node:net")).toBe(false);
});

test("layers: exactly the listed modules of the engine import search or queues", () => {
  const importers = modules
    .filter((file) => internalImports(file).some((path) => importsFeature(file.path, path)))
    .map(({ path }) => posix.relative("src", path));
  expect(importers).toEqual(featureHooks);
});

test("layers: src imports no tests and no files outside src", () => {
  const outside = eachModule((file) =>
    internalImports(file).filter(
      (path) =>
        (!path.startsWith("src/") && !path.startsWith("native/") && path !== "package.json") ||
        isTestFile(path),
    ),
  );
  expect(outside).toEqual([]);
});

test("layers: built-in modules are only used where they are allowed", () => {
  const refused = eachModule((file) =>
    importsOf(file.text).filter(
      (name) => name.startsWith("node:") && !mayImportBuiltin(file.path, name),
    ),
  );
  expect(refused).toEqual([]);
});

test("layers: packages are only used where they are allowed", () => {
  const refused = eachModule((file) =>
    importsOf(file.text)
      .filter((name) => /^[a-z@]/.test(name) && !name.startsWith("node:"))
      .filter((name) => !mayImportPackage(file.path, name)),
  );
  expect(refused).toEqual([]);
});

test("layers: clocks, randomness and the process are only used where they are allowed", () => {
  const refused = eachModule((file) => {
    const code = withoutText(file.text);
    return forbiddenNames(file.path).flatMap((name) => code.match(name)?.[0] ?? []);
  });
  expect(refused).toEqual([]);
});

function cyclesIn(graph: ReadonlyMap<string, readonly string[]>): string[] {
  const done = new Set<string>();
  const trail: string[] = [];
  const cycles: string[] = [];
  const visit = (path: string): void => {
    const at = trail.indexOf(path);
    if (at >= 0) cycles.push([...trail.slice(at), path].join(" -> "));
    if (at >= 0 || done.has(path)) return;
    trail.push(path);
    for (const next of graph.get(path) ?? []) visit(next);
    trail.pop();
    done.add(path);
  };
  for (const path of graph.keys()) visit(path);
  return cycles;
}

test("layers: there are no import cycles", () => {
  const files = [...modules, ...consoleModules];
  expect(cyclesIn(new Map(files.map((file) => [file.path, internalImports(file)])))).toEqual([]);
});

test("layers: no C files of the addon use each other's functions in a cycle", () => {
  const files = sourceFiles("native/src", [".c"]);
  const definition = /^(?!static)\w[\w *]*?(\w+)\([^;{]*\{/gm;
  const homes = new Map<string, string>();
  for (const { path, text } of files)
    for (const [, name] of text.matchAll(definition)) homes.set(name, path);
  expect(homes.get("call_begin")).toBe("native/src/addon.c");
  // A call, or a pointer at the end of a table's row.
  const use = /(?<![\w.>])\w+(?=[(}])/g;
  const usedBy = ({ path, text }: SourceFile): string[] =>
    (withoutText(text).match(use) ?? [])
      .flatMap((name) => homes.get(name) ?? [])
      .filter((home) => home !== path);
  expect(cyclesIn(new Map(files.map((file) => [file.path, usedBy(file)])))).toEqual([]);
});

test("layers: all forms of imports are recognized", () => {
  const text = [
    'import type { A } from "./a.ts";',
    'import "./b.ts";',
    'export * from "../c/c.ts";',
    'const d = await import("./d.ts");',
    'new Worker(new URL("./e.ts", import.meta.url));',
    '// import "./not.ts";',
    "import {",
    "  f,",
    '} from "node:fs";',
  ].join("\n");
  const seen = ["./a.ts", "./b.ts", "../c/c.ts", "./d.ts", "./e.ts", "node:fs"];
  expect(importsOf(text)).toEqual(seen);
});
