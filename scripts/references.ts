/**
 * The complete references of errors, alarms and commands. The repository keeps only a short form of
 * each page, because the rest would repeat the tables in the source. The site, the console and the
 * packages show the complete page under the same path. As a program, this prints the pages as JSON.
 * @module
 */
import { errorTable } from "../src/base/errors.ts";
import { renderAlarms } from "./alarms-doc.ts";
import { renderCommands } from "./commands-doc.ts";
import { renderErrors } from "./errors-doc.ts";

/** The Markdown of each page, by its path in the repository. */
export function completeReferences(): Record<string, string> {
  return {
    "docs/alarms.md": renderAlarms(),
    "docs/commands.md": renderCommands(),
    "docs/errors.md": renderErrors(errorTable),
  };
}

if (import.meta.main) console.log(JSON.stringify(completeReferences()));
