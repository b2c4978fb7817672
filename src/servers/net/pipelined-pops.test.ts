// Goal: a blocking pop that will find an element does not hold up its pipeline, and one that may
// block still does.
// @module-tag virtual-time
// @module-tag slow
import { expect, test } from "vitest";
import { pause } from "../../platform/testing/wait.ts";
import { ServerGroup } from "./testing/server-group.ts";

const lines = (text: string): string[][] => text.split("; ").map((line) => line.split(" "));
const numbers = Array.from({ length: 100 }, (_, n) => `${n}`);
const list = `rpush jobs ${numbers.join(" ")}`;
const sorted = `zadd jobs ${numbers.map((n) => `${n} ${n}`).join(" ")}`;

test.each([
  ["blpop jobs 0", list],
  ["blpop none jobs 0; incr done", list],
  ["blmove jobs active left right 0", list],
  ["blmpop 0 1 jobs left; rpush jobs more", list],
  ["bzpopmin jobs 0", sorted],
])("pipelined pops: %s shares its log entries", async (text, fill) => {
  const group = await ServerGroup.open();
  const client = await group.clientWith(0, fill);
  const before = group.cluster.group.last;
  const commands = lines(text);
  const replies = await Promise.all(client.sendAll(numbers.flatMap(() => commands)));
  const popped = replies.filter((_, n) => n % commands.length === 0);
  expect(popped.map((reply) => [reply].flat(2).at(-1))).toEqual(numbers);
  expect(group.cluster.group.last - before).toBeLessThanOrEqual(5);
});

test.each([
  "lpop jobs 2",
  "blpop jobs 0; brpop jobs 0",
  "blpop jobs 0; rpush jobs x; lpop jobs 2",
  "blpop jobs 0; flushall",
  "blmpop 0 1 jobs left count 5",
  "lmove jobs other left left; rpoplpush jobs other",
  "multi; blpop jobs 0; lpop jobs; exec",
  "ltrim jobs 1 0",
  "del jobs",
  "pexpireat jobs 1",
  "rename jobs other",
  "swapdb 0 1",
  "flushall",
  "eval redis.call('del','jo'..'bs') 0",
])("pipelined pops: after a pending %s, later commands wait for the pop", async (text) => {
  for (const isOwn of [true, false]) {
    const group = await ServerGroup.open();
    const client = await group.clientWith(0, "rpush jobs a b");
    const other = group.connect(0);
    const pipeline = lines("blpop jobs 0; set later 1");
    if (!isOwn) void other.sendAll(lines(text));
    const replies = client.sendAll(isOwn ? [...lines(text), ...pipeline] : pipeline);
    await pause(1000);
    const length = await other.call("llen jobs");
    const later = await other.call("exists later");
    // The other client's second pop may have come too late.
    if (!isOwn && text.startsWith("blpop")) continue;
    expect([length, later]).toEqual(["0", "0"]);
    await other.call("rpush jobs c");
    expect((await Promise.all(replies)).slice(-2)).toEqual([["jobs", "c"], "OK"]);
  }
});

test("pipelined pops: later commands wait for a pop from a list that may expire", async () => {
  const group = await ServerGroup.open();
  const client = await group.clientWith(0, list);
  await client.call("expire jobs 1000");
  const before = group.cluster.group.last;
  await Promise.all(client.sendAll(lines("blpop jobs 1; blpop jobs 1; blpop jobs 1")));
  expect(group.cluster.group.last - before).toBeGreaterThanOrEqual(3);
});
