// Goal: blocked clients are served as in Redis: by the same commands, in the same order, with the
// same replies.
// Method: run scripts of steps on named connections against both servers. After each step, wait
// until every command has its reply or is blocked, and compare the replies that arrived.
// @module-tag redis8

import { setImmediate } from "node:timers/promises";
import { afterAll, beforeAll, expect, test } from "vitest";
import { pause } from "../../src/platform/testing/wait.ts";
import type { Running } from "../support/peers.ts";
import { Server } from "../support/server.ts";
import { RawClient } from "./client.ts";
import { startRedis } from "./redis.ts";
import { withoutModules } from "./wire.ts";

let server: Running;
let node: Server;

beforeAll(async () => {
  server = await startRedis();
  node = await new Server().start();
});

afterAll(async () => {
  await server?.stop();
  await node?.kill();
});

const settleMsMax = 5000;

/** Runs a script of lines `connection: command`. Returns each line with the replies it caused. */
async function play(port: number, script: readonly string[]): Promise<string[]> {
  const control = await RawClient.open(port);
  const clients = new Map<string, RawClient>();
  const ids = new Map<string, string>();
  const seen: string[] = [];
  /** Number of missing replies of each connection. */
  const missing = new Map<string, number>();
  let arrived: string[] = [];

  /**
   * Waits until each connection has all replies that precede a waiting command. The server may
   * count a client as blocked before it sends these replies. It sends them at the latest with the
   * reply to a later write of another client, which `control` sends to an unused database.
   */
  const settled = async (): Promise<void> => {
    for (const deadline = performance.now() + settleMsMax; ;) {
      const info = (await control.call("INFO", "clients")).toString();
      const blocked = Number(/blocked_clients:(\d+)/.exec(info)?.[1]);
      if (blocked === [...missing.values()].filter((count) => count > 0).length) {
        for (let round = 0; round < 2; round++) await control.call("SET", "settled", `${round}`);
        // The sockets that became readable together are read before setImmediate continues.
        await setImmediate();
        return;
      }
      if (performance.now() > deadline) throw new Error(`${blocked} blocked: ${seen.join("\n")}`);
      await pause(2);
    }
  };
  await control.call("FLUSHALL");
  await control.call("SELECT", "9");
  for (const line of script) {
    const [name = "", text = ""] = line.split(": ");
    let client = clients.get(name);
    if (client === undefined) {
      client = await RawClient.open(port);
      clients.set(name, client);
      ids.set(name, (await client.call("CLIENT", "ID")).toString().slice(1).trim());
    }
    if (text === "close") {
      client.close();
      clients.delete(name);
    }
    // Several commands in one line are sent together.
    else
      for (const command of text.replace(/; wait$/, "").split("; ")) {
        const words = command.split(" ").map((word) => ids.get(word.slice(1)) ?? word);
        missing.set(name, (missing.get(name) ?? 0) + 1);
        void client.send(words.map((word) => Buffer.from(word))).then(
          (reply) => {
            // HELLO replies with the number of the client, and CLAIM with an idle time.
            const text = withoutModules(reply.toString("latin1")).replace(
              /(id\r\n:|claimed\r\n:)\d+/g,
              "$1",
            );
            missing.set(name, (missing.get(name) as number) - 1);
            arrived.push(`${name} ${JSON.stringify(text)}`);
          },
          () => missing.delete(name),
        );
      }
    // "wait" at the end of a line waits for its replies, which come after a timeout.
    while (text.endsWith("; wait") && (missing.get(name) ?? 0) > 0) await pause(2);
    await settled();
    seen.push(`${line} -> ${arrived.sort().join(", ")}`);
    arrived = [];
  }
  for (const client of [control, ...clients.values()]) client.close();
  return seen;
}

