/**
 * Writes docs/commands.md from the definitions of the commands: `npm run commands:doc`. Do not edit
 * the page by hand; a test keeps it current. The repository's page has only the status of each
 * command, and `references.ts` has the complete one.
 * @module
 */

import { writeFileSync } from "node:fs";
import { serverCommands } from "../src/servers/redis/commands/index.ts";
import { makeTable } from "../src/servers/redis/server/command-table.ts";
import { missingCommands } from "../src/state/acl/missing.ts";
import type { Group } from "../src/state/commands/command.ts";
import { usageOf } from "../src/state/commands/syntax.ts";
import { commands } from "../src/state/commands/table.ts";
import { differentCommands, missingOptions } from "./command-coverage.ts";

const introduction = `# Commands

Generated from the definitions of the commands by \`npm run commands:doc\`.

This page lists every command of Redis 8.8 and Valkey 9.1, except the HELP of each container. A
command is *supported* if a client gets the replies of Redis, or of Valkey where Redis lacks it. It
is *different* if its effect or result differs here; [Differences from
Redis](redis-differences.md) has the details, and the limits that apply to all commands. The
[missing](#missing) ones get the error for an unknown command.
`;

const costs = `In a cost, N stands for the length of the collection. Costs assume that the data is
in memory.
`;

const completeCopies = `The complete copy of this page adds each command's syntax, summary and cost.
It is part of the packages and of the site that \`npm run docs\` serves, and every node serves it at
\`/docs/commands.md\` on its admin port.
`;

const modules = `Modules cannot be loaded, so all commands of the other
probabilistic types (\`CF.*\`, \`CMS.*\`, \`TOPK.*\`, \`TDIGEST.*\`) are missing, too.
[The search guide](search.md#what-is-not-supported) lists the missing \`FT.*\` commands.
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
  bloom: "Bloom filters",
  timeseries: "Time series",
  json: "JSON",
  search: "Search",
  scripting: "Scripts and functions",
  transactions: "Transactions",
  pubsub: "Publish and subscribe",
  connection: "Connections",
  cluster: "Cluster",
  server: "Server",
};

const listed = makeTable(commands, serverCommands)
  .all.filter(({ name }) => !name.endsWith("|help"))
  .map(({ name, spec, server }) => ({
    ...(spec ?? server!),
    name: name.replace("|", " "),
    status: differentCommands.has(name) ? "different" : "supported",
  }))
  .sort((a, b) => (a.name < b.name ? -1 : 1));

function tableOf(family: typeof listed): string {
  const rows = family.map(({ name, arguments: syntax, status, summary, complexity = "" }) => {
    const usage = usageOf(name, syntax).replaceAll("|", "\\|");
    return `| \`${usage}\` | ${status} | ${summary} | ${complexity} |\n`;
  });
  return `| command | status | summary | cost |\n|---|---|---|---|\n${rows.join("")}`;
}

function statusOf(family: typeof listed): string {
  const items = ["supported", "different"].map((status) => {
    const names = family
      .filter((command) => command.status === status)
      .map(({ name }) => `\`${name.toUpperCase()}\``);
    return names.length === 0 ? "" : `- **${status}:** ${names.join(", ")}\n`;
  });
  return items.join("");
}

/** The complete page: a table for each family, sorted by name. */
export const renderCommands = (): string => render(costs, tableOf);

/** The page in the repository. */
export const renderCommandStatus = (): string => render(completeCopies, statusOf);

function render(note: string, describe: (family: typeof listed) => string): string {
  const sections = Object.entries(titles).map(
    ([group, title]) => `## ${title}\n\n${describe(listed.filter((one) => one.group === group))}`,
  );
  const rows = Object.entries(missingCommands).map(([topic, names]) => {
    const list = names.map((name) => `\`${name.replace("|", " ").toUpperCase()}\``).join(", ");
    return `| ${topic} | missing | ${list} |\n`;
  });
  const options = Object.entries(missingOptions).map(([name, words]) => {
    const list = words.map((word) => `\`${word}\``).join(" or ");
    return `\`${name.replace("|", " ").toUpperCase()}\` with ${list}`;
  });
  rows.push(`| Options of Valkey | missing | ${options.join(", ")} |\n`);
  const missing = `## Missing\n\n| topic | status | commands |\n|---|---|---|\n${rows.join("")}`;
  return [introduction, note, ...sections, `${missing}\n${modules}`].join("\n");
}

if (import.meta.main) {
  writeFileSync(new URL("../docs/commands.md", import.meta.url), renderCommandStatus());
}
