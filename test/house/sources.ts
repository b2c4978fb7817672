/**
 * Reads the files of the repository for the tests in this folder. It finds imports and names with
 * patterns, not with a parser; that is enough for formatted code.
 * @module
 */
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";

export const root = fileURLToPath(new URL("../..", import.meta.url));

/** The directories in `.gitignore`, as paths from the root. */
const ignored = new Set([
  ".git",
  ...readFileSync(join(root, ".gitignore"), "utf8")
    .split("\n")
    .map((line) => line.replace(/^\/|\/$/g, "")),
]);

export interface SourceFile {
  /** Path from the repository root, with slashes. */
  readonly path: string;
  readonly text: string;
}

/** All text files below `folder` whose names end with one of `endings`, sorted by path. */
export function sourceFiles(folder: string, endings: readonly string[]): SourceFile[] {
  const found: SourceFile[] = [];
  const visit = (at: string): void => {
    for (const entry of readdirSync(join(root, at), { withFileTypes: true })) {
      const path = at === "" ? entry.name : `${at}/${entry.name}`;
      if (ignored.has(path) || entry.name === "node_modules") continue;
      if (entry.isDirectory()) visit(path);
      else if (entry.isFile() && endings.some((ending) => path.endsWith(ending)))
        found.push({ path, text: readFileSync(join(root, path), "utf8") });
    }
  };
  visit(folder);
  return found.sort((a, b) => (a.path < b.path ? -1 : 1));
}

/** The anchors of a Markdown page's headings, as GitHub derives them. */
export function anchorsOf(page: string): string[] {
  // A comment in a block of shell commands looks like a heading.
  const headings = page.replace(/^```.*?^```/gms, "").match(/^#+ .*/gm) ?? [];
  return headings.map((heading) =>
    heading
      .toLowerCase()
      .replace(/^#+ |[^\w -]/g, "")
      .replaceAll(" ", "-"),
  );
}

/** True for tests and for suites that several implementations run. They may import anything. */
export function isTestFile(path: string): boolean {
  return /(\.test\.ts|(^|\/|[.-])suite\.ts)$/.test(path) || /\/(testing|testdata)\//.test(path);
}

const commentOrString =
  /("(?:\\.|[^"\\\n])*"|'(?:\\.|[^'\\\n])*'|`(?:\\.|[^`\\])*`)|\/\/[^\n]*|\/\*[\s\S]*?\*\//g;

/** The code without comments, but with strings. */
export function withoutComments(text: string): string {
  return text.replace(commentOrString, (_match, literal?: string) => literal ?? " ");
}

/** The code without comments and with empty strings. Templates stay, because they contain code. */
export function withoutText(text: string): string {
  return text.replace(commentOrString, (_match, literal?: string) => {
    if (literal === undefined) return " ";
    return literal.startsWith("`") ? literal : '""';
  });
}

const importPattern =
  /(?:\bfrom\s*|\bimport\s*\(?\s*|\bnew URL\(\s*)"((?:node:|\.{1,2}\/|[a-z@])[^"\n]*)"/g;

/** All imports of a module, including types and workers (`new URL("./x.ts", import.meta.url)`). */
export function importsOf(text: string): string[] {
  return [...withoutComments(text).matchAll(importPattern)].map((match) => match[1]);
}
