// Goal: collections hold exactly what was written, in an order that depends neither on the
// boundaries of pages nor on what is in memory. Nothing is left in the store when they are empty.
// Method: random operations on plain Maps and arrays beside them, with three page sizes, and pages
// that leave the memory in between. Small pages give trees of many levels.
import * as fc from "fast-check";
import { expect, test, vi } from "vitest";
import { sized } from "../../../../platform/testing/sized.ts";
import { Slices } from "../../byte-strings.ts";
import { pageLimits } from "../collection.ts";
import { hashSecret } from "../hash.ts";
import { treeKind } from "../kinds.ts";
import { hashOf, memberOffset, NumberKey, scoreOf } from "../order.ts";
import type { Field } from "../page/element.ts";
import { putU48 } from "../page/layout.ts";
import { Column } from "../page/rows.ts";
import { nextPageOffset } from "../root.ts";
import { limitsOf, randomNumbers, StoredCollection } from "../testing/fixture.ts";
import type { ElementSource, Tree } from "./tree.ts";

const secret = hashSecret(3);
const lengths = [0, 1, 511, 512, 513, 70_000];

const textOf = ({ buffer, start, end }: Field): string => buffer.toString("latin1", start, end);
const hashOfAll = (member: Buffer): number => hashOf(secret, member, 0, member.length);

/** Runs a test with random seeds for each page size. */
async function withSeeds(
  run: (random: (below: number) => number, limits: typeof pageLimits) => void,
) {
  for (const limits of [limitsOf(256), limitsOf(1024), pageLimits]) {
    const seeds = fc.noShrink(fc.nat());
    await fc.assert(
      fc.property(seeds, (seed) => run(randomNumbers(seed), limits)),
      { numRuns: sized(1, 3) },
    );
  }
}

/** Elements of a part of a tree, read in both directions. */
function elementsOf(tree: Tree, from: number, count: number): [string, string][] {
  const forwards: [string, string][] = [];
  const backwards: [string, string][] = [];
  tree.walk(from, count, ({ key, value }) => forwards.push([textOf(key), textOf(value)]));
  const last = Math.min(from + count, tree.count) - 1;
  tree.walkBack(last, count, ({ key, value }) => {
    backwards.unshift([textOf(key), textOf(value)]);
    return backwards.length < last - from + 1;
  });
  expect(backwards).toEqual(forwards);
  return forwards;
}

test("tree: appending and removing a leaf at a time give the same elements", async () => {
  await withSeeds((random, limits) => {
    const size = () => (random(100) === 0 ? lengths[random(lengths.length)] : random(20));
    const rows = Array.from({ length: 1000 }, (_, n): [string, string] => [
      `${n}`.padStart(4, "0") + "k".repeat(size()),
      "v".repeat(size()),
    ]);
    const stored = new StoredCollection(limits, treeKind.stream);
    const sourceOf =
      (chosen: [string, string][]): ElementSource =>
      (n, element) => {
        const [key, value] = chosen[n].map((text) => Buffer.from(text));
        element.prefix = Number(chosen[n][0].slice(0, 2));
        element.key.set(key, 0, key.length);
        element.value.set(value, 0, value.length);
      };
    const [keys, values] = [0, 1].map(
      (n) => new Column(Slices.of(rows.map((row) => Buffer.from(row[n])))),
    );
    const prefixes = Int32Array.from(rows, ([key]) => Number(key.slice(0, 2)));
    stored.open().tree.appendAll({ order: null, prefixes, keys, values });
    let left = rows;
    for (const percent of [0, 3, 50, 90, 100]) {
      // Some of these keys are gone already.
      const removed = new Set(rows.filter(() => random(100) < percent));
      stored.shelf.evict(() => random(2) === 0);
      stored.open().tree.removeAll(removed.size, sourceOf([...removed]));
      left = left.filter((row) => !removed.has(row));
      stored.audit();
      const { tree } = stored.open();
      expect(elementsOf(tree, 0, tree.count)).toEqual(left);
    }
  });
});

