/**
 * Random commands for a few keys whose values have many pages, including the changes that a Redis
 * replica cannot simply repeat: edits in the middle of a list, renames, and consumer groups.
 * @module
 */
import type { Choices } from "../random.ts";

type Command = (string | number)[];
type Maker = (choices: Choices) => Command;

const padding = "p".repeat(70);
const key = (c: Choices, type: string): string => `${type}${c.below(2)}`;
const item = (c: Choices): string => `${c.below(40)}${padding}`;
const items = (c: Choices): string[] => c.list(1 + c.below(40), () => item(c));
const anyKey = (c: Choices): string => key(c, c.of(["l", "h", "s", "z", "x", "b"]));
const later = (c: Choices): number => 4_000_000_000_000 + c.below(1000);
const id = (c: Choices): string => `1-${c.below(150)}`;
const group = (c: Choices): Command => [key(c, "x"), `g${c.below(2)}`];
const consumer = (c: Choices): string => `c${c.below(3)}`;
const side = (c: Choices): string => c.of(["LEFT", "RIGHT"]);
const often = (count: number, maker: Maker): Maker[] => Array<Maker>(count).fill(maker);

const lists: Maker[] = [
  ...often(2, (c) => [c.of(["RPUSH", "LPUSH"]), key(c, "l"), ...items(c)]),
  (c) => [c.of(["RPOP", "LPOP"]), key(c, "l"), 1 + c.below(3)],
  ...often(2, (c) => ["LINSERT", key(c, "l"), c.of(["BEFORE", "AFTER"]), item(c), item(c)]),
  ...often(2, (c) => ["LREM", key(c, "l"), c.below(7) - 3, item(c)]),
  (c) => ["LSET", key(c, "l"), c.below(60) - 30, item(c)],
  (c) => ["LTRIM", key(c, "l"), c.below(20), -1 - c.below(20)],
  (c) => ["LMOVE", key(c, "l"), key(c, "l"), side(c), side(c)],
];

const members: Maker[] = [
  (c) => ["HSET", key(c, "h"), ...items(c).flatMap((name) => [name, item(c)])],
  (c) => ["HSET", key(c, "h"), item(c).repeat(10), `\xff${item(c)}`],
  (c) => ["HDEL", key(c, "h"), item(c), item(c).repeat(10)],
  (c) => ["HINCRBY", key(c, "h"), "n", 3],
  (c) => ["SADD", key(c, "s"), ...items(c)],
  (c) => ["SPOP", key(c, "s"), 1 + c.below(5)],
  (c) => ["SMOVE", key(c, "s"), key(c, "s"), item(c)],
  (c) => ["ZADD", key(c, "z"), ...items(c).flatMap((name) => [c.below(99) / 7, name])],
  (c) => ["ZINCRBY", key(c, "z"), c.of([0.1, -1e300, "inf"]), item(c)],
  (c) => ["ZREMRANGEBYRANK", key(c, "z"), c.below(10), c.below(20)],
  (c) => ["ZUNIONSTORE", key(c, "z"), 2, "z0", "z1"],
  (c) => ["SETRANGE", key(c, "b"), c.below(150_000), item(c)],
  (c) => ["SETBIT", key(c, "b"), c.below(1_000_000), c.below(2)],
];

const streams: Maker[] = [
  ...often(8, (c) => ["XADD", key(c, "x"), "1-*", "field", item(c).repeat(3)]),
  (c) => ["XADD", key(c, "x"), "MAXLEN", 20 + c.below(30), "1-*", "field", item(c)],
  (c) => ["XDEL", key(c, "x"), ...c.list(5, () => id(c))],
  (c) => ["XGROUP", "CREATE", ...group(c), 0],
  (c) => ["XGROUP", c.once(8) ? "DESTROY" : "SETID", ...group(c), ...(c.once(8) ? [] : [id(c)])],
  (c) => ["XGROUP", c.of(["CREATECONSUMER", "DELCONSUMER"]), ...group(c), consumer(c)],
  ...often(3, (c) => {
    const [stream, name] = group(c);
    const from = c.once(5) ? 0 : ">";
    return ["XREADGROUP", "GROUP", name, consumer(c), "COUNT", 4, "STREAMS", stream, from];
  }),
  (c) => ["XACK", ...group(c), ...c.list(10, () => id(c))],
  (c) => ["XCLAIM", ...group(c), consumer(c), 0, ...c.list(5, () => id(c)), "FORCE"],
  (c) => ["XAUTOCLAIM", ...group(c), consumer(c), 0, id(c), "COUNT", 3],
  (c) => ["XACKDEL", ...group(c), c.of(["KEEPREF", "DELREF", "ACKED"]), "IDS", 2, id(c), id(c)],
  (c) => ["XNACK", ...group(c), "FAIL", "IDS", 2, id(c), id(c)],
];

const rare: Maker[] = [
  ...often(4, (c) => {
    const type = c.of(["l", "h", "s", "z", "x", "b"]);
    return [c.of(["RENAME", "RENAME", "COPY"]), `${type}${c.below(3)}`, `${type}${c.below(3)}`];
  }),
  (c) => ["PEXPIREAT", anyKey(c), later(c)],
  (c) => ["EXPIRE", anyKey(c), 100_000],
  (c) => ["PERSIST", anyKey(c)],
  (c) => [c.of(["DEL", "INCR"]), anyKey(c)],
  (c) => ["MOVE", anyKey(c), 1],
  (c) => ["SWAPDB", c.below(3), c.below(3)],
  (c) => ["XSETID", key(c, "x"), id(c)],
  (c) => ["XTRIM", key(c, "x"), "MAXLEN", c.below(20), c.of(["KEEPREF", "DELREF", "ACKED"])],
  (c) => ["XGROUP", "DESTROY", ...group(c)],
];

const fieldExpiry: Maker[] = [
  (c) => ["HPEXPIREAT", key(c, "h"), later(c), "FIELDS", 2, item(c), "n"],
  (c) => ["HPERSIST", key(c, "h"), "FIELDS", 1, item(c)],
];

export function pagedCommand(choices: Choices, expiresFields: boolean): Command {
  const usual = [...lists, ...members, ...streams, ...(expiresFields ? fieldExpiry : [])];
  return choices.of(choices.once(15) ? rare : usual)(choices);
}
