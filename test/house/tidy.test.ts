// Goal: the repository stays readable and contains only text about the product.
// Method: check every text file with patterns. Data files (vectors, recordings) may be long.
import { existsSync } from "node:fs";
import { posix } from "node:path";
import { expect, test } from "vitest";
import { anchorsOf, isTestFile, root, type SourceFile, sourceFiles } from "./sources.ts";

const linesMax = 800;
const functionLinesMax = 70;
const columnsMax = 100;

const code = sourceFiles("", [".ts", ".tsx", ".mjs", ".c", ".h", ".sh", ".css", ".ci/run"]);
const prose = sourceFiles("", [".md", ".json", ".yml", ".npmrc", ".proto"]);
const all = [...code, ...prose];
/** Data files, and code that is generated from a schema (see proto.test.ts). */
const isData = (path: string): boolean =>
  /(^|\/)(vectors|testdata)(\/|\.|-)|^src\/proto\//.test(path);

/** `path:line` of all lines that `matches` accepts. */
function lines(files: readonly SourceFile[], matches: (line: string) => boolean): string[] {
  return files.flatMap((file) =>
    file.text
      .split("\n")
      .flatMap((line, at) => (matches(line) ? [`${file.path}:${at + 1}: ${line.trim()}`] : [])),
  );
}

test("tidy: files have at most 800 lines", () => {
  const long = code
    .filter((file) => !isData(file.path))
    .map((file) => ({ path: file.path, lines: file.text.split("\n").length - 1 }))
    .filter((file) => file.lines > linesMax);
  expect(long).toEqual([]);
});

test("tidy: lines have at most 100 columns, except URLs and data", () => {
  const files = code.filter((file) => !isData(file.path));
  const long = lines(files, (line) => [...line].length > columnsMax && !/https?:\/\//.test(line));
  expect(long).toEqual([]);
});

test("tidy: C functions have less than 70 lines (the linter checks TypeScript)", () => {
  const long = code
    .filter((file) => /\.[ch]$/.test(file.path))
    .flatMap((file) => {
      let start = -1;
      return file.text.split("\n").flatMap((line, at) => {
        if (/^[\w}].*\{$|^\{$/.test(line)) start = at;
        const ends = line.startsWith("}") && start >= 0 && at - start >= functionLinesMax;
        return ends ? [`${file.path}:${start + 1}: ${at - start + 1} lines`] : [];
      });
    });
  expect(long).toEqual([]);
});

test("tidy: every module of src starts with a description", () => {
  const bare = sourceFiles("src", [".ts"])
    .filter((file) => !isTestFile(file.path) && !isData(file.path))
    .filter((file) => !/^(#!.*\n)?(\/\/.*\n)*\/\*\*\n \* \S[\s\S]*?@module/.test(file.text));
  expect(bare.map((file) => file.path)).toEqual([]);
});

test("tidy: the source contains no open tasks", () => {
  const later = new RegExp(["\\bTO", "DO\\b|\\bFIX", "ME\\b|\\bfor n", "ow\\b"].join(""));
  expect(lines(code, (line) => later.test(line))).toEqual([]);
});

test("tidy: no spreads of object literals, and no tuple assignments except swaps", () => {
  const files = code.filter((file) => /\.tsx?$/.test(file.path) && !isData(file.path));
  const spread = /\.\.\.\{/;
  const tuple = /(?:^\s*|const |let )\[([^=;]+,[^=;]+)\](?:: [^=]+)? = \[(?!\.\.\.)(.*)/;
  const isSwap = ([, left, right]: string[]): boolean =>
    left.split(", ").every((name) => right.includes(name)) && !right.includes("(");
  const isDense = (line: string): boolean => {
    const assignment = tuple.exec(line);
    if (assignment === null) return spread.test(line);
    // A method may follow the array literal, as in `const [a, b] = [1, 2].map(…)`.
    return assignment[2] !== "" && !assignment[2].includes("].") && !isSwap(assignment);
  };
  expect(lines(files, isDense)).toEqual([]);
});

// Only a tag of test/support/needs.ts may skip a test.
test("tidy: no test is skipped, focused, missing or retried", () => {
  const skipped =
    /\b(test|it|describe|suite)\.(skip|only|todo|skipIf|runIf|fails)\b|\bx(it|describe)\(/;
  const tests = code.filter((file) => file.path !== "test/house/tidy.test.ts");
  expect(lines(tests, (line) => skipped.test(line))).toEqual([]);
  const options = /\b(retry: \d|(skip|only|todo|fails): true)|--retry\b/;
  const configured = tests.filter(({ path }) => /\.test\.ts$|^vitest|^scripts/.test(path));
  expect(lines(configured, (line) => options.test(line))).toEqual([]);
});

test("tidy: no local paths and no package registries", () => {
  const local = /(^|[\s"'`(=:])\/(home|root|Users|work)\/\w/;
  const registry = /https?:\/\/[\w.-]*registry|registry\.\w+\.\w+|\bregistry\s*=|"resolved"/;
  const files = all.filter((file) => file.path !== "test/house/tidy.test.ts");
  expect(lines(files, (line) => local.test(line) || registry.test(line))).toEqual([]);
});

test("tidy: text is UTF-8, ends with a newline, and has no CR or trailing spaces", () => {
  const odd = all
    .filter((file) => !isData(file.path))
    .filter((file) => /\r|\ufffd|[ \t]\n|\n\n$|[^\n]$/.test(file.text));
  expect(odd.map((file) => file.path)).toEqual([]);
});

test("tidy: links to sections name headings that exist", () => {
  const pages = prose.filter((file) => file.path.endsWith(".md"));
  const sections = new Set(
    pages.flatMap(({ path, text }) => anchorsOf(text).map((anchor) => `${path}#${anchor}`)),
  );
  const broken = pages.flatMap(({ path, text }) =>
    [...text.matchAll(/\]\((?!https?:)([^)#\s]*)(#[^)]+)\)/g)]
      .map(([, to, anchor]) => (to === "" ? path : posix.join(posix.dirname(path), to)) + anchor)
      .filter((section) => !sections.has(section))
      .map((section) => `${path}: ${section}`),
  );
  expect(broken).toEqual([]);
});

test("tidy: links between documents are valid", () => {
  const broken = prose
    .filter((file) => file.path.endsWith(".md"))
    .flatMap((file) =>
      [...file.text.matchAll(/\]\((?!https?:)([^)#\s]+)/g)]
        .map((match) => posix.join(posix.dirname(file.path), match[1]))
        .filter((path) => !existsSync(posix.join(root, path)))
        .map((path) => `${file.path}: ${path}`),
    );
  expect(broken).toEqual([]);
});
