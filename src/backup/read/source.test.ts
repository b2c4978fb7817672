// Goal: an abbreviated id never selects the wrong timeline for a restore or a deletion.
import { expect, test } from "vitest";
import { timelineNamed } from "./source.ts";

test("timelines: an id must have at least eight digits, and match exactly one", () => {
  const all = ["aaaaaaaa1", "aaaaaaaa2", "bbbbbbbb1"].map((timeline) => ({ group: 0, timeline }));
  expect(timelineNamed(all, "bbbbbbbb")).toBe(all[2]);
  for (const id of ["aaaaaaaa", "bbbbbbb", "cccccccc"])
    expect(() => timelineNamed(all, id)).toThrow("BACKUP_TIMELINE_UNKNOWN");
});
