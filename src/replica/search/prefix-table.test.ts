// Goal: the table finds exactly the owners of a key's prefixes, each of them once.
import { expect, test } from "vitest";
import { chooser } from "../../platform/testing/chooser.ts";
import { PrefixTable } from "./prefix-table.ts";

test("prefix table: equals a linear search", () => {
  const random = chooser(1);
  const name = (lengthMax: number): string =>
    Array.from({ length: random() * lengthMax }, () => "a\xffb"[Math.floor(random() * 3)]).join("");
  for (let round = 0; round < 30; round++) {
    const owners = Array.from({ length: 6 }, () => [name(5), name(4)]);
    const table = new PrefixTable(owners, (prefixes) => prefixes);
    for (const key of Array.from({ length: 30 }, () => name(6))) {
      const found = table.find(Buffer.from(`a${key}a`, "latin1"), 1, key.length + 1);
      const expected = owners.filter((prefixes) => prefixes.some((each) => key.startsWith(each)));
      expect(found.map(String).sort(), key).toEqual(expected.map(String).sort());
    }
  }
});