test("tree: a hash equals a Map, in the order of the members' hashes", {
  tags: "slow",
}, async () => {
  await withSeeds((random, limits) => {
    const stored = new StoredCollection(limits, treeKind.hash);
    const model = new Map<string, string>();
    const size = () => (random(100) === 0 ? lengths[random(lengths.length)] : random(40));
    for (let phase = 0; phase < 4; phase++) {
      for (let step = 0; step < 3000; step++) {
        const { tree } = stored.open();
        const name = `${random(2000)}${"x".repeat(random(50) === 0 ? size() : 0)}`;
        const member = Buffer.from(name);
        const hash = hashOfAll(member);
        if (random(100) < (phase % 2 === 0 ? 80 : 15)) {
          const value = "v".repeat(size());
          const isNew = tree.set(hash, member, 0, member.length, Buffer.from(value));
          expect(isNew).toBe(!model.has(name));
          model.set(name, value);
        } else expect(tree.remove(hash, member, 0, member.length)).toBe(model.delete(name));
        if (random(500) === 0) stored.shelf.evict(() => random(2) === 0);
      }
      stored.audit();
      const { tree } = stored.open();
      const expected = [...model]
        .map(([name, value]) => ({ name, value, member: Buffer.from(name) }))
        .map((row) => ({ ...row, hash: hashOfAll(row.member) }))
        .sort((a, b) => a.hash - b.hash || Buffer.compare(a.member, b.member));
      expect(elementsOf(tree, 0, tree.count)).toEqual(expected.map((r) => [r.name, r.value]));
      expected.forEach(({ hash, member, value }, position) => {
        expect(tree.find(hash, member, 0, member.length)).toBe(true);
        expect(tree.position).toBe(position);
        expect(textOf(tree.element.value)).toBe(value);
        expect(textOf(tree.at(position).value)).toBe(value);
      });
    }
    for (const name of model.keys()) {
      const member = Buffer.from(name);
      expect(stored.open().tree.remove(hashOfAll(member), member, 0, member.length)).toBe(true);
    }
    expect(stored.shelf.pageCount).toBe(1);
  });
});

test("tree: a collection can begin with an element of any size", () => {
  for (const length of lengths)
    for (const kind of [treeKind.hash, treeKind.list]) {
      const stored = new StoredCollection(pageLimits, kind);
      const value = Buffer.alloc(length, "v");
      if (kind === treeKind.list) stored.open().tree.insertAt(0, value);
      else stored.open().tree.set(1, value, 0, length, value);
      stored.audit();
      expect(textOf(stored.open().tree.at(0).value)).toBe(value.toString());
      stored.open().tree.removeAt(0);
      stored.audit();
    }
});

test("tree: page numbers may exceed 32 bits, as those of a busy queue do", () => {
  const stored = new StoredCollection(limitsOf(256), treeKind.list);
  const collection = stored.open();
  collection.createTrees(stored.keyspace, collection.root, [treeKind.list]);
  collection.store.open(collection.root);
  putU48(collection.store.view, collection.store.start + nextPageOffset, 2 ** 40);
  const texts = Array.from({ length: 2000 }, (_, n) => `${n}`.padEnd(n % 500 === 0 ? 100 : 0));
  for (const text of texts) stored.open().tree.insertAt(0, Buffer.from(text));
  stored.shelf.evict(() => true);
  stored.audit();
  const found = elementsOf(stored.open().tree, 0, texts.length).map(([, value]) => value);
  expect(found).toEqual(texts.toReversed());
});

test("tree: a list equals an array", { tags: "slow" }, async () => {
  await withSeeds((random, limits) => {
    const stored = new StoredCollection(limits, treeKind.list);
    const model: string[] = [];
    const place = (end: number) => [0, end, random(end + 1)][random(3)];
    for (let phase = 0; phase < 6; phase++) {
      for (let step = 0; step < 2000; step++) {
        const { tree } = stored.open();
        const isLong = random(200) === 0;
        const text = `${step}`.padEnd(isLong ? lengths[random(6)] : random(40), ".");
        const value = Buffer.from(text);
        const action = random(100);
        if (action < (phase % 2 === 0 ? 70 : 10)) {
          const position = place(model.length);
          tree.insertAt(position, value);
          model.splice(position, 0, text);
        } else if (model.length > 0) {
          const position = place(model.length - 1);
          if (action < 80) {
            tree.replaceAt(position, value);
            model[position] = text;
          } else {
            const count = random(30) === 0 ? random(200) : 1;
            tree.removeAt(position, count);
            model.splice(position, count);
          }
        }
        expect(tree.count).toBe(model.length);
        if (random(500) === 0) stored.shelf.evict(() => random(2) === 0);
      }
      stored.audit();
      const { tree } = stored.open();
      const values = (from: number, count: number) =>
        elementsOf(tree, from, count).map(([, v]) => v);
      expect(values(0, model.length)).toEqual(model);
      for (let n = 0; n < 50 && model.length > 0; n++) {
        const from = random(model.length);
        const count = random(100);
        expect(values(from, count)).toEqual(model.slice(from, from + count));
      }
    }
    stored.open().tree.removeAt(0, model.length);
    expect(stored.shelf.pageCount).toBe(1);
  });
});

