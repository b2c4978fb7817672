// Goal: commands that handle large values in bulk give the same results as element by element, and
// their work does not grow with data that they leave alone.
// Method: a state machine with real pages. Work is measured in budget units, never in time.
// @module-tag slow

import { expect, test } from "vitest";
import { RespWriter } from "../../resp/writer.ts";
import { Args } from "../commands/args.ts";
import { runCommand } from "../commands/dispatch.ts";
import { rdbType, sealPayload } from "../commands/rdb/payload.ts";
import { encodeLength, encodeString } from "../commands/rdb/strings.ts";
import { commandNamed } from "../commands/table.ts";
import { budgetMax } from "../keyspace/budget.ts";
import { switchMode } from "../keyspace/testing/mode.ts";
import { command, Rig } from "./testing/rig.ts";

type Word = string | Buffer;

const count = 3000;
const numbers = Array.from({ length: count }, (_, n) => (n * 7919) % count);
/** Integers, short strings, strings with a page of their own, and ones with a hash value's mark. */
const element = (n: number): Buffer =>
  Buffer.from(
    [`${-n * 99_991}`, `e${n}`, `${n}`.padEnd(n % 1100, "x"), `\xff${n}`][n % 4],
    "latin1",
  );

class Node {
  private readonly rig = new Rig();
  nowMs = 1000;

  constructor() {
    this.rig.budget = budgetMax;
  }

  /** The work of the last write. */
  get units(): number {
    return this.rig.machine.budget.used;
  }

  write(line: string, ...more: Word[]): string {
    const [name, ...words] = line.split(" ");
    return this.rig.replies(this.nowMs, command(0, name, ...words, ...more))[0];
  }

  read(line: string, ...more: Word[]): Buffer {
    const [name, ...words] = line.split(" ");
    const { databases } = this.rig;
    const writer = new RespWriter();
    switchMode(databases, "read", this.nowMs);
    databases.collections.reset();
    const context = { keyspace: databases, db: databases.database(0) };
    runCommand(commandNamed(name)!, context, Args.of(...words, ...more), writer);
    return writer.take();
  }

  text(line: string, ...more: Word[]): string {
    return this.read(line, ...more).toString("latin1");
  }

  dump(key: string): Buffer {
    const reply = this.read(`dump ${key}`);
    return reply.subarray(reply.indexOf("\n") + 1, -2);
  }

  /** Creates the stream "s" with the ids 1-0 to `count`-0, all pending in the group "g". */
  addBacklog(): void {
    for (let n = 1; n <= count; n++) this.write(`xadd s ${n}-0 f`, element(n));
    this.write("xgroup|create s g 0");
    this.write("xreadgroup group g dead streams s >");
  }
}

const members = numbers.map(element);
const pairs = numbers.flatMap((n) => [element(n), element(n + 1)]);
const fields = (some: Buffer[]): Word[] => ["fields", String(some.length), ...some];

test.each([
  ["rpush", members, "lrange $ 0 -1"],
  ["sadd", members, "smembers $"],
  ["hset", pairs, "hgetall $"],
  [
    "zadd",
    numbers.flatMap((n) => [`${(n % 700) - 350.5}`, element(n)]),
    "zrange $ 0 -1 withscores",
  ],
])(
  "RESTORE: a large value made by %s equals its original",
  { tags: "slow" },
  (name, words, read) => {
    const node = new Node();
    node.write(`${name} old`, ...words);
    node.write("rpush new", ...members);
    expect(node.write("restore new 0", node.dump("old"), "replace")).toBe("OK");
    for (const line of [read, "object encoding $", "dump $"])
      expect(node.text(line.replace("$", "new"))).toBe(node.text(line.replace("$", "old")));
  },
);

test("RESTORE: the fields of a large hash keep their expiries, and expire", () => {
  const node = new Node();
  node.write("hset old", ...pairs);
  node.write("hpexpireat old 5000", ...fields(members.slice(0, 1000)));
  node.write("hpexpireat old 3000", ...fields(members.slice(1000, 1500)));
  node.write("restore new 0", node.dump("old"));
  const times = (key: string): string => node.text(`hpexpiretime ${key}`, ...fields(members));
  expect(times("new")).toBe(times("old"));
  node.nowMs = 4000;
  expect(node.text("hlen new")).toBe(":2500\r\n");
  node.write("hpersist new", ...fields(members.slice(0, 10)));
  node.nowMs = 6000;
  expect(node.text("hlen new")).toBe(":1510\r\n");
});

