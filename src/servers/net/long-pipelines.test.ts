// Goal: a client that reads its replies gets all of them, even if they exceed the limit on all
// output, and short replies do not slow a pipeline down.
// Method: pipelines that produce several times the limit, which is lowered to 8 MiB.
// @module-tag virtual-time
// @module-tag slow
import { expect, test } from "vitest";
import { pause } from "../../platform/testing/wait.ts";
import { ServerGroup } from "./testing/server-group.ts";

const bytesMax = 8 << 20;
const value = "x".repeat(50_000);

async function smallGroup(node: number) {
  const group = await ServerGroup.open();
  for (const server of group.servers) server.totalOutput.bytesMax = bytesMax;
  return { group, client: await group.clientWith(node, `set k ${value}`) };
}

const repeated = (text: string, count: number): string[][] =>
  Array(count)
    .fill(text.split("; ").map((line) => line.split(" ")))
    .flat();

const pipelines = [
  "getex k ex 999",
  "set k v nx get; incr n",
  "incr n; get k",
  "multi; incr n; get k; exec",
  "incr n; multi; get k; exec",
  "eval redis.call('incr','n')return(redis.call('get','k')) 0",
];

test.each(pipelines.flatMap((text) => [0, 1].map((node) => [text, node] as const)))(
  "long pipelines: %s gets all its replies, at node %i",
  async (text, node) => {
    const { client } = await smallGroup(node);
    const replies = await Promise.all(client.sendAll(repeated(text, 400)));
    expect(replies.flat().filter((reply) => reply === value).length).toBe(400);
  },
);

test("long pipelines: pops wait until the client has read, so no job is lost", async () => {
  const { group, client } = await smallGroup(0);
  for (let n = 0; n < 40; n++) await client.call(`rpush jobs${` ${value}`.repeat(10)}`);
  client.stuck = true;
  client.sendAll(repeated("lpop jobs", 400));
  await pause(1000);
  const other = group.connect(0);
  expect(Number(await other.call("llen jobs"))).toBeGreaterThan(380);
  Object.assign(client, { stuck: false, unsentBytes: 0 });
  client.connection?.drained();
  await pause(5000);
  expect([await other.call("llen jobs"), client.destroyed]).toEqual(["0", false]);
});

/** A list with 400 values of the usual size behind short ones, or a set with 400 such values. */
async function withJobs(node: number, isSet = false) {
  const { group, client } = await smallGroup(node);
  await client.call(`rpush jobs${" short".repeat(100)}`);
  for (let first = 0; first < 400; first += 20) {
    const values = Array.from({ length: 20 }, (_, n) => `${value}${first + n}`);
    await client.call(`${isSet ? "sadd tasks" : "rpush jobs"} ${values.join(" ")}`);
  }
  return { group, client };
}

const countLong = (replies: readonly unknown[]): number =>
  replies.flat(3).filter((reply) => String(reply).startsWith(value)).length;

test.each([
  ["rpoplpush none none; lpop jobs", 500, 0],
  ["lpop jobs", 500, 1],
  ["lpop jobs 10", 50, 0],
  ["lmpop 1 jobs left count 10", 50, 1],
  ["blpop jobs 1", 500, 0],
  ["multi; lpop jobs 5; lpop jobs 5; exec", 50, 0],
  ["spop none 0; spop tasks 100", 4, 0],
])("long pipelines: %s loses no value after short replies", async (text, count, node) => {
  const { client } = await withJobs(node, text.includes("tasks"));
  expect(countLong(await Promise.all(client.sendAll(repeated(text, count))))).toBe(400);
});

test("long pipelines: many workers that pop at once lose no job", async () => {
  const { group, client } = await withJobs(0);
  await client.call("lpop jobs 100");
  await client.call(`rpush jobs${` ${value.repeat(20)}`.repeat(40)}`);
  group.servers[0].totalOutput.bytesMax = 32 << 20;
  const workers = Array.from({ length: 10 }, () => group.connect(0));
  const replies = workers.flatMap((worker) => worker.sendAll(repeated("rpop jobs", 8)));
  expect(countLong(await Promise.all(replies))).toBe(80);
});

test("long pipelines: pops of short values share their entries", async () => {
  const group = await ServerGroup.open();
  const client = await group.clientWith(0, `rpush jobs${" short".repeat(1000)}`);
  const before = group.cluster.group.last;
  await Promise.all(client.sendAll(repeated("lpop jobs 2", 500)));
  expect(group.cluster.group.last - before).toBeLessThanOrEqual(4);
});

