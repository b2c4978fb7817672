// Goal: whichever node leads, EXEC runs exactly if no watched key has changed. It fails with an
// error only if no node can know.
// Method: three whole nodes with a Redis server each, but without sockets. Log entries and relayed
// messages arrive with delays, so that either end of a relay can be ahead of the other.
// @module-tag virtual-time
// @module-tag slow
import { expect, onTestFinished, test, vi } from "vitest";
import { inStep, leaderOf } from "../../cluster/testing/nodes.ts";
import { chooser } from "../../platform/testing/chooser.ts";
import { sized } from "../../platform/testing/sized.ts";
import { pause } from "../../platform/testing/wait.ts";
import type { Connection } from "../redis/connection/connection.ts";
import { catchUpMsMax } from "../redis/connection/shared-watches.ts";
import { FakeTransport } from "../redis/testing/fake.ts";
import { ServerGroup } from "./testing/server-group.ts";

const exec = "multi; set result 1; exec";
const ran = "+OK +QUEUED *1 +OK";
const aborted = "+OK +QUEUED *-1";
/** Fails the logged conditions of every transaction that watches a missing key. */
const noise = "select 15; set other 1; flushdb";

class Group extends ServerGroup {
  /** @returns a function that sends commands separated by semicolons, and returns the replies. */
  session(node: number): (text: string) => Promise<string> {
    const transport = Object.assign(new FakeTransport(), { followsNoRedirection: true } as const);
    const connection = this.servers[node].connect(transport) as Connection;
    transport.connection = connection;
    return async (text) => {
      const bytes = Buffer.from(`${text.replaceAll("; ", "\r\n")}\r\n`);
      connection.receive(bytes, 0, bytes.length);
      for (let waitedMs = 0; !connection.quiet; waitedMs++) {
        if (connection.closed) throw new Error(`closed during ${text}`);
        if (waitedMs > 4 * catchUpMsMax) throw new Error(`no reply to ${text}`);
        await pause(1);
      }
      return transport.sent().trim().replaceAll("\r\n", " ");
    };
  }

  /** Stops a follower from applying entries. @returns a function that lets it continue. */
  stall(node: number): () => void {
    const { promise, resolve } = Promise.withResolvers<void>();
    this.entryDelays[node] = () => promise;
    onTestFinished(() => resolve());
    return resolve;
  }
}

/** The key `k` in two databases, as one Redis would have it. A client watches it in the first. */
class Model {
  exists = [false, false];
  hasChanged = false;

  /** @returns commands for a client that has selected the first database. */
  step(choice: number, db: number): string {
    const [here, there] = this.exists;
    const steps: [string, boolean, boolean, boolean][] = [
      ["set k 1", true, true, there],
      ["del k", here, false, there],
      ["set k 1; del k", true, false, there],
      ["set k 1 px 1", true, false, there],
      ["pexpire k 1", here, false, there],
      ["persist k; set other 1 ex 600", false, here, there],
      ["set other 1; del other", false, here, there],
      ["flushdb", here, false, there],
      [`swapdb ${db} ${db + 1}`, here || there, there, here],
      [`swapdb ${db} ${db + 1}; swapdb ${db} ${db + 1}`, here || there, here, there],
      [`select ${db + 1}; set k 2; select ${db}`, false, here, true],
      [`select ${db + 1}; flushdb; select ${db}`, false, here, false],
    ];
    const [text, changes, ...exists] = steps[choice % steps.length];
    this.hasChanged ||= changes;
    this.exists = exists;
    return text;
  }
}

