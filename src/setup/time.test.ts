// Goal: a time on the command line means exactly one moment.
import { expect, test } from "vitest";
import { beforeMsOf } from "../cli/backup/prune.ts";
import { parseTime } from "./time.ts";

test.each(["2026-12-25T10:00:00Z", "2026-12-25 11:00+01:00", "2026-12-25T05:00:00.000123-0500"])(
  "%s is accepted",
  (text) => expect(parseTime("--time", text)).toBe(Date.UTC(2026, 11, 25, 10)),
);

test.each(["2026-12-25T10:00:00", "2026-12-25", "2026-02-30T10:00:00Z", "1798192800", "now"])(
  "%s is refused",
  (text) => expect(() => parseTime("--time", text)).toThrow("with a time zone"),
);

test("a mistyped year does not prune the whole backup", () => {
  const nowMs = Date.UTC(2026, 11, 25, 10);
  expect(() => beforeMsOf("2027-12-20T10:00:00Z", nowMs)).toThrow("use --before now");
  expect(beforeMsOf("2026-12-25T10:00:01Z", nowMs)).toBe(nowMs + 1000);
});
