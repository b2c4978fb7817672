// Goal: the compressed bytes, and the room that they need, never change.
import { expect, test } from "vitest";
import { digestOf } from "../../../platform/testing/digest.ts";
import { lzfCompress } from "./lzf.ts";

function compressed(input: Buffer, room: number): string | null {
  const output = Buffer.alloc(1 + room);
  const end = lzfCompress(
    Buffer.concat([input, input]),
    input.length,
    2 * input.length,
    output,
    1,
    output.length,
  );
  return end < 0 ? null : output.toString("hex", 1, end);
}

test.each([
  [20, "010101e00700010101", 1],
  [21, "010101e00a00", 4],
  [22, "010101e00a000001", 2],
  [23, "010101e00a00010101", 1],
])("lzf: %i equal bytes become %s, and need %i spare bytes", (length, hex, spare) => {
  const input = Buffer.alloc(length, 1);
  expect(compressed(input, hex.length / 2 + spare)).toBe(hex);
  expect(compressed(input, hex.length / 2 + spare - 1)).toBeNull();
});

test("lzf: a back-reference reaches 8192 bytes back", () => {
  const refersBack = (distance: number): boolean | undefined => {
    const input = Buffer.from(`-${"abcde".padEnd(distance, "x")}abcde--`);
    return compressed(input, 1000)?.endsWith("7fff012d2d");
  };
  expect([refersBack(8192), refersBack(8193)]).toEqual([true, false]);
});

test("lzf: the results are frozen, and do not depend on earlier calls", () => {
  const digest = (): string =>
    digestOf(600, ({ below, oneOf, text }) => {
      const noise = (length: number): string =>
        String.fromCharCode(...Array.from({ length }, () => below(256)));
      const parts = [noise(1), noise(3), noise(below(40)), "a".repeat(below(oneOf([9, 600])))];
      const source = below(100) === 0 ? noise(5000).repeat(2) : text(parts, 8) + noise(below(36));
      const input = Buffer.from(source, "latin1");
      const whole = compressed(input, 2 * input.length + 9) ?? "";
      return [whole, [0, 1, 2, 3].map((spare) => !compressed(input, whole.length / 2 + spare))];
    });
  const first = digest();
  expect(first).toBe("c5f8161d50d7726a");
  expect(digest()).toBe(first);
});
