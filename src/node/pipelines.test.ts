// Goal: permissions, tracking, events and statistics apply to every command of a pipeline, and
// clients cannot tell whether a transaction was submitted as a whole.
// Method: two nodes get the same pipelines through sockets. One queues every transaction.
// @module-tag real-time
// @module-tag slow
import { once } from "node:events";
import { connect } from "node:net";
import { afterEach, describe, expect, test, vi } from "vitest";
import { systemClock } from "../platform/process/clock.ts";
import { MemoryDisk } from "../platform/testing/memory-disk.ts";
import { MemoryPageCache } from "../platform/testing/memory-page-cache.ts";
import { pause } from "../platform/testing/wait.ts";
import { CacheWarmup } from "../replica/cache-warmup.ts";
import { Proposer } from "../replica/propose/proposer.ts";
import { ReadClock } from "../replica/read/read-clock.ts";
import { encodeRequest } from "../resp/requests.ts";
import { serveRedis } from "../servers/net/listen.ts";
import { TransactionSubmitter } from "../servers/redis/connection/transaction-submitter.ts";
import { RedisServer } from "../servers/redis/server/server.ts";
import { commands } from "../state/commands/table.ts";
import type { NodeDeps } from "./open.ts";
import { openTestNode } from "./testing/harness.ts";

/** Sends commands as one pipeline. @returns everything received up to their last reply. */
type Send = (...lines: string[]) => Promise<string>;
type Scenario = (open: () => Promise<Send>, evictAll: () => Promise<unknown>) => Promise<string[]>;

const closers: (() => unknown)[] = [];
afterEach(async () => {
  for (const close of closers.splice(0).reverse()) await close();
});

async function openClient(port: number): Promise<Send> {
  const socket = connect(port, "127.0.0.1").setEncoding("latin1");
  closers.push(() => socket.destroy());
  let received = "";
  socket.on("data", (text) => {
    received += text;
  });
  await once(socket, "connect");
  return async (...lines) => {
    const all = [...lines, "PING done"];
    socket.write(Buffer.concat(all.map((line) => encodeRequest(...line.split(" ")))));
    while (!received.endsWith("done\r\n")) await once(socket, "data");
    const replies = received;
    received = "";
    return replies.replaceAll("\r\n", " ");
  };
}

function report(error: unknown): never {
  throw error;
}

async function play(scenario: Scenario, deps: NodeDeps, disk: MemoryDisk) {
  const { node } = await openTestNode(disk, { flushIntervalMs: 60_000, flushBytes: 1 << 20 }, deps);
  const listening = await serveRedis({ engine: node.engine, commands, report, port: 0 });
  closers.push(
    () => node.close(),
    () => listening.close(),
  );
  const evictAll = async (): Promise<void> => {
    await node.engine.evictAll();
    disk.pageCache = new MemoryPageCache();
  };
  return scenario(() => openClient(listening.port), evictAll);
}

const run = (scenario: Scenario) => play(scenario, {}, new MemoryDisk());

/** @param wholeCount - The transactions that must have been submitted as a whole. */
async function compare(wholeCount: number, scenario: Scenario, disk = new MemoryDisk()) {
  using whole = vi.spyOn(TransactionSubmitter.prototype, "submitWhole").mockReturnValue(false);
  const expected = await play(scenario, {}, disk.fork({ kind: "kept" }));
  whole.mockReset();
  const seen = await play(scenario, {}, disk);
  expect(seen).toEqual(expected);
  expect(whole.mock.results.filter(({ value }) => value)).toHaveLength(wholeCount);
  return seen;
}

const exec = (...lines: string[]) => ["MULTI", ...lines, "EXEC"];
const times = (count: number, line: string): string[] => Array.from({ length: count }, () => line);

