// Goal: the sum depends only on the keys that exist, not on their order or on earlier states.
import { createHash } from "node:crypto";
import { expect, test } from "vitest";
import { KeyHashes } from "./key-hashes.ts";

const digest = (text: string): Buffer => createHash("sha256").update(text).digest();

test("key hashes: a table that has grown and changed equals one that was filled once", () => {
  const grown = new KeyHashes(0);
  const direct = new KeyHashes(3000);
  for (let n = 0; n < 3000; n++) grown.set(digest(`${n}`), digest("old"), 0);
  for (let n = 2999; n >= 0; n--)
    grown.set(digest(`${n}`), n % 3 === 0 ? null : digest(`v${n}`), n % 3 === 1 ? 100 : 101);
  for (let n = 2; n < 3000; n += 3) direct.set(digest(`${n}`), digest(`v${n}`), 0);
  expect(grown.sum(100)).toEqual({ keys: 1000, digest: direct.sum(100).digest });
  expect(grown.sum(99).digest).not.toBe(direct.sum(99).digest);
});
