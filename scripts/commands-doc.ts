/**
 * Writes docs/commands.md from the definitions of the commands: `npm run commands:doc`. Do not edit
 * the page by hand; a test keeps it current.
 * @module
 */
import { writeFileSync } from "node:fs";
import { serverCommands } from "../src/servers/redis/commands/index.ts";
import { makeTable } from "../src/servers/redis/server/command-table.ts";
import type { Group } from "../src/state/commands/command.ts";
import { usageOf } from "../src/state/commands/syntax.ts";
import { commands } from "../src/state/commands/table.ts";

const introduction = `# Commands

Generated from the definitions of the commands by \`npm run commands:doc\`. In a cost, N stands
for the length of the collection. Costs assume that the data is in memory.
[Differences from Redis](redis-differences.md) has the details in which a command differs.
`;

const titles: Readonly<Record<Group, string>> = {
  generic: "Keys",
  string: "Strings",
  bitmap: "Bitmaps",
  hash: "Hashes",
  list: "Lists",
  set: "Sets",
  "sorted-set": "Sorted sets",
  geo: "Places",
  stream: "Streams",
  hyperloglog: "HyperLogLog",
  scripting: "Scripts and functions",
  transactions: "Transactions",
  pubsub: "Publish and subscribe",
  connection: "Connections",
  cluster: "Cluster",
  server: "Server",
};

/** The whole page: a table for each family, sorted by name. */
export function renderCommands(): string {
  const all = makeTable(commands, serverCommands)
    .all.filter(({ name }) => !name.endsWith("|help"))
    .map(({ name, spec, server }) => ({ ...(spec ?? server!), name: name.replace("|", " ") }))
    .sort((a, b) => (a.name < b.name ? -1 : 1));
  const sections = Object.entries(titles).map(([group, title]) => {
    const rows = all
      .filter((command) => command.group === group)
      .map(({ name, arguments: syntax, summary, complexity = "" }) => {
        const usage = usageOf(name, syntax).replaceAll("|", "\\|");
        return `| \`${usage}\` | ${summary} | ${complexity} |\n`;
      });
    return `## ${title}\n\n| command | summary | cost |\n|---|---|---|\n${rows.join("")}`;
  });
  return [introduction, ...sections].join("\n");
}

if (import.meta.main) {
  writeFileSync(new URL("../docs/commands.md", import.meta.url), renderCommands());
}