test.each(Array.from({ length: sized(1, 20) }, (_, n) => n + 1))(
  "moving watches: every transaction gets the reply of one Redis over many handovers, seed %i",
  async (seed) => {
    const random = chooser(seed);
    const below = (limit: number): number => Math.floor(random() * limit);
    const group = await Group.open();
    group.links.delayMs = () => below(4);
    group.entryDelays.fill(async () => below(8) === 0 && pause(below(20)));
    group.commitDelay = async () => below(4) === 0 && pause(below(20));
    let isRunning = true;
    const repeat = async (step: () => Promise<unknown>): Promise<void> => {
      while (isRunning) await step().then(() => pause(below(20)));
    };
    const outcomes = new Set<string>();
    const judging = [2, 4, 6, 8, 10, 12].map(async (db, n) => {
      const client = group.session(n % 3);
      const writer = group.session(below(3));
      await Promise.all([client(`select ${db}`), writer(`select ${db}`)]);
      const model = new Model();
      await repeat(async () => {
        const history: string[] = [];
        const write = async (): Promise<void> => {
          history.push(model.step(below(1000), db));
          expect(await writer(history.at(-1)!)).not.toContain("-");
          // A key expires only once the writes from before its deadline have been applied.
          if (/px|pexpire/.test(history.at(-1)!)) await pause(5).then(() => writer("set other 1"));
        };
        await write();
        model.hasChanged = false;
        await client(below(2) === 0 ? "watch k" : "watch k; get k; watch missing");
        for (let left = below(3); left > 0; left--) await pause(below(60)).then(write);
        if (below(4) === 0) await client("watch later");
        const reply = await client(exec);
        expect(reply, history.join(" | ")).toBe(model.hasChanged ? aborted : ran);
        outcomes.add(reply);
      });
    });
    let increments = 0;
    const counting = [0, 1, 2].map((node) => {
      const client = group.session(node);
      return repeat(async () => {
        const value = Number((await client("watch n; get n")).split(" ")[2] ?? 0);
        const reply = await client(`multi; set n ${value + 1}; exec`);
        expect([ran, aborted]).toContain(reply);
        if (reply === ran) increments++;
      });
    });
    const noisy = group.session(1);
    const handOvers = async (): Promise<void> => {
      for (let turn = 1; turn <= 30 && isRunning; turn++)
        await pause(below(150)).then(() => group.handOver((turn + below(2)) % 3));
      isRunning = false;
    };
    const all = [...judging, ...counting, repeat(() => noisy(noise)), handOvers()];
    await Promise.all(all).finally(() => {
      isRunning = false;
    });
    expect(outcomes.size).toBe(2);
    expect(increments).toBeGreaterThan(20);
    expect((await group.session(0)("get n")).split(" ")[1]).toBe(String(increments));
  },
);

const changes = [
  ["ping", noise, ran],
  ["ping", "set k 1; del k", aborted],
  ["set k 1", noise, ran],
  ["set k 1", "swapdb 0 1; swapdb 0 1", aborted],
  ["xadd k 1 f v", "xgroup create k g 0", ran],
];

test.each(changes)("moving watches: a failover after %s and %s", async (before, change, reply) => {
  const group = await Group.open();
  const clients = [group.session(1), group.session(2)];
  await group.session(0)(before);
  for (const client of clients) await client("watch k");
  await group.session(0)(change);
  await group.cluster.kill(group.nodes[0]);
  await leaderOf(group.nodes.slice(1));
  for (const client of clients) expect(await client(exec)).toBe(reply);
});

test.each(changes)(
  "moving watches: the client's node is behind the next leader, after %s and %s",
  async (before, change, reply) => {
    const group = await Group.open();
    const client = group.session(2);
    const resume = group.stall(2);
    await group.session(0)(`flushdb; set k 0; del k; ${before}`);
    await client("watch k");
    await group.session(0)(change);
    await group.handOver(1);
    setTimeout(resume, 500);
    expect(await client(exec)).toBe(reply);
  },
);

test.each(changes)(
  "moving watches: the client's node is ahead of the leader's report, after %s and %s",
  async (before, change, reply) => {
    const group = await Group.open();
    const client = group.session(2);
    await client(`${before}; get other`);
    const watching = client("watch k");
    group.links.delayMs = () => 200;
    await pause(20);
    await group.session(0)(change);
    await watching;
    group.links.delayMs = () => 0;
    await group.handOver(2);
    expect(await client(exec)).toBe(reply);
  },
);

