// Goal: deleting or replacing a collection is as much work as for a string, whatever its size. Its
// pages are deleted in the background.
// Method: count the entries that a command changes and the records that it loads, for strings and
// for lists of 50,000 elements that are not resident.
import { expect, test } from "vitest";
import { command, Rig } from "./testing/rig.ts";

const perCommand = 5000;
const elements = 50_000;
const keys = ["a", "b", "c", "d", "e", "f"];
const items = Array.from({ length: perCommand }, (_, n) => `${n}`);

const commands = [
  command(0, "del", "a"),
  command(0, "unlink", "b"),
  command(0, "pexpire", "c", "-1"),
  command(0, "set", "d", "v"),
  command(0, "rename", "e", "f"),
  command(0, "flushdb"),
];

/** Changed entries and loaded records of each command. */
function workOf(fill: (rig: Rig, key: string) => void): number[][] {
  const rig = new Rig();
  const { resident, shelf } = rig;
  for (const key of keys) fill(rig, key);
  return commands.map((one) => {
    shelf.begin();
    shelf.land();
    resident.evictAll();
    const { loads } = shelf;
    rig.replies(1, one);
    return [resident.changes, resident.dirty.length, shelf.loads - loads];
  });
}

test("deletion: a large collection is as much work as a string", { tags: "slow" }, () => {
  const ofStrings = workOf((rig, key) => void rig.replies(1, command(0, "set", key, "v")));
  const ofLists = workOf((rig, key) => {
    for (let count = 0; count < elements; count += perCommand)
      expect(rig.replies(1, command(0, "rpush", key, ...items))).toEqual([`${count + perCommand}`]);
  });
  expect(ofLists).toEqual(ofStrings);
  expect(Math.max(...ofLists.flat())).toBeLessThan(4);
});
