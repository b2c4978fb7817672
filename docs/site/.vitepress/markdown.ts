/**
 * Adapts VitePress to Markdown that is written to be read in the repository as well.
 * @module
 */
import { execFileSync } from "node:child_process";
import { join, posix } from "node:path";
import type { MarkdownOptions, MarkdownRenderer } from "vitepress";
import { root } from "./sidebar.ts";

/** The Markdown files that become pages. */
export const isPage = (path: string): boolean =>
  /^(docs\/(?!site\/).*|(bench\/|examples\/)?[A-Z]+)\.md$/.test(path);

/** Replaces the repository's short references, both in the pages and in the search index. */
function completeReferences(md: MarkdownRenderer): void {
  // A process of its own, because Vite would bundle the program's sources into this configuration.
  const command = ["run.sh", "references.ts"].map((name) => join(root, "scripts", name));
  const json = execFileSync("sh", command, { encoding: "utf8", maxBuffer: 16 << 20 });
  const pages: Record<string, string> = JSON.parse(json);
  md.core.ruler.before("normalize", "complete-references", (state) => {
    if (!state.inlineMode) state.src = pages[state.env.relativePath] ?? state.src;
  });
}

/** A link to a source file becomes plain text with its path as a tooltip. */
function adaptLinks(md: MarkdownRenderer): void {
  md.core.ruler.push("repository-links", ({ tokens, env }) => {
    for (const inline of tokens.map(({ children }) => children ?? []))
      for (const [at, token] of inline.entries()) {
        const href = token.type === "link_open" ? (token.attrGet("href") as string) : "#";
        if (/^(#|\w+:)/.test(href)) continue;
        const path = posix.join(posix.dirname(env.relativePath ?? ""), href.split("#")[0]);
        if (path === "README.md") token.attrSet("href", href.replace("README.md", "index.md"));
        if (isPage(path)) continue;
        const close = inline.slice(at).find(({ type }) => type === "link_close") ?? token;
        Object.assign(token, { type: "source_open", tag: "span", attrs: [["title", path]] });
        Object.assign(close, { type: "source_close", tag: "span" });
      }
  });
}

function adaptCode(md: MarkdownRenderer): void {
  const { rules } = md.renderer;
  const { fence } = rules;
  const { escapeHtml } = md.utils;
  // Without v-pre, Vue would evaluate double braces.
  rules.code_inline = (tokens, at) => `<code v-pre>${escapeHtml(tokens[at].content)}</code>`;
  rules.fence = (tokens, at, ...rest) =>
    tokens[at].info === "mermaid"
      ? `<Diagram source="${escapeHtml(tokens[at].content)}" />`
      : (fence?.(tokens, at, ...rest) as string);
}

export const markdown: MarkdownOptions = {
  // The pages contain neither HTML nor attributes, but many placeholders in brackets and braces.
  html: false,
  attrs: { disable: true },
  // The same anchors as on GitHub.
  anchor: {
    slugify: (heading) =>
      heading
        .toLowerCase()
        .replace(/[^\w -]/g, "")
        .replaceAll(" ", "-"),
  },
  config(md) {
    completeReferences(md);
    adaptLinks(md);
    adaptCode(md);
  },
};
