/**
 * Pins behaviour that a feature level has frozen, for more inputs than a table could list.
 * @module
 */
import { createHash } from "node:crypto";
import { chooser } from "./chooser.ts";

/** Reproducible random choices. */
export interface Choices {
  /** A number in [0, 1). */
  fraction(): number;
  /** An integer in [0, bound). */
  below(bound: number): number;
  oneOf<Item>(items: ArrayLike<Item>): Item;
  /** Concatenates up to `countMax` of the parts. */
  text(parts: ArrayLike<string>, countMax: number): string;
}

/**
 * Runs `sample` repeatedly, always with the same choices, and returns a digest of the text of its
 * results. If a recorded digest changes, replicas of different versions would diverge.
 */
export function digestOf(count: number, sample: (choose: Choices) => unknown): string {
  const fraction = chooser(1);
  const below = (bound: number): number => Math.floor(fraction() * bound);
  const oneOf = <Item>(items: ArrayLike<Item>): Item => items[below(items.length)];
  const text: Choices["text"] = (parts, countMax) =>
    Array.from({ length: below(countMax + 1) }, () => oneOf(parts)).join("");
  const choices = { fraction, below, oneOf, text };
  const results = Array.from({ length: count }, () => String(sample(choices)));
  return createHash("sha256").update(results.join("\n")).digest("hex").slice(0, 16);
}
