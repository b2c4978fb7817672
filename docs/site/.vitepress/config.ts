/**
 * The documentation site. Its pages are the repository's Markdown files, where they are.
 * @module
 */
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { defineConfig, type Plugin } from "vitepress";
import { isPage, markdown } from "./markdown.ts";
import { nav, root, sidebar } from "./sidebar.ts";

const packages = join(import.meta.dirname, "../node_modules");
const icon = `data:image/svg+xml;base64,${readFileSync(join(root, "console/icon.svg"), "base64")}`;

const withoutPages = readdirSync(root).filter(
  (name) => name !== "docs" && !isPage(name) && !isPage(`${name}/README.md`),
);

/**
 * Hazard: VitePress adds `srcDir` to `server.fs.allow`, which would let every user of the machine
 * download any file of the clone, including the KEK and the admin tokens of `npm run cluster`.
 */
const serveOnlyPages: Plugin = {
  name: "serve-only-pages",
  configResolved({ server }) {
    const pages = readdirSync(root).flatMap((name) => [name, `${name}/README.md`].filter(isPage));
    server.fs.allow = ["docs", ...pages].map((path) => join(root, path));
  },
};

/** VitePress asks Vite to prebundle packages that cannot be found from `srcDir`. None needs it. */
const withoutPrebundling: Plugin = {
  name: "without-prebundling",
  configResolved({ optimizeDeps }) {
    optimizeDeps.include = optimizeDeps.include?.filter((name) => !name.startsWith("vitepress >"));
  },
};

/**
 * Ranks guides above internals, and a page above a section of another. The browser receives this
 * function's source text, so it cannot use anything outside itself.
 */
function boostDocument(id: string, _term: string, fields?: Record<string, unknown>): number {
  const isInternal = /\/(design|development|formats)\/|CHANGELOG|architecture/.test(id);
  const isPageTitle = (fields?.titles as string[] | undefined)?.length === 0;
  return (isInternal ? 0.3 : id.includes("/operations/") ? 1.3 : 1) * (isPageTitle ? 2 : 1);
}

/**
 * Keeps an error code in one piece, and lets "key rotation" match "rotate keys". It drops articles,
 * because terms match as prefixes, so "a" would favor whichever section has the most words.
 */
const terms = {
  tokenize: (text: string) => text.split(/[^\p{L}\p{N}_]+/u),
  processTerm: (term: string) =>
    /^(an?|the)$/i.test(term) ? null : term.toLowerCase().replace(/(?<=\w{3})(ions?|es?|s)$/, ""),
};

export default defineConfig({
  title: "Strongroom",
  description: "A Redis-compatible database that encrypts everything it stores",
  head: [["link", { rel: "icon", href: icon }]],
  srcDir: root,
  srcExclude: [...withoutPages.flatMap((name) => [name, `${name}/**`]), "docs/site/**"],
  rewrites: { "README.md": "index.md" },
  // The pages quote the addresses of local servers.
  ignoreDeadLinks: "localhostLinks",
  metaChunk: true,
  markdown,
  themeConfig: {
    logo: icon,
    nav,
    sidebar,
    outline: [2, 3],
    search: {
      provider: "local",
      options: { miniSearch: { options: terms, searchOptions: { boostDocument } } },
    },
  },
  vite: {
    plugins: [serveOnlyPages, withoutPrebundling],
    // The pages lie outside this folder, so they would not find its packages.
    resolve: {
      alias: [
        { find: /^vue$/, replacement: join(packages, "vue/dist/vue.runtime.esm-bundler.js") },
        {
          find: "vue/server-renderer",
          replacement: join(packages, "@vue/server-renderer/dist/server-renderer.esm-bundler.js"),
        },
      ],
    },
    server: {
      watch: { ignored: withoutPages.map((name) => join(root, name, "**")) },
    },
    build: { chunkSizeWarningLimit: 4000 },
  },
});
