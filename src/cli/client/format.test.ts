// Goal: what is printed can be typed back, and cannot control the terminal.
import { expect, test } from "vitest";
import { splitInline } from "../../resp/inline.ts";
import { ReplyError } from "../../resp/values.ts";
import { formatReply, quoted } from "./format.ts";

test("format: quoted bytes are read back unchanged", () => {
  const everyByte = Buffer.from(Array.from({ length: 256 }, (_, n) => n));
  for (const bytes of [everyByte, Buffer.from('Zoë \\n "\n\u009b\u202e')]) {
    const line = Buffer.from(quoted(bytes));
    const split = splitInline(line, 0, line.length);
    expect(split?.buffer.subarray(0, split.ends[0])).toEqual(bytes);
  }
});

test("format: no kind of reply contains a control character", () => {
  const text = "\x1b[2J\xc2\x9b\r";
  const bytes = Buffer.from(text, "latin1");
  for (const reply of [text, bytes, new ReplyError(text), [[bytes]]])
    for (const command of ["get k", "client list"])
      expect(formatReply(reply, command).join("")).toMatch(/^\P{C}*\\x1b\P{C}*$/u);
});

test("format: nested arrays are numbered and aligned, and reports keep their lines", () => {
  expect(formatReply([...Array(8).fill(1), [null, []], 2n]).slice(8)).toEqual([
    " 9) 1) (nil)",
    "    2) (empty array)",
    "10) (integer) 2",
  ]);
  expect(formatReply(Buffer.from("a:1\r\nb:2\r\n"), "info")).toEqual(["a:1", "b:2"]);
});
