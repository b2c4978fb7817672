// Goal: no number of arguments makes a command fail in a way that would halt a node. Every request
// gets a reply or an error of Redis.

import { expect, test } from "vitest";
import { sized } from "../../platform/testing/sized.ts";
import { RespWriter } from "../../resp/writer.ts";
import { Args } from "./args.ts";
import type { CommandSpec } from "./command.ts";
import { runCommand } from "./dispatch.ts";
import { commands } from "./table.ts";
import { ResidentSubject } from "./testing/resident.ts";

/** More than JavaScript can pass to a function below `withLessStack`. */
const most = sized(35_000, 300_000);
const filler = Array(95_000).fill(0);

/** Fills most of the stack with arguments, so that a shorter request overflows it. */
const withLessStack = (work: () => unknown): void => void Reflect.apply(work, null, filler);

test("many arguments: the requests are too long for a call of a function", () => {
  expect(() => withLessStack(() => 0)).not.toThrow();
  expect(() => withLessStack(() => Math.max(...Array(most - 10).fill(0)))).toThrow(RangeError);
});

/** Initial arguments of commands whose first arguments are not keys, and the repeated ones. */
const beginnings: Record<string, { first: string[]; repeated: string[] }> = {
  bitop: { first: ["or", "d"], repeated: ["k"] },
  bitfield: { first: ["k"], repeated: ["set", "u8", "0", "1"] },
  bitfield_ro: { first: ["k"], repeated: ["get", "u8", "0"] },
  set: { first: ["k", "v"], repeated: ["get"] },
  expire: { first: ["k", "10"], repeated: ["gt"] },
  sort: { first: ["l"], repeated: ["get", "x"] },
  sort_ro: { first: ["l"], repeated: ["get", "x"] },
  scan: { first: ["0"], repeated: ["count", "10"] },
  lcs: { first: ["k", "k"], repeated: ["idx"] },
  hset: { first: ["h"], repeated: ["f", "v"] },
  hmset: { first: ["h"], repeated: ["f", "v"] },
  hmget: { first: ["h"], repeated: ["f"] },
  hdel: { first: ["h"], repeated: ["f"] },
  hscan: { first: ["h", "0"], repeated: ["count", "10"] },
  lpush: { first: ["l"], repeated: ["e"] },
  rpush: { first: ["l"], repeated: ["e"] },
  lpos: { first: ["l", "e"], repeated: ["count", "1"] },
  lmpop: { first: [String(most - 2)], repeated: ["l"] },
  sadd: { first: ["s"], repeated: ["m"] },
  srem: { first: ["s"], repeated: ["m"] },
  smismember: { first: ["s"], repeated: ["m"] },
  sinter: { first: ["s"], repeated: ["s"] },
  sunion: { first: ["s"], repeated: ["s"] },
  sdiff: { first: ["s"], repeated: ["s"] },
  sinterstore: { first: ["s"], repeated: ["s"] },
  sunionstore: { first: ["s"], repeated: ["s"] },
  sdiffstore: { first: ["s"], repeated: ["s"] },
  sintercard: { first: [String(most - 2)], repeated: ["s"] },
  sscan: { first: ["s", "0"], repeated: ["count", "10"] },
  zadd: { first: ["z"], repeated: ["1", "m"] },
  zrem: { first: ["z"], repeated: ["m"] },
  zmscore: { first: ["z"], repeated: ["m"] },
  zrange: { first: ["z", "0", "1"], repeated: ["withscores"] },
  zmpop: { first: [String(most - 2)], repeated: ["z"] },
  zunion: { first: [String(most - 2)], repeated: ["z"] },
  zinter: { first: [String(most - 2)], repeated: ["z"] },
  zdiff: { first: [String(most - 2)], repeated: ["z"] },
  zunionstore: { first: ["z", String(most - 3)], repeated: ["z"] },
  zscan: { first: ["z", "0"], repeated: ["count", "10"] },
  geoadd: { first: ["g"], repeated: ["1", "2", "m"] },
  geopos: { first: ["g"], repeated: ["m"] },
  geohash: { first: ["g"], repeated: ["m"] },
  geosearch: { first: ["g"], repeated: ["fromlonlat", "1", "2", "byradius", "1", "m"] },
  georadius: { first: ["g", "1", "2", "3", "m"], repeated: ["asc"] },
  xadd: { first: ["x", "*"], repeated: ["f", "v"] },
  xdel: { first: ["x"], repeated: ["1-1"] },
  xread: { first: ["streams"], repeated: ["x", "0"] },
};
const usual = { first: ["k"], repeated: ["k", "1"] };

const specs = commands.flatMap((spec) => [spec, ...(spec.subcommands ?? [])]);
const open = specs.filter(({ arity, subcommands }) => arity < 0 && subcommands === undefined);

test.each(open.map((spec) => [spec.name, spec] as const))(
  "many arguments: %s",
  { tags: "slow" },
  (name, spec) => {
    const { first, repeated } = beginnings[name] ?? usual;
    const words = first.map((word) => Buffer.from(word));
    const parts = repeated.map((word) => Buffer.from(word));
    while (words.length + parts.length < most) for (const part of parts) words.push(part);
    const { keyspace } = new ResidentSubject();
    keyspace.database(0).setString(Buffer.from("k"), Buffer.from("12"));
    const reply = new RespWriter();
    const context = { keyspace, db: keyspace.database(0) };
    withLessStack(() => runCommand(spec as CommandSpec, context, Args.from(words), reply));
    expect(reply.take().length).toBeGreaterThan(0);
  },
);

test("many arguments: BITOP holds only one source at a time", { tags: "slow" }, () => {
  const { keyspace } = new ResidentSubject();
  const long = 1 << 20;
  keyspace.database(0).setString(Buffer.from("k"), Buffer.alloc(long, 1));
  const bitop = commands.find(({ name }) => name === "bitop") as CommandSpec;
  const words = ["or", "d", ...Array(1000).fill("k")].map((word) => Buffer.from(word));
  let held = 0;
  const before = process.memoryUsage().arrayBuffers;
  const database = keyspace.database(0);
  const { stringLength } = database;
  database.stringLength = (key) => {
    held = Math.max(held, process.memoryUsage().arrayBuffers - before);
    return stringLength.call(database, key);
  };
  const reply = new RespWriter();
  runCommand(bitop, { keyspace, db: database }, Args.from(words), reply);
  expect(reply.take().toString()).toBe(`:${long}\r\n`);
  expect(held).toBeLessThan(16 * long);
});