const large = "x".repeat(1_000_000);
const jobs = Array.from({ length: 300 }, (_, n) => `${n}${"j".repeat(n % 2 === 0 ? 9 : 900)}`);
const queues = {
  "lpop jobs": [`rpush jobs ${jobs.join(" ")}`],
  "lmpop 2 none jobs left": [`rpush jobs ${jobs.join(" ")}`],
  "multi; spop jobs; exec": [`sadd jobs ${jobs.join(" ")}`],
  "zpopmin jobs": [`zadd jobs ${jobs.map((job) => `1 ${job}`).join(" ")}`],
  "xreadgroup group g c count 1 streams jobs >": [
    "xgroup create jobs g 0 mkstream",
    ...jobs.map((job) => `xadd jobs * job ${job}`),
  ],
};

test.each(Object.entries(queues))(
  "long pipelines: large values under other keys do not slow down %s",
  async (text, fill) => {
    const group = await ServerGroup.open();
    group.servers[0].totalOutput.bytesMax = 256 << 20;
    const client = await group.clientWith(0, `set report ${large}`);
    await client.call(`rpush reports ${large}`);
    await Promise.all(client.sendAll(fill.map((line) => line.split(" "))));
    const before = group.cluster.group.last;
    const replies = await Promise.all(client.sendAll(repeated(text, jobs.length)));
    expect(String(replies).match(/\d+j+/g)).toHaveLength(jobs.length);
    expect(group.cluster.group.last - before).toBeLessThanOrEqual(4);
  },
);

test.each([
  ["a pending RENAME", "rename jobs work"],
  ["a pending script", "eval redis.call('rename','jobs','work') 0"],
  ["a pending transaction", "multi; copy jobs work; exec"],
  ["pending pushes", `rpush work${" short".repeat(100)}; rpush work${` ${value}`.repeat(400)}`],
])("long pipelines: no value is lost that %s can bring to the key", async (_, text) => {
  const { client } = await withJobs(0);
  const replies = client.sendAll([...repeated(text, 1), ...repeated("lpop work", 500)]);
  expect(countLong(await Promise.all(replies))).toBe(400);
});

test.each(["setrange KEY 999999 x", "setbit KEY 7999999 1", "bitfield KEY set u8 7999992 1"])(
  "long pipelines: no string is lost that a pending %s makes long",
  async (text) => {
    const { client } = await smallGroup(0);
    await client.call(`set report ${large}`);
    const pairs = Array.from(
      { length: 20 },
      (_, n) => `${text.replace("KEY", `s${n}`)}; getdel s${n}`,
    );
    const replies = client.sendAll([
      ...repeated("lpop none", 20),
      ...repeated(pairs.join("; "), 1),
    ]);
    const popped = (await Promise.all(replies)).filter((reply) => String(reply).length === 1e6);
    expect(popped).toHaveLength(20);
  },
);

test("long pipelines: the first round allows for the longest string", async () => {
  const { group, client } = await smallGroup(0);
  group.servers[0].totalOutput.bytesMax = 32 << 20;
  await client.call("setrange long 8000000 x");
  const replies = await Promise.all(client.sendAll(repeated("incr n; get long", 8)));
  expect(replies.filter((reply) => reply instanceof Error)).toEqual([]);
});

test("long pipelines: an earlier pipeline does not enlarge the first round", async () => {
  const { group, client } = await smallGroup(0);
  group.servers[0].totalOutput.bytesMax = 32 << 20;
  await client.call("setrange long 8000000 x");
  await client.call("set short x");
  await Promise.all(client.sendAll(repeated("getex short ex 999", 2)));
  const replies = await Promise.all(client.sendAll(repeated("getex long ex 999", 8)));
  expect(replies.filter((reply) => reply instanceof Error)).toEqual([]);
});

test("long pipelines: short replies cost one more entry, and plain writes none", async () => {
  const { group, client } = await smallGroup(0);
  const entriesOf = async (text: string): Promise<number> => {
    const before = group.cluster.group.last;
    await Promise.all(client.sendAll(repeated(text, 500)));
    return group.cluster.group.last - before;
  };
  const plain = await entriesOf("incr n");
  expect(plain).toBeLessThanOrEqual(2);
  expect(await entriesOf("incr n; get n")).toBeLessThanOrEqual(plain + 2);
});