describe("pipelines", () => {
  test("a user cannot pass a key pattern or a command rule inside a pipeline", async () => {
    const [, replies, log, secret] = await run(async (open) => {
      const admin = await open();
      const user = await open();
      const rules = "on >pw ~app:* %R~shared +@all -hdel -@dangerous";
      return [
        await admin(`ACL SETUSER app ${rules}`, "SET secret s", "SET shared 1", "SADD set m"),
        await user(
          "AUTH app pw",
          ...times(25, "INCR app:n"),
          "SET secret x",
          "GET secret",
          "GET shared",
          "INCR shared",
          "SADD set m",
          "HDEL app:h f",
          "GET app:n",
        ),
        (await admin("INFO stats")).match(/acl_access_denied_\w+:\d+/g)?.join(" ") ?? "",
        await admin("GET secret", "ACL SETUSER app resetkeys"),
        await user("GET app:n", "INCR app:n"),
      ];
    });
    expect(replies.match(/NOPERM/g)).toHaveLength(5);
    expect(log).toContain("acl_access_denied_key:4");
    expect(secret).toContain("$1 s ");
  });

  test("a key that may have expired during an outage is not served", async () => {
    const disk = new MemoryDisk();
    const first = await openTestNode(disk);
    await first.run("SET", "token", "1", "EX", "600");
    await first.node.close();
    const clock = { ...systemClock, nowMs: () => Date.now() + 365 * 86_400_000 };
    const scenario: Scenario = async (open) => {
      const send = await open();
      return [await send("GET token"), await send(...times(8, "GET token"))];
    };
    const seen = await play(scenario, { clock }, disk);
    expect(seen.join().match(/-TRYAGAIN \[EXPIRY_TIME_UNKNOWN\]/g)).toHaveLength(9);
  });

  test("a client that has not authenticated gets nothing", async () => {
    const [, replies] = await run(async (open) => {
      const set = await (await open())("SET k v", "CONFIG SET requirepass pw");
      return [set, await (await open())("GET k", "SET k w", "AUTH pw", "GET k")];
    });
    expect(replies).toMatch(/^-NOAUTH.*-NOAUTH.*\+OK \$1 v /);
  });

  test("reads follow the writes before them, in RESP3 and in the selected database", async () => {
    const seen = await compare(1, async (open) => {
      const send = await open();
      await send("HELLO 3", "SELECT 2");
      const reads = ["HGETALL h", "ZSCORE z m", "ZRANGE z 0 -1 WITHSCORES", "GET none", "RPOP l"];
      return [
        await send("HSET h f v", "ZADD z 1.5 m", "RPUSH l a b", ...reads, "INCR h", "SET k 1"),
        await send(...reads, ...reads, "SELECT 0", ...reads),
        await send("SELECT 2", ...reads),
        await send("MULTI", "INCR n", "GET n", "EXEC", "CLIENT REPLY SKIP", "INCR n", "GET n"),
      ];
    });
    expect(seen[0]).toMatch(/^:1 :1 :2 %1 \$1 f \$1 v ,1.5 .* _ \$1 b -WRONGTYPE/);
    expect(seen[3]).toBe("+OK +QUEUED +QUEUED *2 :1 $1 1 $1 2 $4 done ");
  });

  test("tracking, keyspace events and WATCH all see a change", async () => {
    const [, , invalidated, events, exec] = await run(async (open) => {
      const writer = await open();
      const cache = await open();
      const subscriber = await open();
      await writer("CONFIG SET notify-keyspace-events KEA", "SET k 1", "RPUSH l a");
      await cache("HELLO 3", "CLIENT TRACKING ON");
      await subscriber("PSUBSCRIBE __keyevent*");
      return [
        await cache("GET k", "EXISTS l", "WATCH k"),
        await writer("INCR k", "LPOP l", "SET other v EX 100", "DEL other"),
        await cache(),
        await subscriber(),
        await cache("MULTI", "GET k", "EXEC"),
      ];
    });
    expect(invalidated.match(/invalidate/g)).toHaveLength(2);
    expect(events.match(/__:\w+/g)?.join("")).toBe("__:incrby__:lpop__:del__:set__:expire__:del");
    expect(exec).toContain("+QUEUED _ ");
  });

  test("command statistics, hits and the slow log count every command", async () => {
    const [statistics, slow] = await run(async (open) => {
      const send = await open();
      await send(...times(200, "INCR n"), "LPUSH n x");
      await send(...times(150, "GET n"), "GET none");
      // This section reads the internal database, whose lookups must not count.
      await send("INFO memory");
      const info = await send("INFO commandstats errorstats stats");
      const counts = /cmdstat_\w+:calls=\d+|failed_calls=\d+|keyspace_\w+:\d+|errorstat\S+/g;
      await send("SLOWLOG RESET", "CONFIG SET slowlog-log-slower-than 0");
      await send(...times(5, "INCR n"));
      await send(...times(3, "GET n"));
      const log = await send("SLOWLOG GET 100");
      return [info.match(counts)?.join(" ") ?? "", log.match(/INCR|GET/gi)?.join(" ") ?? ""];
    });
    expect(statistics).toMatch(/keyspace_hits:150 keyspace_misses:1 .*cmdstat_incr:calls=200/);
    expect(slow.toUpperCase()).toBe("GET GET GET INCR INCR INCR INCR INCR");
  });

  test("writes are refused above maxmemory, even those that would change nothing", async () => {
    const [replies] = await run(async (open) => {
      const send = await open();
      await send("SADD s m", "CONFIG SET maxmemory 1");
      return [await send("SADD s m", "SET k v", "SISMEMBER s m", "SREM s m")];
    });
    expect(replies).toMatch(/^-OOM.*-OOM.* :1 :1 /);
  });

  test("polling a lock that is taken writes no log entry, and counts no hit", async () => {
    const polls = ["SET lock b NX PX 9000", "SET lock b NX", "SET lock b NX GET", "SETNX lock b"];
    polls.push("MSETNX lock b other b", "HSETNX owners lock b", "SET owners b NX");
    const [replies, before, after, hits] = await run(async (open) => {
      const send = await open();
      const field = async (name: string) => new RegExp(`${name}:\\d+`).exec(await send("INFO"))![0];
      await send("SET lock a NX", "HSETNX owners lock a");
      const before = await field("applied_index");
      await send(...times(100, polls[0]));
      const replies = await send(...polls);
      return [replies, before, await field("applied_index"), await field("keyspace_hits")];
    });
    expect(replies).toMatch(/^\$-1 \$-1 \$1 a :0 :0 :0 \$-1 \$4 done/);
    expect([after, hits]).toEqual([before, "keyspace_hits:1"]);
  });

  test("a poll follows the writes of its connection, and takes a lock that is free", async () => {
    const [ordered, expired] = await run(async (open) => {
      const send = await open();
      await send("SET lock a", "HSET owners lock a");
      const polls = (owner: string) => [`SET lock ${owner} NX`, `HSETNX owners lock ${owner}`];
      const release = ["DEL lock", "HDEL owners lock"];
      const ordered = await send(...polls("b"), ...release, ...polls("c"), ...polls("d"));
      await send("PEXPIRE lock 1", "HPEXPIRE owners 1 FIELDS 1 lock");
      await pause(20);
      const taken = [await send(polls("e")[1]), await send(polls("e")[0])];
      return [ordered, taken.join("") + (await send("GET lock", "HGET owners lock"))];
    });
    expect(ordered).toMatch(/^\$-1 :0 :1 :1 \+OK :1 \$-1 :0 /);
    expect(expired).toMatch(/^:1 .*\+OK .*\$1 e \$1 e /);
  });

  test("a poll takes an expired lock while a pending write holds reads back", async () => {
    const { at } = ReadClock.prototype;
    const polls = ["SET a new NX", "SETNX a new", "HSETNX h f new"];
    const replies = await run(async (open) => {
      const send = await open();
      const seen: string[] = [];
      for (const poll of polls) {
        await send("SET taken 1", "SET a old", "HSET h f old");
        using pending = vi.spyOn(ReadClock.prototype, "at");
        pending.mockImplementation(function (this: ReadClock) {
          return at.call(this, 0);
        });
        // Otherwise the deletion of expired keys would advance the time of reads.
        using _expiry = vi.spyOn(Proposer.prototype, "expire").mockReturnValue();
        await send(poll === polls[2] ? "HPEXPIRE h 5 FIELDS 1 f" : "PEXPIRE a 5");
        await pause(20);
        seen.push(await send("GET taken", "SET taken 2 NX", "GET taken", poll));
      }
      return seen;
    });
    expect(replies).toEqual(["+OK", ":1", ":1"].map((last) => `$1 1 $-1 $1 1 ${last} $4 done `));
  });

  test("a poll is refused above maxmemory, as in Redis", async () => {
    const [replies] = await run(async (open) => {
      const send = await open();
      await send("SET lock a", "CONFIG SET maxmemory 1");
      return [await send("SET lock b NX", "SETNX lock b")];
    });
    expect(replies).toMatch(/^-OOM.*-OOM/);
  });

  test("pipelined transactions have the same replies, statistics and slow log", async () => {
    const [replies, denied] = await compare(4, async (open) => {
      const send = await open();
      await send("ACL SETUSER app on nopass ~a* +@all", "CONFIG SET slowlog-log-slower-than 0");
      const all = [
        ...exec("INCR a", "EXPIRE a 60"),
        ...exec("GET a", "LPUSH a x", "INCRBY a x", "INCR a", "GET a"),
        ...exec("INCR a", "NONE"),
        ...exec("INCR a", "INCR"),
        ...exec("GET a"),
        ...exec(),
        ...exec("SELECT 1", "INCR a", "SELECT 0"),
        ...exec(...times(130, "INCR a")),
        ...["WATCH a", "INCR a", ...exec("INCR a"), "MULTI", "INCR a", "DISCARD", "EXEC"],
      ];
      const replies = await send(...all);
      await send("SLOWLOG RESET", ...exec("ZADD az 1 one", "ZCARD az", "ZREMRANGEBYSCORE az 0 7"));
      const slow = (await send("SLOWLOG GET 100")).match(/Z\w+ \$2 az( \$\d \w+)*/gi)?.join();
      const denied = await send("AUTH app x", ...exec("INCR a", "INCR b"), ...exec("INCR a"));
      const counts = (await send("INFO commandstats")).match(
        /cmdstat_\w+:calls=\d+|\w+_calls=\d+/g,
      );
      return [replies, denied, slow?.toUpperCase() ?? "", counts?.join() ?? ""];
    });
    expect(replies).toMatch(/^\+OK \+QUEUED \+QUEUED \*2 :1 :1 \+OK/);
    expect(denied).toMatch(/NOPERM.*EXECABORT.*\*1 :134/);
  });

  test("transactions that only read see the writes before them, also on cold keys", async () => {
    const reads = exec("GET a", "LLEN a", "HGETALL h");
    const [idle, behind, cold] = await compare(4, async (open, evictAll) => {
      const send = await open();
      await send("SET a 1", "HSET h f v");
      const idle = await send(...reads, ...reads);
      const behind = await send("INCR a", ...reads);
      await evictAll();
      return [idle, behind, await send(...reads, ...exec())];
    });
    expect(idle).toMatch(/(\*3 \$1 1 -WRONGTYPE.* \*2 \$1 f \$1 v .*){2}/);
    expect(behind).toMatch(/\*3 \$1 2 -WRONGTYPE/);
    expect(cold).toMatch(/\*3 \$1 2 -WRONGTYPE.* \*2 \$1 f \$1 v \+OK \*0/);
  });

  test.each([250, 300, 5000])(
    "the commands after one with %i values are the right ones",
    async (count) => {
      const [replies] = await compare(count < 256 ? 3 : 1, async (open) => {
        const send = await open();
        const long = `RPUSH l${" x".repeat(count)}`;
        const first = exec("SET a 1", "INCR n");
        return [await send(...first, ...exec(long, "DEL a"), ...exec(long, "LLEN l", "INCR n"))];
      });
      const lengths = `:${2 * count} :${2 * count}`;
      expect(replies.replace(/\+\w+ /g, "")).toBe(
        `*2 :1 *2 :${count} :1 *3 ${lengths} :2 $4 done `,
      );
    },
  );

  test("a transaction is refused above maxmemory as its commands are queued", async () => {
    const [refused, freed] = await compare(1, async (open) => {
      const send = await open();
      await send(...exec("SET a 1", "SET b 2"), "CONFIG SET maxmemory 1");
      return [await send(...exec("DEL a", "INCR b")), await send(...exec("DEL a"))];
    });
    expect(refused).toMatch(/^\+OK \+QUEUED -OOM.*-EXECABORT/);
    expect(freed).toMatch(/^\+OK \+QUEUED \*1 :1 /);
  });

  test("a transaction that the engine refuses is answered in order", async () => {
    const [replies] = await compare(3, async (open) => {
      const send = await open();
      const refused = exec("INCR n", "FT.DROPINDEX index DD");
      return [await send(...refused, "INCR n", ...refused, ...exec("INCR n"))];
    });
    const error = "\\+OK \\+QUEUED \\+QUEUED -EXECABORT[^+:]*:[^+:]*";
    expect(replies).toMatch(new RegExp(`^${error}:1 ${error}\\+OK \\+QUEUED \\*1 :2 `));
  });

  test("the reads and scripts of a transaction are tracked and checked", async () => {
    const script = (key: string) => `EVAL return(redis.call('incr','${key}')) 0`;
    const [replies, invalidated] = await compare(2, async (open) => {
      const send = await open();
      const other = await open();
      await other("ACL SETUSER app on nopass ~a* +@all", "SET a1 one");
      await send("HELLO 3 AUTH app x", "CLIENT TRACKING ON");
      const replies = await send(...exec("INCR a2", "GET a1"), ...exec(script("a3"), script("b")));
      await other("SET a1 two", "SET a2 two");
      return [replies, await send()];
    });
    expect(replies).toMatch(/\*2 :1 \$3 one .*\*2 :1 -.*permission/i);
    expect(invalidated).toMatch(/^>2 \$10 invalidate \*1 \$2 a1 \$4 done/);
  });

  test("a transaction waits for a key on disk, and later commands follow it", async () => {
    using _warmUp = vi.spyOn(CacheWarmup.prototype, "start").mockReturnValue();
    using queued = vi.spyOn(RedisServer.prototype, "queue");
    const scenario: Scenario = async (open, evictAll) => {
      const send = await open();
      await send("MSET hot 10 cold 20 colder 30");
      await evictAll();
      await send("INCR hot");
      queued.mockClear();
      const cold = exec("INCR hot", "INCR cold", "GET colder");
      return [await send(...exec("INCR hot"), ...cold, "INCR hot", ...exec("INCR cold"))];
    };
    const [replies] = await compare(3, scenario);
    expect(replies.replace(/\+\w+ /g, "")).toBe("*1 :12 *3 :13 :21 $2 30 :14 *1 :22 $4 done ");
    expect(queued).toHaveBeenCalledTimes(3);
  });

  test("pops of an empty list and additions of existing members write no log entry", async () => {
    const [replies, before, after, changed] = await run(async (open) => {
      const send = await open();
      const index = async () => /applied_index:\d+/.exec(await send("INFO persistence"))![0];
      await send("SADD s a b", "SADD numbers 1 2");
      const before = await index();
      const replies = await send("LPOP l", "RPOP l 2", "SADD s b a", "SADD numbers 2");
      return [replies, before, await index(), await send("SADD s a c")];
    });
    expect([replies, after]).toEqual(["$-1 *-1 :0 :0 $4 done ", before]);
    expect(changed).toMatch(/^:1 /);
  });

  test("a pop is logged if its list expires while a pending write holds reads back", async () => {
    const { at } = ReadClock.prototype;
    const [replies] = await run(async (open) => {
      const send = await open();
      await send("RPUSH l a");
      using pending = vi.spyOn(ReadClock.prototype, "at");
      pending.mockImplementation(function (this: ReadClock) {
        return at.call(this, 0);
      });
      using _expiry = vi.spyOn(Proposer.prototype, "expire").mockReturnValue();
      await send("PEXPIRE l 5");
      await pause(20);
      return [await send("LLEN l", "LPOP l")];
    });
    expect(replies).toBe(":1 $-1 $4 done ");
  });
});