const scripts: Record<string, readonly string[]> = {
  "a push serves before the next command": ["a: BLPOP q 0", "b: LPUSH q x; LPOP q; EXISTS q"],
  "clients are served in order of arrival": [
    "a: BLPOP q 0",
    "b: BRPOP q 0",
    "c: BLPOP q 0",
    "d: RPUSH q 1 2",
    "d: RPUSH q 3 4 5",
    "d: LRANGE q 0 -1",
  ],
  "a client waits for several keys": [
    "a: BLPOP x y z 0",
    "b: BLPOP z y 0",
    "c: MULTI; RPUSH z 1; RPUSH y 2; RPUSH x 3; EXEC",
    "c: LLEN x; LLEN y; LLEN z",
  ],
  "keys of other types leave clients blocked": [
    "a: BLPOP q 0",
    "b: BZPOPMIN q 0",
    "c: SET q v",
    "c: DEL q; HSET q f v",
    "c: DEL q; SADD q m",
    "c: DEL q; ZADD q 1 m 2 n",
    "c: DEL q; RPUSH q e; TYPE q",
  ],
  "moves are chained": [
    "a: BLMOVE one two LEFT RIGHT 0",
    "b: BRPOPLPUSH two three 0",
    "c: BLMPOP 0 2 none three RIGHT COUNT 5",
    "d: RPUSH one e; EXISTS one two three",
  ],
  "a destination of another type is an error for the waiting client": [
    "a: BLMOVE one two LEFT RIGHT 0",
    "b: BLPOP one 0",
    "c: SET two v",
    "c: RPUSH one e; LLEN one",
  ],
  "a list moves to itself": ["a: BLMOVE q q LEFT RIGHT 0", "b: RPUSH q 1 2 3; LRANGE q 0 -1"],
  "a transaction serves at its end": [
    "a: BLPOP q 0",
    "b: MULTI; RPUSH q 1; LPOP q; RPUSH q 2; LLEN q; EXEC; LLEN q",
  ],
  "a transaction that leaves nothing serves nobody": [
    "a: BLPOP q 0",
    "b: MULTI; RPUSH q 1; DEL q; EXEC",
    "b: RPUSH q 2",
  ],
  "blocking commands do not wait in a transaction": [
    "a: MULTI; BLPOP q 0; BLMOVE q r LEFT LEFT 0; BRPOPLPUSH q r 0; BLMPOP 0 1 q LEFT; EXEC",
    "a: MULTI; BZPOPMIN q 0; BZPOPMAX q 0; BZMPOP 0 1 q MIN; EXEC",
    "a: RPUSH q 1 2; MULTI; BLPOP q 0; BLMOVE q r LEFT LEFT 0; EXEC",
  ],
  "other commands create lists": [
    "a: BLPOP q 0",
    "b: RPUSH x 1; RENAME x q",
    "a: BLPOP q 0",
    "b: RPUSH x 1; COPY x q",
    "a: BLPOP q 0",
    "b: SORT x STORE q",
    "a: BLPOP q 0",
    "b: LMOVE x q LEFT LEFT",
    "a: BLPOP q 0",
    "b: SELECT 1; RPUSH q 1; MOVE q 0; SELECT 0",
    "a: BLPOP q 0",
    "b: SELECT 1; RPUSH q 1; SWAPDB 0 1; EXISTS q; SELECT 0",
    "a: BLPOP q 0",
    // Without ASYNC, Redis counts the client as blocked until another thread has freed the keys.
    "b: FLUSHALL ASYNC",
    "b: RPUSH q 9",
  ],
  "sorted sets serve clients": [
    "a: BZPOPMIN z 0",
    "b: BZPOPMAX y z 0",
    "c: BZMPOP 0 1 z MAX COUNT 2",
    "d: ZADD z 1 a 2 b 3 c 4 d; ZRANGE z 0 -1",
    "a: BZPOPMIN z 0",
    "b: BZPOPMIN u 0",
    "d: ZADD x 5 e 6 f; ZUNIONSTORE z 1 x; ZRANGESTORE u x 0 -1; ZCARD z; ZCARD u",
    "a: BZPOPMIN g 0",
    "d: GEOADD g 13 38 p",
    "a: BZPOPMAX z 0",
    "d: DEL z; ZINCRBY z 2 m",
  ],
  "entries serve readers of streams": [
    "a: XREAD BLOCK 0 STREAMS s $",
    "b: XREAD COUNT 1 BLOCK 0 STREAMS r s 0 5",
    "c: XADD s 1-1 f a; XADD s 5-1 f a; XADD s 6-1 f b",
    "a: HELLO 3; XREAD BLOCK 0 STREAMS s $",
    "c: MULTI; XADD s 7-1 f a; XADD s 7-2 f b; EXEC",
    "a: XREAD BLOCK 0 STREAMS s $",
    "c: DEL s; XADD s 1-1 f a; XADD s MAXLEN 0 8-1 f a",
    "a: XREAD BLOCK 0 STREAMS s 8-1",
    "c: XADD x 9-1 f a; RENAME x s",
    "a: MULTI; XREAD BLOCK 0 STREAMS s $; XREADGROUP GROUP g c BLOCK 0 STREAMS s >; EXEC",
    "a: XREAD BLOCK 0 STREAMS s 1; XREAD BLOCK x STREAMS s 1; XREAD BLOCK -1 STREAMS s 1",
  ],
  "a consumer with CLAIM waits until an entry is idle": [
    "a: XGROUP CREATE s g 0 MKSTREAM; XADD s 1-1 f claimed; XREADGROUP GROUP g a STREAMS s >",
    "b: XREADGROUP GROUP g b BLOCK 0 CLAIM 100 STREAMS s >; wait",
    "c: XREADGROUP GROUP g c BLOCK 0 CLAIM 100000000 STREAMS s >",
    "a: XADD s 2-1 f claimed",
    "a: XPENDING s g",
  ],
  "consumers of a group wait for entries": [
    "a: XGROUP CREATE s g 0 MKSTREAM; XREADGROUP GROUP g a BLOCK 0 STREAMS s >",
    "b: XREADGROUP GROUP g b BLOCK 0 NOACK STREAMS s >",
    "c: XREADGROUP GROUP g c BLOCK 0 STREAMS s 0",
    "c: XADD s 1-1 f a; XADD s 2-1 f a; XADD s 3-1 f a; XPENDING s g; XINFO GROUPS s",
    "a: XREADGROUP GROUP g a BLOCK 0 STREAMS s >",
    "a: XREADGROUP GROUP g a BLOCK 0 STREAMS s >",
    "c: XGROUP DESTROY s g",
    "a: XREADGROUP GROUP g a BLOCK 0 STREAMS s >",
    "a: XGROUP CREATE s g $; XREADGROUP GROUP g a BLOCK 0 STREAMS s >",
    "c: SET s v; DEL s",
    "a: XGROUP CREATE s g $ MKSTREAM; XREADGROUP GROUP g a BLOCK 0 STREAMS s >",
    "c: FLUSHALL ASYNC",
  ],
  timeouts: [
    "a: BLPOP q 0.01; wait",
    "a: BLMOVE q r LEFT LEFT 0.01; wait",
    "a: BRPOPLPUSH q r 0.01; wait",
    "a: BLMPOP 0.01 1 q LEFT; wait",
    "a: BZPOPMIN q 0.01; wait",
    "a: BZMPOP 0.01 1 q MIN; wait",
    "a: XREAD BLOCK 10 STREAMS q $; wait",
    "b: RPUSH q 1; LLEN q",
  ],
  "wrong timeouts and arguments": [
    "a: BLPOP q inf; BLPOP q -inf; BLPOP q nan; BLPOP q -1; BLPOP q 1e16; BLPOP q 9.3e15",
    "a: BLPOP q x; BLPOP q; BLMOVE q r x LEFT y; BLMOVE q r LEFT LEFT y; BLMOVE q r LEFT LEFT",
    "a: BLMPOP x y q LEFT; BLMPOP 0 0 q LEFT; BLMPOP x 1 q LEFT; BLMPOP x 1 q MIN",
    "a: BZMPOP x y q MIN; BZMPOP x 1 q MIN; BZMPOP x 1 q LEFT; BZMPOP 0 1 q MIN COUNT 0",
    "a: SET s v; BLPOP s 0; BLPOP q s 0; BLPOP s x; BZPOPMIN s 0; BLMOVE s q LEFT LEFT 0",
    "a: RPUSH l 1; BLMOVE l s LEFT LEFT 0; BLPOP l s 0; BZMPOP 0 2 q s MAX",
  ],
  "CLIENT UNBLOCK": [
    "a: BLPOP q 0",
    "b: CLIENT UNBLOCK $a",
    "a: BLPOP q 0",
    "b: CLIENT UNBLOCK $a TIMEOUT",
    "a: BLMOVE q r LEFT LEFT 0",
    "b: CLIENT UNBLOCK $a ERROR",
    "b: CLIENT UNBLOCK $a ERROR; CLIENT UNBLOCK 999999; CLIENT UNBLOCK $b",
    "b: CLIENT UNBLOCK x; CLIENT UNBLOCK $a x; CLIENT unblock $a ERROR x",
    "b: RPUSH q 1; LLEN q; DEL q",
  ],
  "a closed client gets nothing": [
    "a: BLPOP q 0",
    "b: BLPOP q 0",
    "c: BLPOP q 0",
    "a: close",
    "d: RPUSH q 1",
    "d: CLIENT KILL ID $c SKIPME no",
  ],
  "the commands behind a blocking one wait": [
    "a: BLPOP q 0; SET k v; GET k; BLPOP q 0; ECHO end",
    "b: EXISTS k; RPUSH q 1",
    "b: EXISTS k; RPUSH q 2 3; LLEN q",
  ],
  "clients with RESP3": [
    "a: HELLO 3",
    "a: BZPOPMIN z 0",
    "b: ZADD z 1.5 m",
    "a: BZMPOP 0 1 z MIN",
    "b: ZADD z 1.5 m",
    "a: BLPOP q 0.01; wait",
    "a: BLMOVE q r LEFT LEFT 0.01; wait",
  ],
};

