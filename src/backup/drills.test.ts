// Goal: a power failure never makes a node forget that its backup has been drilled.
import { expect, test } from "vitest";
import { checkDurability } from "../platform/testing/durability.ts";
import { MemoryDisk } from "../platform/testing/memory-disk.ts";
import { lastDrillMs, noteDrill } from "./drills.ts";

test("drills: the recorded time is replaced atomically", () => {
  const place = { stateDir: "/state", destination: "/backup", timeline: "t" };
  const disk = new MemoryDisk();
  noteDrill(disk, place, 1);
  return checkDurability({
    disk,
    run: (on) => noteDrill(on, place, 2),
    check: (found, { isDone }) =>
      expect(lastDrillMs(found, place)).toBeOneOf(isDone ? [2] : [1, 2]),
  });
});
