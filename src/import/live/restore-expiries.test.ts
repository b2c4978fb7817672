// Goal: every key ends up with the expiry that it had in the source, even if the application
// changes keys concurrently or the values are large.
// Method: use an in-memory target that rejects some transactions.
import { expect, test } from "vitest";
import type { Word } from "../../resp/requests.ts";
import { ReplyError, type Value } from "../../resp/values.ts";
import type { RedisClient } from "../client.ts";
import { silent } from "../testing/rdb.ts";
import { expiryShiftMs } from "../times.ts";
import { restoreExpiries } from "./restore-expiries.ts";

/** Answers the commands of `restoreExpiries`. A transaction changes at most `changesMax` keys. */
class Target {
  readonly times: Map<string, number>;
  private readonly changesMax: number;
  /** Called before each transaction. @returns false if a watched key has changed. */
  before = (): boolean => true;

  constructor(times: Map<string, number>, changesMax = Number.POSITIVE_INFINITY) {
    this.times = times;
    this.changesMax = changesMax;
  }

  async call(name: string): Promise<Value> {
    if (name === "INFO") return Buffer.from("# Keyspace\r\ndb3:keys=9,expires=1,avg_ttl=0\r\n");
    return name === "SCAN"
      ? [Buffer.from("0"), [...this.times.keys()].map((key) => Buffer.from(key))]
      : "OK";
  }

  async exchange(commands: readonly (readonly Word[])[]): Promise<Value[]> {
    if (commands[0]?.[0] !== "MULTI")
      return commands.map(([name, key]) =>
        name === "WATCH" ? "OK" : (this.times.get(String(key)) as number),
      );
    if (!this.before()) return [null];
    return [
      commands.slice(1, -1).map(([, key, time], n) => {
        if (n >= this.changesMax) return new ReplyError("ERR too much");
        this.times.set(String(key), Number(time));
        return 1;
      }),
    ];
  }
}

const restore = (target: Target) => restoreExpiries(target as unknown as RedisClient, silent);
const keys = Array.from({ length: 50 }, (_, n) => `key ${n}`);
const moved = (): Map<string, number> => new Map(keys.map((key, n) => [key, n + expiryShiftMs]));
const expected = new Map(keys.map((key, n) => [key, n]));

test("expiries: those that were moved are moved back, the others stay", async () => {
  const target = new Target(
    moved()
      .set("own", 5)
      .set("far", 2 ** 47)
      .set("none", -1),
  );
  await restore(target);
  expect(target.times).toEqual(new Map([...expected, ["own", 5], ["far", 2 ** 47], ["none", -1]]));
});

test("expiries: a target that refuses large transactions gets smaller ones", async () => {
  const target = new Target(moved(), 3);
  await restore(target);
  expect(target.times).toEqual(expected);
  await expect(restore(new Target(moved(), 0))).rejects.toThrow("ERR too much");
});

test("expiries: a key that the application changes keeps the new expiry", async () => {
  const target = new Target(moved());
  let changes = 3;
  target.before = () => {
    if (changes-- <= 0) return true;
    target.times.set("key 7", 700);
    return false;
  };
  await restore(target);
  expect(target.times).toEqual(new Map(expected).set("key 7", 700));
});
