/**
 * Recognizes text that was not meant as a literal prefix, for `erase` and for the console. Hazard:
 * such a prefix matches nothing, so the erasure would succeed and be certified while the keys
 * remain.
 * @module
 */

/** The admin port accepts requests of up to 64 KiB. */
export const prefixBytesMax = 60_000;

/** Each prefix adds up to 3 bytes of overhead to a request. */
export const fitsRequest = (prefixes: readonly Uint8Array[]): boolean =>
  prefixes.reduce((sum, { length }) => sum + length + 3, 0) <= prefixBytesMax;

/**
 * True for wildcards and for the columns of a spreadsheet. Key names may contain these too, so such
 * a prefix is refused only if no key has it.
 */
export const looksLikePattern = (text: string): boolean => /[*?[,;"]/.test(text);

export const unmatchedPattern = "matches no key, and looks like a pattern or like several columns";

const mistakes: readonly (readonly [form: RegExp, problem: string])[] = [
  [/\*$/, "ends in *, but a prefix is not a pattern"],
  [/[\p{Cc}\u200b\ufeff]/u, "contains an invisible character"],
  [/^\s|\s$/, "begins or ends with a space"],
  [/^--/, "begins with --, like a flag"],
  [/^["'‘“].*["'’”]$/, "has quotes around it"],
];

/** @returns why the text is probably not the intended prefix, or null. It never quotes the text. */
export function prefixProblem(text: string): string | null {
  return mistakes.find(([form]) => form.test(text))?.[1] ?? null;
}
