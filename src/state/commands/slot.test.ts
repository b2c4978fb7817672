import { expect, test } from "vitest";
import { slotIn, slotOf } from "./slot.ts";

test.each([
  ["123456789", 12_739],
  ["foo", 12_182],
  ["", 0],
  ["{user1000}.following", 3443],
  ["{user1000}.followers", 3443],
  ["foo{}{bar}", 8363],
  ["foo{{bar}}zap", 4015],
  ["foo{bar}{zap}", 5061],
])("slot: the slot of %s is that of Redis", (key, slot) => {
  expect(slotOf(Buffer.from(key))).toBe(slot);
  const around = Buffer.from(`{x}${key}}`);
  expect(slotIn(around, 3, around.length - 1)).toBe(slot);
});
