// Goal: the reader keeps a bounded part of any reply, however the bytes arrive.
import { expect, test } from "vitest";
import { BoundedReplies, type Reply, textOf } from "./replies.ts";

const limits = { stringBytesMax: 100, totalBytesMax: 1000, itemsMax: 100 };

function read(text: string, step: number, changed = {}): Reply[] {
  const replies = new BoundedReplies({ ...limits, ...changed });
  const bytes = Buffer.from(text, "latin1");
  for (let at = 0; at < bytes.length; at += step) replies.feed(bytes.subarray(at, at + step));
  return replies.done;
}

const shown = (reply: Reply): unknown =>
  reply.kind === "array" ? reply.items.map(shown) : `${reply.kind} ${textOf(reply)}`;
const bulk = (text: string): string => `$${text.length}\r\n${text}\r\n`;

test("replies: every division of the bytes gives the same result", () => {
  const array = `*4\r\n:-5\r\n*0\r\n*2\r\n$-1\r\n${bulk("a\r\n\xff")}${bulk("")}`;
  const text = `+OK\r\n${array}-ERR x\r\n*-1\r\n`;
  for (let step = 1; step <= text.length; step++)
    expect(read(text, step).map(shown)).toEqual([
      "status OK",
      ["integer -5", [], ["nil ", "string a\r\n\xff"], "string "],
      "error ERR x",
      "nil ",
    ]);
});

test("replies: long strings, long arrays and deep arrays are cut, and tell their lengths", () => {
  const deep = `${"*1\r\n".repeat(500)}:1\r\n`;
  const many = `*500\r\n${bulk("y".repeat(100)).repeat(500)}`;
  const [long, nested, array, last] = read(`${bulk("x".repeat(999))}${deep}${many}:7\r\n`, 7);
  expect([long.text.length, long.length]).toEqual([100, 999]);
  expect(JSON.stringify(shown(nested))).toBe("[".repeat(17) + "]".repeat(17));
  expect([array.items.length, array.length]).toEqual([84, 500]);
  expect(array.items.map(({ text }) => text.length).slice(8, 10)).toEqual([100, 64]);
  expect(shown(last)).toBe("integer 7");
});
