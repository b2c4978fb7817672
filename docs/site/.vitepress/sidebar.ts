/**
 * Builds the navigation from docs/README.md, so that the site and the repository have one index.
 * @module
 */
import { readFileSync } from "node:fs";
import { join, posix } from "node:path";

export const root = join(import.meta.dirname, "../../..");

interface Entry {
  text: string;
  link?: string;
  collapsed?: boolean;
  items?: Entry[];
}

/** These pages list further pages. */
const folderIndexes = ["docs/formats/README.md", "docs/architecture.md"];

/** The architecture's tables also link to pages that are not its chapters. */
const isListed = (index: string, target: string): boolean =>
  index !== "docs/architecture.md" || /^design\//.test(target);

/** Reads the headings of an index page, and the links to pages in its lists and tables. */
function entriesOf(index: string): Entry[] {
  const top: Entry[] = [];
  const open = [top];
  for (const line of readFileSync(join(root, index), "utf8").split("\n")) {
    const [, marks, heading] = /^(##+) (.*)/.exec(line) ?? [];
    const [, text, target] = /^[-|].*?\[(.+?)\]\(([^)#]+\.md)\)/.exec(line) ?? [];
    if (heading !== undefined) {
      const items: Entry[] = [];
      open.length = marks.length - 1;
      open.at(-1)?.push({ text: heading, collapsed: true, items });
      open.push(items);
    } else if (target !== undefined && isListed(index, target))
      open.at(-1)?.push(pageEntry(text, posix.join(posix.dirname(index), target)));
  }
  return top.filter(({ items }) => items?.length !== 0);
}

function pageEntry(text: string, path: string): Entry {
  const entry = { text: text.replaceAll("`", ""), link: `/${path.replace(/\.md$/, "")}` };
  if (!folderIndexes.includes(path)) return entry;
  const items = entriesOf(path).flatMap((one) => one.items ?? one);
  return { ...entry, collapsed: true, items };
}

export const sidebar = entriesOf("docs/README.md").map((part, n) => ({
  ...part,
  collapsed: n > 1,
}));

const firstLinkOf = ({ link, items }: Entry): string => link ?? firstLinkOf(items?.[0] as Entry);

export const nav = sidebar.map((part) => ({ text: part.text, link: firstLinkOf(part) }));
