// Goal: the index finds every pattern that matches a channel, and few others.
// Method: compare it with the matches of all patterns, for random patterns and channels.
// @module-tag slow
import { expect, test } from "vitest";
import { chooser } from "../../../platform/testing/chooser.ts";
import { globMatches } from "../../../state/commands/glob.ts";
import { PatternIndex } from "./pattern-index.ts";

test("patterns: the index loses no match and keeps the order, while patterns come and go", () => {
  const random = chooser(1);
  const text = (letters: string, lengthMax: number): string =>
    Array.from(
      { length: random() * lengthMax },
      () => letters[Math.floor(random() * letters.length)],
    ).join("");
  const index = new PatternIndex<string>();
  const all = new Set<string>();
  for (let n = 0; n < 600; n++) {
    const pattern = n % 2 === 0 ? text("aaab*?[]\\^-", 6) : text("aaaaaaab*", 24);
    if (all.delete(pattern)) index.delete(pattern);
    else {
      all.add(pattern);
      index.add(pattern, pattern);
    }
    const channel = n % 2 === 0 ? text("aab]\\", 5) : text("aaaaaaab", 24);
    const matches = (one: string) => globMatches(Buffer.from(one), Buffer.from(channel));
    expect(index.candidates(channel).filter(matches)).toEqual([...all].filter(matches));
  }
});

test.each(["user:N:*", "*:user:N", "__key*__:user:N"])(
  "patterns: others like %s cost nothing",
  (form) => {
    const index = new PatternIndex<number>();
    for (let n = 1000; n < 2000; n++) index.add(form.replace("N", `${n}`), n);
    expect(index.candidates(form.replace("N", "1234").replace("*", "any"))).toEqual([1234]);
  },
);