test("tree: elements with scores are ordered by score, then by member", async () => {
  const scores = [0, -0, 1, -1, 0.1, -0.1, 1e300, -1e300, 5e-324, -5e-324, 2 ** 53];
  scores.push(Number.POSITIVE_INFINITY, Number.NEGATIVE_INFINITY);
  await withSeeds((random, limits) => {
    const stored = new StoredCollection(limits, treeKind.scores);
    const model = new Map<string, number>();
    const key = new NumberKey();
    for (let step = 0; step < 6000; step++) {
      const { tree } = stored.open();
      const length = random(300) === 0 ? lengths[random(6)] : 0;
      const name = `${"long".padEnd(length, ".")}${random(1000)}`;
      const old = model.get(name);
      if (old !== undefined) {
        key.setScore(old, Buffer.from(name));
        expect(tree.remove(key.prefix, key.bytes, 0, key.end)).toBe(true);
        model.delete(name);
      } else {
        const score = random(2) === 0 ? scores[random(scores.length)] : random(100) - 50;
        key.setScore(score, Buffer.from(name));
        expect(tree.set(key.prefix, key.bytes, 0, key.end)).toBe(true);
        model.set(name, score);
      }
      if (random(1000) === 0) stored.shelf.evict(() => random(2) === 0);
    }
    stored.audit();
    const { tree } = stored.open();
    const expected = [...model].sort(([a, one], [b, other]) =>
      one === other ? Buffer.compare(Buffer.from(a), Buffer.from(b)) : one - other,
    );
    const found: [string, number][] = [];
    tree.walk(0, tree.count, (element) => {
      const score = scoreOf(element);
      found.push([textOf(element.key).slice(memberOffset), score]);
    });
    expect(found).toEqual(expected.map(([name, score]) => [name, score === 0 ? 0 : score]));
    for (const score of scores) {
      key.setScore(score);
      tree.find(key.prefix, key.bytes, 0, key.end);
      expect(tree.position).toBe(expected.filter(([, other]) => other < score).length);
      key.setAfterScore(score);
      tree.find(key.prefix, key.bytes, 0, key.end);
      expect(tree.position).toBe(expected.filter(([, other]) => other <= score).length);
    }
    const from = random(tree.count);
    const count = random(tree.count);
    tree.removeAt(from, count);
    expected.splice(from, count);
    stored.audit();
    const left = elementsOf(stored.open().tree, 0, expected.length);
    expect(left.map(([name]) => name.slice(memberOffset))).toEqual(expected.map(([name]) => name));
    stored.open().tree.removeAt(0, expected.length);
    expect(stored.shelf.pageCount).toBe(1);
  });
});

test("tree: the changes of short keys copy nothing of their long neighbours", () => {
  const long = [1, 2, 3, 4, 5, 6].map((n) => Buffer.from(`m${"x".repeat(20_000)}${n}`));
  const short = Array.from({ length: 300 }, (_, n) => Buffer.from(`${n % 2 ? "l" : "n"}${n}`));
  const stored = new StoredCollection(limitsOf(256), treeKind.stream);
  const { collection } = stored;
  collection.moveToPages();
  for (const key of long) collection.tree.set(0, key, 0, key.length);
  const written = vi.spyOn(collection, "writeOverflow");
  const copied = vi.spyOn(Buffer, "from");
  for (const key of short) collection.tree.set(0, key, 0, key.length);
  for (const key of short.slice(100)) collection.tree.remove(0, key, 0, key.length);
  const longest = Math.max(...copied.mock.results.map(({ value }) => value.length));
  copied.mockRestore();
  expect(written.mock.calls.length).toBe(0);
  expect(longest).toBeLessThan(1000);
  stored.audit();
  const keys = elementsOf(collection.tree, 0, collection.tree.count).map(([key]) => key);
  expect(keys).toEqual([...long, ...short.slice(0, 100)].map(String).sort());
});
