// Goal: two copies of a store never share the keys of a segment, even under the same epoch.
import { expect, test } from "vitest";
import { nodePrimitives as primitives } from "../../../../platform/crypto/node.ts";
import { systemRandom } from "../../../../platform/crypto/random.ts";
import { TestKeys } from "../../testing/keys.ts";
import { storeDirectory, testPlace } from "../../testing/world.ts";
import { newSegment } from "./new-segment.ts";

test("new segment: the same number, epoch and chain give different keys", () => {
  const input = { directory: storeDirectory, place: testPlace, primitives, keys: new TestKeys() };
  const plan = () => newSegment(input, systemRandom, 1, { number: 0, mac: Buffer.alloc(32) }).plan;
  const one = plan();
  const other = plan();
  expect(one.subkey).not.toEqual(other.subkey);
  expect(one.macKey).not.toEqual(other.macKey);
});
