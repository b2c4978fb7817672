/**
 * Reads the prefixes of `erase`, and counts their keys. Errors never include a prefix, and neither
 * does the output if it comes from a file, which exists to hide it.
 * @module
 */
import { StrongroomError } from "../../base/errors.ts";
import type { AdminClient } from "../../servers/admin/client.ts";
import {
  fitsRequest,
  looksLikePattern,
  prefixBytesMax,
  prefixProblem,
  unmatchedPattern,
} from "../../servers/admin/prefix-problem.ts";
import type { Options } from "../admin/target.ts";
import { quoted } from "../client/format.ts";
import type { CliContext } from "../context.ts";
import { readText } from "../files.ts";
import { askGroups } from "./groups.ts";

export interface Prefix {
  readonly bytes: Buffer;
  /** Such as `--prefix-file, line 3`. */
  readonly origin: string;
  /** Stands for the prefix in the output. */
  readonly label: string;
}

export interface Counts {
  /** In the order of the prefixes. */
  readonly byPrefix: readonly { readonly label: string; readonly keys: number }[];
  readonly total: number;
}

const invalid = (detail: string) => new StrongroomError("CONFIG_INVALID", detail);

const misread = ({ origin }: Prefix, problem: string): StrongroomError =>
  new StrongroomError("CONFIG_INVALID", `${origin}: ${problem}`, {
    todo: "nothing was erased. Correct the prefix, or pass --literal if you mean exactly this",
  });

function listedIn(context: CliContext, path: string, isLiteral: boolean): Prefix[] {
  const encoding = isLiteral ? "latin1" : undefined;
  const lines = readText(context, path, "--prefix-file", encoding).split(/\r?\n/);
  const listed = lines.flatMap((line, at) => {
    const label = `line ${at + 1}`;
    const prefix = { bytes: Buffer.from(line, encoding), origin: `--prefix-file, ${label}`, label };
    return (isLiteral ? line : line.trim()) === "" ? [] : [prefix];
  });
  if (listed.length === 0) throw invalid("--prefix-file: the file is empty");
  return listed;
}

/** @throws CONFIG_INVALID, CONFIG_UNREADABLE. */
export function prefixesOf(context: CliContext, options: Options): Prefix[] {
  const { prefix = [], prefixFile } = options as { prefix?: string[]; prefixFile?: string };
  const isLiteral = options.literal === true;
  const prefixes = prefix.map((text, at): Prefix => {
    const bytes = Buffer.from(text);
    return { bytes, origin: `--prefix number ${at + 1}`, label: quoted(bytes) };
  });
  // Node.js has replaced the invalid bytes of such an argument.
  if (prefix.some((text) => text.includes("\ufffd")))
    throw invalid("--prefix: is not UTF-8; put it in a --prefix-file, and pass --literal");
  if (prefixFile !== undefined) prefixes.push(...listedIn(context, prefixFile, isLiteral));
  for (const one of isLiteral ? [] : prefixes) {
    const problem = prefixProblem(one.bytes.toString());
    if (problem !== null) throw misread(one, problem);
  }
  if (prefixes.length === 0 && options.dryRun === true)
    throw invalid("--dry-run counts the keys of --prefix or --prefix-file");
  if (prefixes.length === 0 && options.now !== true && options.wait !== true)
    throw invalid(
      "select the keys with --prefix, or use --wait to erase what has already been deleted",
    );
  if (!fitsRequest(prefixes.map(({ bytes }) => bytes)))
    throw invalid(
      `the prefixes exceed ${prefixBytesMax} bytes: split them across several commands`,
    );
  return prefixes;
}

/** True for a prefix that is refused unless some key has it. */
export function isDoubtful({ bytes }: Prefix, options: Options): boolean {
  return options.literal !== true && looksLikePattern(bytes.toString("latin1"));
}

/** Counts the present keys in all groups. */
export async function countPrefixes(
  context: CliContext,
  options: Options,
  prefixes: readonly Prefix[],
): Promise<Counts> {
  const byPrefix = prefixes.map(({ label }) => ({ label, keys: 0 }));
  let total = 0;
  await askGroups(context, options, async (client: AdminClient) => {
    const request = { prefixes: prefixes.map(({ bytes }) => bytes), database: 0, cursor: 0 };
    for (;;) {
      const part = await client.countKeys(request);
      for (const [at, keys] of part.keys.entries()) byPrefix[at].keys += keys;
      total += part.total;
      if (part.done) return;
      request.database = part.database;
      request.cursor = part.cursor;
    }
  });
  return { byPrefix, total };
}

/** @throws CONFIG_INVALID for a prefix that looks like a pattern or a table row, and has no key. */
export function checkCounts(options: Options, prefixes: readonly Prefix[], counts: Counts): void {
  const unmatched = prefixes.filter((_, at) => counts.byPrefix[at].keys === 0);
  const first = unmatched.find((one) => isDoubtful(one, options));
  if (first !== undefined) throw misread(first, unmatchedPattern);
}

export const keysText = (keys: number): string => `${keys} ${keys === 1 ? "key" : "keys"}`;

export function renderCounts(byPrefix: Counts["byPrefix"]): string[] {
  const none = "NO KEYS. Check its spelling, unless its keys were deleted earlier";
  return byPrefix.map(({ label, keys }) => `${label}: ${keys === 0 ? none : keysText(keys)}`);
}
