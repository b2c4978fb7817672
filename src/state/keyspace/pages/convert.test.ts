// Goal: the compact encodings keep the order that Redis shows, and a conversion keeps all elements.
// Method: compare with plain Maps before and after the conversion, also above 64 KiB.
// @module-tag slow
import { expect, test } from "vitest";
import { toHashOrder, toScoreTrees } from "./convert.ts";
import { hashSecret } from "./hash.ts";
import { treeKind } from "./kinds.ts";
import { hashOf, memberOffset, NumberKey, scoreOf } from "./order.ts";
import type { Field } from "./page/element.ts";
import { limitsOf, randomNumbers, StoredCollection } from "./testing/fixture.ts";

const secret = hashSecret(3);
const textOf = ({ buffer, start, end }: Field, offset = 0): string =>
  buffer.toString("latin1", start + offset, end);
const hashOfAll = (member: Buffer): number => hashOf(secret, member, 0, member.length);

test("convert: a compact hash is in the order of insertion, then in that of the hashes", () => {
  for (const valueBytes of [10, 300]) {
    const random = randomNumbers(valueBytes);
    const stored = new StoredCollection(limitsOf(1024), treeKind.compactHash);
    const model = new Map<string, string>();
    const same = () => {
      const { tree } = stored.open();
      const found = new Map<string, string>();
      tree.walk(0, tree.count, ({ key, value }) => found.set(textOf(key), textOf(value)));
      return found;
    };
    for (let step = 0; step < 3000; step++) {
      const name = `field${random(500)}`;
      const member = Buffer.from(name);
      const { tree } = stored.open();
      if (random(3) === 0) {
        expect(tree.remove(hashOfAll(member), member, 0, member.length)).toBe(model.delete(name));
        continue;
      }
      const value = "v".repeat(random(valueBytes));
      const isNew = tree.set(hashOfAll(member), member, 0, member.length, Buffer.from(value));
      expect(isNew).toBe(!model.has(name));
      model.set(name, value);
      if (random(100) === 0) stored.shelf.evict(() => true);
    }
    expect([...same()]).toEqual([...model]);
    expect(stored.open().isSinglePage).toBe(true);
    toHashOrder(stored.open(), secret);
    stored.audit();
    expect(stored.open().isSinglePage).toBe(false);
    const inOrder = [...model].sort(
      ([a], [b]) => hashOfAll(Buffer.from(a)) - hashOfAll(Buffer.from(b)),
    );
    expect([...same()]).toEqual(inOrder);
  }
});

test("convert: a compact set of integers is in numeric order, and is found after", () => {
  const stored = new StoredCollection(limitsOf(256), treeKind.compactSet);
  const key = new NumberKey();
  const edges = ["0", "-1", "1", "4294967295", "4294967296", "-4294967296", "-4294967297"];
  edges.push("9223372036854775807", "-9223372036854775808", "-9223372036854775807");
  const members = [...edges, ...Array.from({ length: 300 }, (_, n) => `${(n * 7919) % 1000}`)];
  for (const member of members) {
    expect(key.setInteger(Buffer.from(member))).toBe(true);
    stored.open().tree.set(key.prefix, key.bytes, 0, key.end);
  }
  const numbers = [...new Set(members.map(BigInt))].sort((a, b) => (a < b ? -1 : 1));
  const found: string[] = [];
  const { tree } = stored.open();
  tree.walk(0, tree.count, (element) => found.push(textOf(element.key, memberOffset)));
  expect(found).toEqual(numbers.map(String));
  toHashOrder(stored.open(), secret);
  stored.audit();
  expect(stored.open().tree.count).toBe(numbers.length);
  for (const member of members.map((text) => Buffer.from(text)))
    expect(stored.open().tree.find(hashOfAll(member), member, 0, member.length)).toBe(true);
});

test("order: only canonical signed 64-bit integers are integers", () => {
  const key = new NumberKey();
  const refused = ["", "-", "-0", "00", "01", "+1", " 1", "1 ", "1.0", "1e3", "a", "-01"];
  refused.push(
    "9223372036854775808",
    "-9223372036854775809",
    "18446744073709551616",
    "9".repeat(20),
  );
  for (const text of refused)
    expect([text, key.setInteger(Buffer.from(text))]).toEqual([text, false]);
});

test("convert: a sorted set gets a tree by member and a tree by score", () => {
  const stored = new StoredCollection(limitsOf(256), treeKind.compactSet);
  const key = new NumberKey();
  const scores = new Map<string, number>();
  for (let n = 0; n < 200; n++) {
    const member = "m".repeat(n === 7 ? 1000 : 1) + n;
    scores.set(member, n % 5 === 0 ? Number.NEGATIVE_INFINITY : -n / 3);
    key.setScore(scores.get(member) as number, Buffer.from(member));
    stored.open().tree.set(key.prefix, key.bytes, 0, key.end);
  }
  toScoreTrees(stored.open(), secret);
  stored.audit(true);
  stored.shelf.evict(() => true);
  const { tree, scores: byScore } = stored.open();
  expect([tree.count, byScore.count]).toEqual([200, 200]);
  for (const [name, score] of scores) {
    const member = Buffer.from(name);
    expect(tree.find(hashOfAll(member), member, 0, member.length)).toBe(true);
    const { buffer, start } = tree.element.value;
    expect(buffer.readDoubleBE(start)).toBe(score);
  }
  const found: number[] = [];
  byScore.walk(0, 200, (element) => found.push(scoreOf(element)));
  expect(found).toEqual([...scores.values()].sort((a, b) => (a === b ? 0 : a - b)));
});
