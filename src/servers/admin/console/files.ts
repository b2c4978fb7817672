/**
 * Serves the console's files, which the build puts into the `web` folder next to this code. They
 * contain no data, so they require no credentials. Their policy lets the page run only its own
 * script, connect only to this port, and never parse a string as HTML (Content Security Policy
 * Level 3).
 * @module
 */
import { readFile } from "node:fs/promises";
import { join } from "node:path";
import { StrongroomError } from "../../../base/errors.ts";
import type { Page, Pages } from "../pages.ts";

const policy = [
  "default-src 'none'",
  ...["script", "style", "img", "connect"].map((kind) => `${kind}-src 'self'`),
  ...["base-uri", "form-action", "frame-ancestors", "trusted-types"].map((one) => `${one} 'none'`),
  "require-trusted-types-for 'script'",
];

const headers = {
  "content-security-policy": policy.join("; "),
  "cross-origin-opener-policy": "same-origin",
  "cross-origin-resource-policy": "same-origin",
  "referrer-policy": "same-origin",
  "x-content-type-options": "nosniff",
};

async function read(name: string, type: string, root: string): Promise<Page> {
  try {
    const bytes = await readFile(join(import.meta.dirname, "web", name));
    const text = type === "text/html" ? bytes.toString().replaceAll('="/', `="${root}`) : bytes;
    return { status: 200, type: `${type}; charset=utf-8`, text, headers };
  } catch {
    const text = `${new StrongroomError("CONSOLE_NOT_BUILT").explain()}\n`;
    return { status: 404, type: "text/plain; charset=utf-8", text, headers };
  }
}

/**
 * All responses share one copy, so an unauthenticated client cannot exhaust memory with requests.
 */
function file(name: string, type: string, root: string): () => Promise<Page> {
  let kept: Promise<Page> | null = null;
  return async () => {
    kept ??= read(name, type, root);
    const page = await kept;
    if (page.status !== 200) kept = null;
    return page;
  };
}

/** @param root - The path below which the page requests the other files. It ends with `/`. */
export function consoleFiles(root: string): Pages {
  return {
    "/": file("index.html", "text/html", root),
    "/console.js": file("console.js", "text/javascript", root),
    "/console.css": file("console.css", "text/css", root),
    "/icon.svg": file("icon.svg", "image/svg+xml", root),
  };
}

let guides: Promise<ReadonlyMap<string, Buffer>> | null = null;

async function readGuides(): Promise<ReadonlyMap<string, Buffer>> {
  const { status, text } = await read("guides.json", "application/json", "");
  if (status !== 200) guides = null;
  const pages: Record<string, string> = status === 200 ? JSON.parse(String(text)) : {};
  return new Map(Object.entries(pages).map(([path, html]) => [path, Buffer.from(html)]));
}

/** The location is relative, so that it also holds below the path of a proxy or of a session. */
const toGuides: Page = {
  status: 301,
  type: "text/plain; charset=utf-8",
  text: "The guides are at docs/.\n",
  headers: { ...headers, location: "docs/" },
};

/** The page for `/docs` or a path below it, or null for any other path. */
export function guideAt(path: string): Pages | null {
  if (path === "/docs") return { [path]: async () => toGuides };
  if (!path.startsWith("/docs/")) return null;
  const render = async (): Promise<Page> => {
    guides ??= readGuides();
    const html = (await guides).get(path === "/docs/" ? "/docs/README.md" : path);
    const text = html ?? "There is no such guide. docs/README.md lists them all.\n";
    return { status: html ? 200 : 404, type: "text/html; charset=utf-8", text, headers };
  };
  return { [path]: render };
}
