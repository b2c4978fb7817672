/**
 * Writes the two files that derive from the table of settings: `npm run settings:doc`. One is the
 * section "Settings" of the reference page. The other declares the options of the library, which
 * cannot be a mapped type, because an editor shows no documentation for a renamed property.
 * @module
 */

import { readFileSync, writeFileSync } from "node:fs";
import { camelCase, type Setting } from "../src/settings/spec.ts";
import { settingSections, settingsWith, settingTable } from "../src/settings/table.ts";
import { defaultText } from "../src/settings/text.ts";
import { evictionPolicies } from "../src/state/keyspace/resident/access.ts";

export const referencePath = "docs/operations/configuration.md";
export const optionsPath = "src/library/setting-options.ts";

/** The row's texts as sentences. A value at the start, as in `off: …`, is quoted. */
function meaningOf(row: Setting): string {
  const choices = row.kind === "choice" ? row.choices : [];
  const help = row.help
    .replace(/(?<=^|; )[\w-]+(?=:| \()/g, (word) => (choices.includes(word) ? `\`${word}\`` : word))
    .replace(/^(?!etcd)./, (letter) => letter.toUpperCase());
  return [`${help}.`, row.details ?? []].flat().join(" ");
}

/** Quotes the flags, wildcards and URLs that are not in backticks yet. */
function quoteCode(text: string): string {
  const code = /`[^`]*`|--[a-z-]+|-::1|\*|\w+:\/\/[\w./:]*(?<![.:])/g;
  return text.replace(code, (found) => (found.startsWith("`") ? found : `\`${found}\``));
}

function referenceRow([name, row]: [string, Setting]): string {
  const isLiteral = row.defaultText === undefined && defaultText(row) !== "";
  const fallback = isLiteral ? `\`${defaultText(row)}\`` : quoteCode(defaultText(row) || "none");
  const notes = [quoteCode(meaningOf(row))];
  if (row.kind === "choice")
    notes.push(`Values: ${row.choices.map((one) => `\`${one}\``).join(", ")}.`);
  if (row.kind === "list") notes.push("Repeatable.");
  if (row.see !== undefined) notes.push(`[Details](${row.see}).`);
  const option = row.library === undefined ? "" : `\`${camelCase(name)}\``;
  return `| \`--${name}\` | ${fallback} | ${notes.join(" ")} | ${option} |`;
}

/** Replaces the subsections of the section "Settings", and keeps the rest of the page. */
export function renderReference(page: string): string {
  const start = page.indexOf("\n### ", page.indexOf("\n## Settings\n"));
  const tables = Object.entries(settingSections).map(([heading, rows]) => [
    `\n### ${heading}\n`,
    "| flag | default | meaning | library option |",
    "|---|---|---|---|",
    ...Object.entries<Setting>(rows).map(referenceRow),
  ]);
  const rest = page.slice(page.indexOf("\n## ", start));
  return `${page.slice(0, start)}${tables.flat().join("\n")}\n${rest}`;
}

function typeOf(row: Setting): string {
  switch (row.kind) {
    case "size":
    case "count":
      return "number";
    case "duration":
      return "number | string";
    case "switch":
      return "boolean";
    case "text":
      return "string";
    case "choice":
      // A policy is a string, as it is for CONFIG SET.
      return row.choices === evictionPolicies
        ? "string"
        : row.choices.map((one) => `"${one}"`).join(" | ");
    case "list":
      return row.sum ? "string | readonly string[]" : "readonly string[]";
  }
}

function optionComment(row: Setting): string {
  if (typeof row.library === "string") return row.library;
  const notes = [meaningOf(row)];
  if (row.kind === "size") notes.push("In bytes.");
  if (row.kind === "duration") notes.push("In milliseconds, or a string such as `5m`.");
  const fallback = row.kind === "switch" ? String(row.default) : defaultText(row);
  notes.push(`Default: ${fallback || "none"}.`);
  return notes.join(" ").replace(/--([a-z-]+)/g, (_, name) => `\`${camelCase(name)}\``);
}

function docComment(text: string): string {
  if (text.length <= 91) return `  /** ${text} */`;
  const lines = text.match(/\S.{0,94}(?= |$)/g) ?? [];
  return ["  /**", ...lines.map((line) => `   * ${line}`), "   */"].join("\n");
}

export function renderOptions(): string {
  const properties = settingsWith("library").map((name) => {
    const row: Setting = settingTable[name];
    const property = `  readonly ${camelCase(name)}?: ${typeOf(row)} | undefined;`;
    return `${docComment(optionComment(row))}\n${property}`;
  });
  return [
    "/**",
    " * Generated from the table in src/settings by `npm run settings:doc`. Do not edit.",
    " * @module",
    " */\n",
    "/** The settings of `strongroom serve` that also apply to an embedded node. */",
    "export interface LibrarySettings {",
    ...properties,
    "}\n",
  ].join("\n");
}

if (import.meta.main) {
  const at = (path: string): URL => new URL(`../${path}`, import.meta.url);
  writeFileSync(at(referencePath), renderReference(readFileSync(at(referencePath), "utf8")));
  writeFileSync(at(optionsPath), renderOptions());
}
