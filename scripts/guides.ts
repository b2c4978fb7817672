/**
 * Renders the guides that a node serves next to its console, so that the remedy for an alarm can be
 * read without a network. Each keeps its path in the repository, and so do the links between them.
 * @module
 */
import { globSync, readFileSync } from "node:fs";
import { join, posix } from "node:path";
import { Marked, type RendererObject } from "marked";
import { completeReferences } from "./references.ts";

const root = join(import.meta.dirname, "..");

const escaped = (text: string): string => text.replaceAll("&", "&amp;").replaceAll("<", "&lt;");

function rendererFor(path: string, paths: readonly string[]): RendererObject {
  return {
    // The same anchors as on GitHub.
    heading({ text, tokens, depth }) {
      const id = text
        .toLowerCase()
        .replace(/[^\w -]/g, "")
        .replaceAll(" ", "-");
      return `<h${depth} id="${id}">${this.parser.parseInline(tokens)}</h${depth}>\n`;
    },
    link({ href, tokens }) {
      const target = posix.join(posix.dirname(path), href.split("#")[0]);
      const canOpen = /^(#|https:)/.test(href) || paths.includes(target);
      return canOpen ? false : this.parser.parseInline(tokens);
    },
    // Angle brackets in the pages are placeholders.
    html: ({ text }) => escaped(text),
    image: () => "",
    code: ({ lang }) =>
      lang === "mermaid" && "<p><em>This copy of the guide omits a diagram.</em></p>",
  };
}

function render(path: string, text: string, paths: readonly string[]): string {
  const up = posix.relative(posix.dirname(path), ".");
  const body = new Marked({ renderer: rendererFor(path, paths) })
    .parse(text, { async: false })
    // These can scroll sideways, which must work with the keyboard.
    .replace(/<(pre|table)>/g, '<$1 tabindex="0">');
  return `<!doctype html>
<html lang="en">
<meta charset="utf-8">
<meta name="viewport" content="width=device-width, initial-scale=1">
<title>${escaped(/^# (.*)/.exec(text)?.[1] ?? path)} · Strongroom</title>
<link rel="icon" href="${up}/icon.svg">
<link rel="stylesheet" href="${up}/console.css">
<main class="guide">
<nav><a href="${up}/">Console</a> · <a href="${up}/docs/README.md">All guides</a></nav>
${body}</main>
`;
}

/** The HTML of each guide, by a path such as `/docs/errors.md`. `program.sh` lists them too. */
export function renderGuides(): Record<string, string> {
  const patterns = ["docs/*.md", "docs/{concepts,operations,tutorials}/*.md"];
  const paths = globSync(patterns, { cwd: root }).sort();
  const references = completeReferences();
  const textOf = (path: string) => references[path] ?? readFileSync(join(root, path), "utf8");
  return Object.fromEntries(paths.map((path) => [`/${path}`, render(path, textOf(path), paths)]));
}
