// Goal: a file means what its author sees in an editor, or is refused with the cause.
import { expect, test } from "vitest";
import { fileSecret, fileText } from "./text-file.ts";

test.for(["utf8", "latin1"] as const)("text file (%s): drops the mark, refuses UTF-16", (form) => {
  expect(fileText(Buffer.from("\ufeffport 1\r\n"), "f", form)).toBe("port 1\r\n");
  const wide = Buffer.from("\ufeffport 1", "utf16le");
  expect(() => fileText(wide, "f", form)).toThrow(/f: .*UTF-16/);
});

test("text file: lines that end in CR alone are refused", () => {
  expect(() => fileText(Buffer.from("# note\rrequirepass a\r"), "f")).toThrow("end in CR");
  expect(fileSecret(Buffer.from("secret\r"), "f")).toBe("secret");
});

test("text file: other bytes than UTF-8 pass only where the format allows them", () => {
  const bytes = Buffer.from("caf\xe9", "latin1");
  expect(() => fileText(bytes, "f")).toThrow("not UTF-8");
  expect(fileText(bytes, "f", "latin1")).toBe("caf\xe9");
});

test("secret file: it keeps its spaces and inner lines, and is never empty", () => {
  const read = (text: string) => fileSecret(Buffer.from(text), "f");
  expect(read("\ufeff pä ss \r\n\n")).toBe(" pä ss ");
  expect(read("wrapped\nbase64\n")).toBe("wrapped\nbase64");
  for (const text of ["", "\ufeff\r\n", "\nsecret", "secret\n  "])
    expect(() => read(text)).toThrow("is empty");
});