test("RESTORE: a large stream keeps its entries, groups and owners", { tags: "slow" }, () => {
  const node = new Node();
  node.addBacklog();
  node.write("xadd s 18446744073709551615-7 other names");
  node.write("xgroup|create s second 0");
  for (const consumer of ["b", "a", "b"])
    node.write(`xreadgroup group second ${consumer} count 300 streams s >`);
  node.write("xnack s second fail ids 2 700-0 5-0");
  node.write("restore new 0", node.dump("s"));
  for (const line of ["xinfo stream $ full count 0", "xpending $ second - + 999 b", "dump $"])
    expect(node.text(line.replace("$", "new"))).toBe(node.text(line.replace("$", "s")));
});

test("RESTORE: a large set with a repeated member is refused", () => {
  const strings = [...members, members[77]].map(encodeString);
  const payload = sealPayload(rdbType.set, [encodeLength(strings.length), ...strings]);
  expect(new Node().write("restore new 0", payload)).toBe("-ERR Bad data format");
});

test("ACKED: a trim passes a backlog cheaply, and removes exactly the acknowledged entries", () => {
  const node = new Node();
  node.addBacklog();
  node.write("xadd s maxlen 10 acked 8000-0 f v");
  expect(node.units).toBeLessThan(count * 20);
  // A deleted entry stays pending, so the numbers of entries and of pending ones can mislead.
  node.write("xdel s 1500-0");
  node.write("xadd s maxlen 10 acked 9000-0 f v");
  expect(node.units).toBeLessThan(count * 100);
  const acknowledged = ["1-0", "1501-0", "2047-0", "2900-0"];
  node.write("xack s g", ...acknowledged);
  expect(node.write("xtrim s maxlen 10 acked")).toBe("4");
  for (const id of acknowledged) expect(node.text(`xrange s ${id} ${id}`)).toBe("*0\r\n");
});

test("CLAIM: pending entries that were trimmed cost little, and are not delivered", () => {
  const node = new Node();
  node.addBacklog();
  node.write("xtrim s maxlen 2");
  const claim = "xreadgroup group g live count 1 claim 0 streams s >";
  expect(node.write(claim)).toContain('"2999-0"');
  expect(node.write(claim)).toContain('"3000-0"');
  expect(node.units).toBeLessThan(count * 100);
});

test("LPOS: a search finds elements of every length from both ends", () => {
  const node = new Node();
  node.write("rpush list", ...members, ...members);
  for (let at = 0; at < count; at += 37) {
    const find = (...options: string[]): string => node.text("lpos list", members[at], ...options);
    expect(find("count", "0")).toBe(`*2\r\n:${at}\r\n:${at + count}\r\n`);
    expect(find("rank", "-2")).toBe(`:${at}\r\n`);
    expect(find("rank", "2", "maxlen", `${at + count}`)).toBe("$-1\r\n");
  }
});

test.each(["asc", "desc"])("GEOSEARCH: COUNT gives the first points of %s", (order) => {
  const node = new Node();
  const place = (n: number) => [`${10 + (n % 31) / 31}`, `${50 + (n % 37) / 37}`, `p${n}`];
  node.write("geoadd places", ...numbers.flatMap(place));
  const search = (more: string): string[] =>
    node.text(`geosearch places fromlonlat 10.4 50.6 byradius 60 km ${more}`).match(/p\d+/g) ?? [];
  for (const wanted of [1, 10, 400])
    expect(search(`${order} count ${wanted}`)).toEqual(search(order).slice(0, wanted));
});

test("BITPOS: finds a bit on either side of the blocks that it skips", () => {
  const node = new Node();
  for (const at of [8191, 8192, 8200, 16_383, 70_001]) {
    node.write("set ones", Buffer.alloc(9000, 0xff));
    node.write("set zeros", Buffer.alloc(9000));
    node.write(`setbit ones ${at} 0`);
    node.write(`setbit zeros ${at} 1`);
    expect(node.text("bitpos ones 0")).toBe(`:${at}\r\n`);
    expect(node.text("bitpos zeros 1")).toBe(`:${at}\r\n`);
    expect(node.text(`bitpos zeros 1 3 ${at - 1} bit`)).toBe(":-1\r\n");
  }
});
