/**
 * Reports where an error was thrown, as source code lines. Each file in a bundle has a source map.
 * A map is read only when a stack needs it, because a parsed map is large. Hazard: the message of
 * an error may quote user data, so the result never contains it.
 * @module
 */
import { readFileSync } from "node:fs";
import { SourceMap, type SourceOrigin } from "node:module";
import { fileURLToPath } from "node:url";

/** In a bundle, all files of the program are in this folder. */
const folder = new URL(".", import.meta.url).href;
const maps = new Map<string, SourceMap>();

/** The frames of a stack, innermost first: `at append (file:///…/append.ts:41:7)`. */
export function framesOf(error: Error): string[] {
  const stack = error.stack ?? "";
  const at = stack.indexOf(error.message);
  return stack
    .slice(at < 0 ? 0 : at + String(error.message).length)
    .split("\n")
    .map((line) => line.trim())
    .filter((line) => /^at .*:\d+:\d+\)?$/.test(line))
    .map((line) => line.replace(/(file:\S+\.js):(\d+):(\d+)/, inSource));
}

/**
 * An error's type and its first stack location outside Node, for example `RangeError at
 * append.ts:41`.
 */
export function placeOf(error: unknown): string {
  if (!(error instanceof Error)) return "unknown error";
  const ours = /^at (?!.*node:).*?([\w.-]+\.[cm]?[jt]s:\d+):\d+\)?$/;
  for (const line of framesOf(error)) {
    const place = ours.exec(line)?.[1];
    if (place !== undefined) return `${error.name} at ${place}`;
  }
  return error.name;
}

function inSource(place: string, url: string, line: string, column: string): string {
  const map = url.startsWith(folder) ? mapOf(url) : undefined;
  const origin: Partial<SourceOrigin> = map?.findOrigin(+line, +column) ?? {};
  if (origin.fileName === undefined) return place;
  return `${new URL(origin.fileName, url).href}:${origin.lineNumber}:${origin.columnNumber}`;
}

function mapOf(url: string): SourceMap | undefined {
  try {
    const path = `${fileURLToPath(url)}.map`;
    if (!maps.has(url)) maps.set(url, new SourceMap(JSON.parse(readFileSync(path, "utf8"))));
  } catch {
    // The report then shows the line in the bundle.
  }
  return maps.get(url);
}
