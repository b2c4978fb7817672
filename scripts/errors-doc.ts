/**
 * Writes docs/errors.md from the error table: `npm run errors:doc`. Do not edit the page by hand; a
 * test keeps it equal to the table. The repository's page has only the stable codes, and
 * `references.ts` has the complete one.
 * @module
 */
import { writeFileSync } from "node:fs";
import { errorTable } from "../src/base/errors.ts";
import { stableCodes, stableCodesByReaction } from "./stable-errors.ts";

interface Row {
  readonly retryable: boolean;
  readonly what: string;
  readonly kept: string;
  readonly todo: string;
}

const introduction = `# Errors

Generated from \`src/base/errors.ts\` by \`npm run errors:doc\`. An error is printed as
\`[CODE] what is wrong; what is safe; what to do\`. Errors never contain keys, key names or values.

Programs may rely on the following *stable* codes, which keep their names and meanings in all 1.x
versions. All other codes are *diagnostic*: they are meant for people, and a minor release may
rename or remove them. The texts of all errors may change.
`;

const stableRows = Object.entries(stableCodesByReaction).map(([reaction, codes]) => {
  const links = codes.map((code) => `[\`${code}\`](#${code.toLowerCase()})`);
  return `| ${reaction} | ${links.join(", ")} |`;
});

const overview = `| what a program can do | stable codes |
|---|---|
${stableRows.join("\n")}

"Retry" below says whether the same request can succeed later without a change.
`;

const completeCopies = `The complete copy of this page explains every code, with its remedy. It is
part of the packages and of the site that \`npm run docs\` serves, and every node serves it at
\`/docs/errors.md\` on its admin port.
`;

/** Starts the text with a capital letter and ends it with a full stop. */
function sentence(text: string): string {
  return `${text.charAt(0).toUpperCase()}${text.slice(1)}.`;
}

/** The page in the repository. */
export function renderStableErrors(): string {
  const sections = Object.entries(stableCodesByReaction).map(([reaction, codes]) => {
    const items = codes.map((code) => `- \`${code}\`: ${errorTable[code].what}.\n`);
    return `## ${sentence(reaction).slice(0, -1)}\n\n${items.join("")}`;
  });
  return [introduction, completeCopies, ...sections].join("\n");
}

/** The complete page, sorted by code. */
export function renderErrors(table: Readonly<Record<string, Row>>): string {
  const sections = Object.keys(table)
    .sort()
    .map((code) => {
      const row = table[code];
      return [
        `## ${code}`,
        "",
        sentence(row.what),
        "",
        `- **What is safe:** ${sentence(row.kept)}`,
        `- **What to do:** ${sentence(row.todo)}`,
        `- **Retry:** ${row.retryable ? "may succeed later." : "fails until you fix the cause."}`,
        ...(stableCodes.has(code) ? ["- **Code:** stable."] : []),
        "",
      ].join("\n");
    });
  return [introduction, overview, ...sections].join("\n");
}

if (import.meta.main) {
  writeFileSync(new URL("../docs/errors.md", import.meta.url), renderStableErrors());
}