test.each(changes)(
  "moving watches: the client's node is ahead of the next leader, after %s and %s",
  async (before, change, reply) => {
    const group = await Group.open();
    const client = group.session(2);
    const reader = group.session(2);
    await client(`${before}; watch k`);
    await reader("watch k");
    await group.handOver(1);
    group.commitDelay = () => pause(200);
    const changing = group.session(1)(change);
    await pause(50);
    expect(group.servers[2].engine.appliedIndex).toBeGreaterThan(
      group.servers[1].engine.appliedIndex,
    );
    const replies = await Promise.all([client(exec), reader("multi; select 0; exec"), changing]);
    expect(replies.slice(0, 2)).toEqual([reply, reply]);
  },
);

test("moving watches: EXEC gets an error if the client's node does not catch up", async () => {
  const group = await Group.open();
  const client = group.session(2);
  await client("watch k");
  const resume = group.stall(2);
  await group.handOver(1);
  expect(await client(exec)).toContain("WATCH_INTERRUPTED");
  expect(await client(`watch k; ${exec}`)).toBe(`+OK ${ran}`);
  resume();
});

test.each([0, 1, 2])(
  "moving watches: the next leader runs an EXEC of node %i that must be proposed again",
  async (node) => {
    const group = await Group.open();
    const client = group.session(node);
    await client("hello 3; client tracking on optin; watch k");
    const { engine } = group.nodes[0].node;
    const { exec: submit } = engine;
    engine.exec = (...all) => {
      void group.session(0)(noise);
      const outcome = submit.apply(engine, all);
      group.cluster.group.mayLead = (nodeId) => nodeId === "b";
      void group.nodes[0].node.cluster?.resign();
      return outcome;
    };
    const replies = await client("client caching yes; multi; incr n; get cached; exec; incr n");
    expect(replies.replaceAll(" >2 $10 invalidate _", "")).toBe(
      "+OK +OK +QUEUED +QUEUED *2 :1 _ :2",
    );
    expect(await leaderOf(group.nodes)).toBe(group.nodes[1]);
    await group.session(1)("set cached 1");
    // The end of a relay makes its client drop the whole cache.
    if (node === 0) expect(await client("get other")).toContain("cached");
    else expect(replies).toMatch(/invalidate _$/);
  },
);

test("moving watches: a slot that has left and returned leaves the watch in doubt", async () => {
  const group = await Group.open();
  const clients = [0, 1, 2].map((node) => group.session(node));
  for (const client of clients) await client("watch k");
  await group.handOver(1);
  const { slots } = group.nodes[1].node.engine;
  await slots.change([{ name: "owned", from: slots.rows.get("owned") ?? "", to: "0" }]);
  await slots.change([{ name: "owned", from: "0", to: "0-16383" }]);
  await inStep(group.nodes);
  for (const client of clients) expect(await client(exec)).toContain("WATCH_INTERRUPTED");
});

test.each([
  ["set other 1", ran],
  ["set k4999 1", aborted],
])("moving watches: thousands of keys move, and then %s", async (change, reply) => {
  const group = await Group.open();
  const client = group.session(2);
  await client(`watch ${Array.from({ length: 5000 }, (_, n) => `k${n}`).join(" ")}`);
  await group.handOver(1);
  await group.session(0)(change);
  expect(await client(exec)).toBe(reply);
});

test("moving watches: a follower refuses WATCH inside MULTI", async () => {
  const group = await Group.open();
  // A follower fails every check of its leadership at once, so the command would repeat forever.
  vi.spyOn(group.servers[1].engine, "mayRead").mockReturnValue(false);
  expect(await group.session(1)("multi; watch k; set result 1; exec")).toBe(
    "+OK -ERR WATCH inside MULTI is not allowed +QUEUED *1 +OK",
  );
});
