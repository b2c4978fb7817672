/**
 * Recognizes text that was not meant as a literal prefix. Hazard: such a prefix matches nothing, so
 * the erasure would succeed and be certified while the keys remain.
 * @module
 */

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
