/**
 * A Redis replicates XADD and XTRIM with an exact limit in the place of an approximate one, but
 * leaves the option LIMIT, which only a replica accepts there.
 * @module
 */
import type { Word } from "../../resp/requests.ts";

interface Threshold {
  /** MAXLEN; else MINID. */
  readonly isLength: boolean;
  readonly value: Word;
  /** Position of the word behind it. */
  readonly end: number;
}

const isWord = (word: Word | undefined, ...texts: string[]): boolean =>
  word !== undefined && texts.includes(String(word).toLowerCase());

/** XTRIM key and XADD key [NOMKSTREAM], then MAXLEN | MINID [= | ~] threshold [LIMIT count] */
export function thresholdOf(words: readonly Word[]): Threshold | null {
  const at = isWord(words[2], "nomkstream") ? 3 : 2;
  if (!isWord(words[at], "maxlen", "minid")) return null;
  const end = at + (isWord(words[at + 1], "=", "~") ? 3 : 2);
  return { isLength: isWord(words[at], "maxlen"), value: words[end - 1], end };
}

export function withoutLimit(words: readonly Word[]): readonly Word[] {
  const end = thresholdOf(words)?.end;
  return end !== undefined && isWord(words[end], "limit") ? words.toSpliced(end, 2) : words;
}
