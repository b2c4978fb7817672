// Goal: clients cannot tell whether the addon ran their commands. Permissions, tracking, events and
// statistics are the same, and none of these features turns the fast path off.
// Method: two nodes, one with the addon and one without, get the same pipelines through sockets.
// @module-tag real-time
// @module-tag slow
import { once } from "node:events";
import { connect } from "node:net";
import { afterEach, describe, expect, test, vi } from "vitest";
import { systemClock } from "../platform/process/clock.ts";
import { MemoryDisk } from "../platform/testing/memory-disk.ts";
import { pause } from "../platform/testing/wait.ts";
import { Proposer } from "../replica/propose/proposer.ts";
import { ReadClock } from "../replica/read/read-clock.ts";
import { encodeRequest } from "../resp/requests.ts";
import { serveRedis } from "../servers/net/listen.ts";
import { commands } from "../state/commands/table.ts";
import type { NodeDeps } from "./open.ts";
import { openTestNode } from "./testing/harness.ts";

/** Sends commands as one pipeline. @returns everything received up to their last reply. */
type Send = (...lines: string[]) => Promise<string>;
type Scenario = (open: () => Promise<Send>) => Promise<string[]>;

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
  const seen = await scenario(() => openClient(listening.port));
  return { seen, completed: node.engine.statistics.counters().fastPathCommands };
}

/** @param completedMin - Commands that the addon must have run. @returns what the clients saw. */
async function compare(completedMin: number, scenario: Scenario, disk = new MemoryDisk()) {
  const plain = await play(scenario, { nativeEntries: null }, disk.fork({ kind: "kept" }));
  const fast = await play(scenario, {}, disk);
  expect(fast.seen).toEqual(plain.seen);
  expect(plain.completed).toBe(0);
  expect(fast.completed).toBeGreaterThanOrEqual(completedMin);
  return fast.seen;
}

const times = (count: number, line: string): string[] => Array.from({ length: count }, () => line);

describe("fast path", { tags: "addon" }, () => {
  test("a user cannot pass a key pattern or a command rule inside a pipeline", async () => {
    const [, replies, log, secret] = await compare(20, async (open) => {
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
    const { seen } = await play(scenario, { clock }, disk);
    expect(seen.join().match(/-TRYAGAIN \[EXPIRY_TIME_UNKNOWN\]/g)).toHaveLength(9);
  });

  test("a client that has not authenticated gets nothing", async () => {
    const [, replies] = await compare(0, async (open) => {
      const set = await (await open())("SET k v", "CONFIG SET requirepass pw");
      return [set, await (await open())("GET k", "SET k w", "AUTH pw", "GET k")];
    });
    expect(replies).toMatch(/^-NOAUTH.*-NOAUTH.*\+OK \$1 v /);
  });

  test("reads follow the writes before them, in RESP3 and in the selected database", async () => {
    await compare(5, async (open) => {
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
  });

  test("tracking, keyspace events and WATCH all see a change", async () => {
    const [, , invalidated, events, exec] = await compare(5, async (open) => {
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
    const [statistics, slow] = await compare(300, async (open) => {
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
    const [replies] = await compare(0, async (open) => {
      const send = await open();
      await send("SADD s m", "CONFIG SET maxmemory 1");
      return [await send("SADD s m", "SET k v", "SISMEMBER s m", "SREM s m")];
    });
    expect(replies).toMatch(/^-OOM.*-OOM.* :1 :1 /);
  });

  test("polling a lock that is taken writes no log entry, and counts no hit", async () => {
    const polls = ["SET lock b NX PX 9000", "SET lock b NX", "SET lock b NX GET", "SETNX lock b"];
    polls.push("MSETNX lock b other b", "HSETNX owners lock b", "SET owners b NX");
    const [replies, before, after, hits] = await compare(20, async (open) => {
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
    const [ordered, expired] = await compare(3, async (open) => {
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
    const replies = await compare(3, async (open) => {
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
    const [replies] = await compare(0, async (open) => {
      const send = await open();
      await send("SET lock a", "CONFIG SET maxmemory 1");
      return [await send("SET lock b NX", "SETNX lock b")];
    });
    expect(replies).toMatch(/^-OOM.*-OOM/);
  });

  test("a key on disk does not slow down the keys in memory", async () => {
    const disk = new MemoryDisk();
    const first = await openTestNode(disk);
    await first.run("mset", "hot", "10", "cold", "20");
    await first.node.close();
    const scenario: Scenario = async (open) => {
      const send = await open();
      await send("INCR hot");
      return [await send(...times(20, "INCR hot"), "INCR cold", ...times(20, "INCR hot"))];
    };
    expect((await compare(40, scenario, disk))[0]).toContain(":31 :21 :32 ");
  });
});
