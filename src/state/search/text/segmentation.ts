/**
 * Finds the word boundaries that ASCII does not show: other punctuation and spaces, and those in
 * scripts that are written without spaces, for which `Intl.Segmenter` uses ICU's dictionaries.
 * Hazard: they vary with the version of Node.js, so no logged command may use this module.
 * @module
 */
import { isUtf8 } from "node:buffer";
import type { Budget } from "../../keyspace/budget.ts";

/** A range of bytes in a text. */
export interface Span {
  readonly start: number;
  readonly end: number;
}

const scripts = ["Han", "Hiragana", "Katakana", "Thai", "Lao", "Khmer", "Myanmar"];
/** The marks for long and voiced sounds in Japanese belong to no script. */
const kanaMarks = String.raw`\u3099\u309a\u30fc\uff70\uff9e\uff9f`;
const separator = String.raw`[[\p{P}\p{Z}\u200b\ufeff]--\p{ASCII}]`;
const unspaced = `[[${scripts.map((name) => `\\p{sc=${name}}`).join("")}${kanaMarks}]--\\p{P}]`;
const boundary = new RegExp(`[${unspaced}${separator}]`, "v");
const runs = new RegExp(`(${unspaced}+)|(${separator}+)|[^${unspaced}${separator}]+`, "gv");

/** The segmenter copies its whole input for each segment, so it gets this many characters. */
const chunkLength = 256;
/** The cost of one run, of starting the segmenter, and of each character that it gets. */
const runUnits = 150;
const chunkUnits = 1000;
const characterUnits = 250;
/** The heap memory of a span and of its term. */
const spanBytes = 96;

let segmenter: Intl.Segmenter | undefined;

function* segmentsOf(run: string, budget: Budget): Generator<string> {
  // A fixed locale keeps the result independent of the node's environment.
  segmenter ??= new Intl.Segmenter("en", { granularity: "word" });
  for (let at = 0; at < run.length;) {
    const chunk = run.slice(at, at + chunkLength);
    budget.pay(chunkUnits + chunk.length * characterUnits);
    const segments = Array.from(segmenter.segment(chunk), ({ segment }) => segment);
    // The end of the chunk may have cut a word into several segments.
    if (at + chunk.length < run.length) segments.length = Math.max(1, segments.length - 4);
    for (const segment of segments) {
      at += segment.length;
      yield segment;
    }
  }
}

/**
 * Yields the words in a token. A token that is not valid UTF-8 is a single word.
 * @param token - Has one character per byte.
 * @throws OverBudget
 */
export function* splitToken(token: string, budget: Budget): Generator<Span> {
  const bytes = Buffer.from(token, "latin1");
  const text = bytes.toString();
  if (!boundary.test(text) || !isUtf8(bytes)) return yield { start: 0, end: token.length };
  let end = 0;
  for (const [run, unspacedRun, separators] of text.matchAll(runs)) {
    budget.pay(runUnits);
    for (const word of unspacedRun === undefined ? [run] : segmentsOf(run, budget)) {
      const start = end;
      end += Buffer.byteLength(word);
      if (separators !== undefined) continue;
      budget.hold(spanBytes);
      yield { start, end };
    }
  }
}
