// Goal: commands that sort, store or remove thousands of elements at once give the results of a
// plain model, even for long members, equal scores and common prefixes.
// Method: the real keyspace compared with sorted arrays. The new keys are read in both of their
// orders.
// @module-tag slow
import { expect, test } from "vitest";
import { RespWriter } from "../../resp/writer.ts";
import { randomNumbers } from "../keyspace/pages/testing/fixture.ts";
import { Args } from "./args.ts";
import type { CommandSpec } from "./command.ts";
import { runCommand } from "./dispatch.ts";
import { commandNamed } from "./table.ts";
import { ResidentSubject } from "./testing/resident.ts";

const random = randomNumbers(1);
const tails = ["", "", "", "\x00", "\xff\xfe", "-".repeat(600)];
const names = [
  ...new Set(Array.from({ length: 3000 }, () => `name:${random(2000)}${tails[random(6)]}`)),
];
const scores = new Map(names.map((name) => [name, (random(400) - 200) * 2 ** (random(3) * 20)]));
const byBytes = (a: string, b: string): number => Number(a > b) - Number(a < b);
const ranked = names.toSorted((a, b) => scores.get(a)! - scores.get(b)! || byBytes(a, b));

/** `run` returns the lines of a reply without the headers of arrays and strings. */
function filled() {
  const subject = new ResidentSubject();
  const { keyspace } = subject;
  const run = (name: string, ...words: string[]): string[] => {
    subject.nextEntry();
    const reply = new RespWriter();
    const args = Args.of(...words.map((word) => Buffer.from(word, "latin1")));
    runCommand(
      commandNamed(name) as CommandSpec,
      { keyspace, db: keyspace.database(0) },
      args,
      reply,
    );
    const lines = reply.take().toString("latin1").split("\r\n").slice(0, -1);
    return lines.filter((line) => !/^[*$]\d/.test(line));
  };
  run("zadd", "zset", ...names.flatMap((name) => [`${scores.get(name)}`, name]));
  run("sadd", "set", ...names);
  return { subject, run };
}

test("large results: a stored set equals one that was filled member by member", {
  tags: "slow",
}, () => {
  const { subject, run } = filled();
  run("sadd", "one", ...names.slice(0, 2000));
  run("sadd", "other", ...names.slice(1000));
  run("sunionstore", "one", "one", "other");
  subject.unload();
  expect(run("smembers", "one")).toEqual(run("smembers", "set"));
  expect(run("srem", "one", ...names)).toEqual([`:${names.length}`]);
});

test("large results: a stored sorted set has both orders, and loses whole ranges", {
  tags: "slow",
}, () => {
  const { subject, run } = filled();
  run("zunionstore", "new", "3", "zset", "set", "zset", "weights", "2", "0", "-1");
  let left = ranked;
  for (const [from, count] of [
    [0, 0],
    [700, 900],
    [0, 300],
    [5, 1],
  ]) {
    if (count > 0) run("zremrangebyrank", "new", `${from}`, `${from + count - 1}`);
    left = left.toSpliced(from, count);
    subject.unload();
    expect(run("zrange", "new", "0", "-1")).toEqual(left);
    const kept = new Set(left);
    const expected = names.map((name) => (kept.has(name) ? `${scores.get(name)}` : "$-1"));
    expect(run("zmscore", "new", ...names)).toEqual(expected);
  }
});

test("large results: SORT orders by bytes and by numbers, and is stable", () => {
  const { run } = filled();
  run("rpush", "list", ...names);
  expect(run("sort", "set", "alpha")).toEqual(names.toSorted(byBytes));
  run("sort", "zset", "alpha", "desc", "store", "new");
  expect(run("lrange", "new", "0", "-1")).toEqual(names.toSorted(byBytes).reverse());
  run("mset", ...names.flatMap((name) => [`score:${name}`, `${scores.get(name)}`]));
  expect(run("sort", "list", "by", "score:*")).toEqual(ranked);
  const text = (name: string): string => `${scores.get(name)}`;
  expect(run("sort", "list", "by", "score:*", "alpha", "desc")).toEqual(
    names.toSorted((a, b) => byBytes(text(b), text(a))),
  );
});
