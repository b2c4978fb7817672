// Goal: no numbers in the commands for streams can stop the state machine, and so all replicas. The
// records of idempotent production and of CLAIM are removed when they are no longer needed.
import { expect, test } from "vitest";
import { groupOf } from "../keyspace/streams/groups.ts";
import { openOrNew } from "../keyspace/streams/stream.ts";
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

const line = (text: string) => command(0, ...(text.split(" ") as [string, ...string[]]));
const recordsOf = ({ databases }: Rig): number =>
  databases.database(0).stream(Buffer.from("s")).length;

test("streams: a message is recognised until its time is over, also after its deletion", () => {
  const rig = new Rig();
  const send = line("xadd s idmp p i * f v");
  expect(rig.replies(5000, send, line("xdel s 5000-0"))).toEqual(['"5000-0"', "1"]);
  expect(rig.replies(104_999, send)).toEqual(['"5000-0"']);
  expect(rig.replies(105_000, send, send)).toEqual(['"105000-0"', '"105000-0"']);
});

test("streams: the messages of producers that never come back do not pile up", () => {
  const rig = new Rig();
  for (let n = 1; n <= 600; n++) rig.batch(n * 10_000, line(`xadd s maxlen 0 idmp p${n} i * f v`));
  // Ten messages have not expired, and each has two records.
  expect(recordsOf(rig)).toBeLessThan(100);
});

test("streams: acknowledged entries leave no records in a group that was read with CLAIM", () => {
  const rig = new Rig();
  const adds = [1, 2, 3, 4].map((n) => line(`xadd s ${n} f v`));
  rig.batch(1, ...adds, line("xgroup|create s g 0"), line("xgroup|createconsumer s g d"));
  const before = recordsOf(rig);
  rig.batch(2, line("xreadgroup group g c streams s >"), line("xnack s g fail ids 1 3"));
  expect(rig.replies(12, line("xreadgroup group g d count 2 claim 10 streams s >"))).toEqual([
    '[["s" [["3-0" ["f" "v"] 12 1] ["1-0" ["f" "v"] 10 1]]]]',
  ]);
  rig.batch(13, line("xgroup|delconsumer s g c"), line("xack s g 1 3"));
  expect(recordsOf(rig)).toBe(before);
});

test("streams: the last numbers of groups and consumers work, and then commands fail", () => {
  const rig = new Rig();
  const lines = (...texts: string[]) => rig.replies(1, ...texts.map(line));
  lines("xadd s 1 f v", "xadd t 1 f v", "xgroup|create s g 0", "xgroup|create t g 0");
  rig.databases.execution.enter("apply", 1);
  const stream = openOrNew(rig.databases.database(0).stream(Buffer.from("s")));
  const group = groupOf(stream, Buffer.from("g")) ?? expect.unreachable();
  Reflect.set(group, "lastConsumer", 2 ** 32 - 3);
  group.save();
  stream.header.lastGroup = 2 ** 31 - 3;
  stream.save();
  const tooMany = expect.stringContaining("too many");
  const entry = '[["s" [["1-0" ["f" "v"]]]]]';
  expect(lines("xgroup|create s last 0", "xgroup|create s more 0")).toEqual(["OK", tooMany]);
  expect(lines("xreadgroup group last c streams s >", "xgroup|destroy s last")).toEqual([
    entry,
    "1",
  ]);
  expect(lines("xreadgroup group g last streams s >")).toEqual([entry]);
  expect(
    lines(
      "xgroup|createconsumer s g c",
      "xclaim s g c 0 1",
      "xreadgroup group g c streams t s > >",
    ),
  ).toEqual([tooMany, tooMany, tooMany]);
  expect(lines("xgroup|delconsumer t g c", "xgroup|delconsumer s g last")).toEqual(["0", "1"]);
});
