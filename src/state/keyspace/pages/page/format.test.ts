// Goal: the stored format never drifts, and a malformed page is refused instead of searched.
// Method: a golden vector for each kind of page, then every truncation and every changed byte.
import { expect, test } from "vitest";
import { StrongroomError } from "../../../../base/errors.ts";
import { treeKind } from "../kinds.ts";
import { scan } from "../scan.ts";
import { StoredCollection } from "../testing/fixture.ts";
import { checkPage } from "./check.ts";
import { overflow } from "./layout.ts";

const tiny = { leafBytesMax: 80, innerBytesMax: 200, fieldBytesMax: 20, separatorBytesMax: 10 };

/** A hash with two leaves and a long value. */
function sample(): StoredCollection {
  const stored = new StoredCollection(tiny, treeKind.hash);
  for (const [prefix, name, value] of [
    [-2, "one", "first"],
    [1, "two", "second"],
    [1, "three", "third"],
    [3, "four", "a value with 24 letters "],
    [4, "five", ""],
  ] as const) {
    const key = Buffer.from(name);
    stored.open().tree.set(prefix, key, 0, key.length, Buffer.from(value));
  }
  stored.shelf.evict(() => true);
  return stored;
}

test("format: pages and roots have exactly the documented bytes", () => {
  const pages = [...sample().shelf.stored].sort(([a], [b]) => (a < b ? -1 : 1));
  expect(pages.map(([, bytes]) => bytes.toString("hex"))).toEqual([
    // Leaf: "one", "three", "two".
    "0700000300030000" +
      "0000fffffffe000a00000001001600000001" +
      "036f6e65056669727374" +
      "0574687265650574686972640374776f067365636f6e64",
    // Inner page: pages 1 and 3, and two free slots.
    "0701000200040000" +
      "00000000000000000000000100000003" +
      "00010000000300000000000300000002" +
      "0000000000000000000000000000000000000000000000000000000000000000" +
      "0000",
    // Leaf: "four", whose value is in page 4, and "five".
    "0700000200040000" +
      "000000000003001100000004000000000000000000000000" +
      "04666f7572ffff00000000000400000018" +
      "046669766500",
    // Overflow page.
    "10612076616c75652077697468203234206c65747465727320",
    // Root: one tree with top page 2 and five elements.
    "8001000000000000000000000001000000000005" + "00000000003b" + "0700000000000200000005",
  ]);
});

test("format: every truncated page is refused", () => {
  for (const bytes of sample().shelf.stored.values())
    for (let end = 0; end < bytes.length; end++) {
      // Any length is valid for an overflow page. Its reader compares it with the reference.
      if (bytes[0] === overflow && end > 0) continue;
      expect(() => checkPage(bytes, 0, end)).toThrow(StrongroomError);
    }
});

test("format: reads of a changed page end, with a result or a StrongroomError", () => {
  const stored = sample();
  const { shelf } = stored;
  const key = Buffer.from("three");
  const read = () => {
    try {
      const { tree } = stored.open();
      tree.find(1, key, 0, key.length);
      tree.walk(0, tree.count, ({ value }) => value.buffer);
      if (tree.count > 0) tree.walkBack(tree.count - 1, tree.count, ({ key }) => key.buffer);
      scan(stored.collection, 1, 1, () => {});
      return null;
    } catch (error) {
      return error;
    }
  };
  expect(read()).toBe(null);
  let refused = 0;
  for (const [name, bytes] of [...shelf.stored])
    for (let at = 0; at < bytes.length; at++)
      for (const mask of [1, 0x80, 0xff]) {
        shelf.evict(() => true);
        const changed = Buffer.from(bytes);
        changed[at] = changed[at] ^ mask;
        shelf.stored.set(name, changed);
        const error = read();
        if (error !== null) {
          expect(error).toBeInstanceOf(StrongroomError);
          refused++;
        }
        shelf.evict(() => true);
        shelf.stored.set(name, bytes);
      }
  expect(refused).toBeGreaterThan(100);
});
