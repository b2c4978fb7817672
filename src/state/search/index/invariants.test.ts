// Goal: a bug in updating an index fails an assertion, which discards the index, instead of
// causing wrong results or an endless loop.
import { expect, test } from "vitest";
import { AssertionError } from "../../../base/assert.ts";
import { hashSecret } from "../../keyspace/pages/hash.ts";
import { BlockAllocator } from "../structures/block-allocator.ts";
import { MemoryMeter } from "../structures/memory-meter.ts";
import { InvertedIndex } from "./inverted-index.ts";

function indexOfOneDocument(): InvertedIndex {
  const index = new InvertedIndex(new BlockAllocator(new MemoryMeter()), hashSecret(1), "tags");
  index.add(0, ["a"]).toArray();
  return index;
}

test("invariants: a document cannot be indexed twice", () => {
  expect(() => indexOfOneDocument().add(0, ["b"]).toArray()).toThrow(AssertionError);
});

test("invariants: removing a document never removes another one's posting", () => {
  const index = indexOfOneDocument();
  index.postings.set(index.terms.findText("a"), [7, 1]);
  expect(() => index.remove(0).toArray()).toThrow(AssertionError);
});

test("invariants: a term cannot be deleted twice", () => {
  const { terms } = indexOfOneDocument();
  const term = terms.findText("a");
  terms.delete(term);
  expect(() => terms.delete(term)).toThrow(AssertionError);
});
