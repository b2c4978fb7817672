// Goal: no numbers in the commands for streams can stop the state machine, and so all replicas.
import { expect, test } from "vitest";
import { command, Rig } from "./testing/rig.ts";

const int64Max = "9223372036854775807";
const read = command(0, "xreadgroup", "group", "g", "c", "streams", "s", ">");
const entries = '[["s" [["1-1" ["a" "b"]]]]]';

test("streams: a group that has read the greatest number of entries can read another one", () => {
  const rig = new Rig();
  const create = command(0, "xgroup|create", "s", "g", "0", "entriesread", int64Max);
  const replies = rig.replies(1, command(0, "xadd", "s", "1-1", "a", "b"), create, read);
  expect(replies).toEqual(['"1-1"', "OK", entries]);
});

test("streams: a group can read a stream that had more than 2^63 entries", () => {
  const rig = new Rig();
  const add = (id: string) => command(0, "xadd", "s", id, "a", "b");
  const set = command(0, "xsetid", "s", "1-0", "entriesadded", int64Max);
  rig.batch(1, add("1-0"), set, add("1-1"), command(0, "xgroup|create", "s", "g", "1-0"));
  expect(rig.replies(2, read)).toEqual([entries]);
});