for (const [name, script] of Object.entries(scripts))
  test(`blocking: ${name}`, async () => {
    const expected = await play(server.port, script);
    expect(await play(node.port, script)).toEqual(expected);
  });

test("blocking: CLAIM gets entries that a rival takes or releases meanwhile", async () => {
  const [rival, claimer, other] = await Promise.all([0, 1, 2].map(() => RawClient.open(node.port)));
  const say = async (client: RawClient, line: string): Promise<string> =>
    String(await client.call(...line.split(" ")));
  const blocked = (count: number) =>
    expect.poll(() => say(other, "INFO clients")).toContain(`blocked_clients:${count}`);
  await say(other, "XGROUP CREATE rivals g 0 MKSTREAM");
  const taken = say(rival, "XREADGROUP GROUP g rival BLOCK 0 STREAMS rivals >");
  await blocked(1);
  const idle = say(claimer, "XREADGROUP GROUP g me BLOCK 0 CLAIM 50 STREAMS rivals >");
  await blocked(2);
  await say(other, "XADD rivals 7-7 f v");
  for (const reply of [taken, idle]) expect(await reply).toContain("7-7");
  const released = say(rival, "XREADGROUP GROUP g rival BLOCK 0 CLAIM 100000000 STREAMS rivals >");
  await blocked(1);
  await say(other, "XNACK rivals g FAIL IDS 1 7-7");
  expect(await released).toMatch(/7-7.*:2\r\n$/s);
  for (const client of [rival, claimer, other]) client.close();
});
