// Goal: after any additions and removals, the index holds exactly the postings of its documents,
// and removed documents leave nothing behind.
// Method: compare with a Map. The sizes make lists cross every size class in both directions.
// @module-tag slow
import { expect, test } from "vitest";
import { chooser } from "../../../platform/testing/chooser.ts";
import { runSeed } from "../../../platform/testing/sized.ts";
import { hashSecret } from "../../keyspace/pages/hash.ts";
import { BlockAllocator } from "../structures/block-allocator.ts";
import { MemoryMeter } from "../structures/memory-meter.ts";
import { InvertedIndex } from "./inverted-index.ts";

test("inverted index: postings equal a model, and freed memory is reused", () => {
  const random = chooser(runSeed());
  const meter = new MemoryMeter();
  const index = new InvertedIndex(new BlockAllocator(meter), hashSecret(runSeed()), "stemmed");
  const model = new Map<number, string[]>();
  // A few words are very frequent, and most are rare.
  const word = (): string => `w${Math.floor(random() ** 6 * 3000)}`;
  const change = (doc: number, length: number): void => {
    index.remove(doc).toArray();
    model.set(doc, Array.from({ length }, word));
    index.add(doc, model.get(doc) ?? []).toArray();
  };
  const sizes: number[] = [];
  for (const lengthMax of [12, 2, 0, 12, 0]) {
    for (let doc = 0; doc < 2000; doc++) change((doc * 7) % 2000, Math.floor(random() * lengthMax));
    const expected = [...model].flatMap(([doc, words]) => words.map((each) => `${each} ${doc}`));
    const found: string[] = [];
    for (const each of new Set([...model.values()].flat())) {
      const [term] = index.termsFor(each, null);
      const postings = index.postings.view(term).filter((_, at) => at % 2 === 0);
      for (const doc of postings)
        found.push(
          ...Array.from({ length: index.termFrequency(term, doc) }, () => `${each} ${doc}`),
        );
    }
    expect(found.sort().join()).toBe(expected.sort().join());
    expect(index.terms.ids.size).toBe(new Set([...model.values()].flat()).size);
    sizes.push(meter.bytes);
  }
  expect(index.postingCount).toBe(0);
  expect(sizes[3]).toBeLessThan(1.5 * sizes[0]);
});

test("inverted index: a stem finds the forms that remain", () => {
  const index = new InvertedIndex(new BlockAllocator(new MemoryMeter()), hashSecret(1), "stemmed");
  for (const [doc, word] of ["run", "runs", "running"].entries()) index.add(doc, [word]).toArray();
  const forms = () =>
    index.termsFor("runs", "english").map((term) => index.terms.strings.text(term));
  index.remove(1).toArray();
  index.add(1, ["other"]).toArray();
  expect(forms()).toEqual(["run", "running"]);
  index.remove(0).toArray();
  index.remove(2).toArray();
  expect(forms()).toEqual([]);
});
