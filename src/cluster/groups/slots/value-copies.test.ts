// Goal: large values of every type arrive unchanged in small parts, whatever clients do meanwhile.
// The handover loses no late write, and no key escapes an erasure.
// Method: two nodes with different keys. Random commands and evictions run between the parts, and
// every part arrives twice.
// @module-tag virtual-time
// @module-tag slow

import { expect, onTestFinished, test, vi } from "vitest";
import { replicaOf } from "../../../backup/write/testing/rig.ts";
import { allSlots, parseSlots } from "../../../base/slots.ts";
import { openTestNode, type TestNode } from "../../../node/testing/harness.ts";
import { systemClock } from "../../../platform/process/clock.ts";
import { chooser } from "../../../platform/testing/chooser.ts";
import { MemoryDisk } from "../../../platform/testing/memory-disk.ts";
import { sized } from "../../../platform/testing/sized.ts";
import { pause } from "../../../platform/testing/wait.ts";
import { encodeMessage } from "../../../replica/peers/peer-message.ts";
import type { Replica } from "../../../replica/replica.ts";
import { closeAll } from "../../testing/nodes.ts";
import type { GroupCalls } from "./group-calls.ts";
import { SlotMigrations } from "./slot-migrations.ts";

const size = 5000;
const sizes = { cacheBytes: 256 << 20, flushBytes: 16 << 20, valueBytesMax: 32 << 20 };

const run = (node: TestNode, line: string): Promise<string> =>
  node.run(...(line.split(" ") as [string]));

function openNode(clockOffsetMs = 0): Promise<TestNode> {
  const clock = { ...systemClock, nowMs: () => Date.now() + clockOffsetMs };
  return openTestNode(new MemoryDisk(), { ...sizes, flushIntervalMs: 1000 }, clock);
}

/**
 * Migrates all slots from the source to the target.
 * @param meanwhile - Runs after each request to the target, until the source holds its clients.
 * @param whileHeld - Runs after each request from then on.
 * @returns the source's stored record of the migration, and the size of the largest request.
 */
async function move(
  source: TestNode,
  target: TestNode,
  meanwhile: () => Promise<unknown>,
  whileHeld = async (): Promise<unknown> => null,
) {
  let held = false;
  let bytesMax = 0;
  const { signal } = new AbortController();
  const call: GroupCalls["call"] = async (_, step, request) => {
    bytesMax = Math.max(bytesMax, encodeMessage({ request }).length);
    const reply = await step.run(to, request, signal);
    await step.run(to, request, signal);
    await (held ? whileHeld() : meanwhile());
    return reply;
  };
  const isEncrypted = async () => true;
  const [from, to] = [source, target].map(({ node }, own) => {
    const { replica } = node as unknown as { replica: Replica };
    return new SlotMigrations(replica, { own, call, isEncrypted, isKnown: async () => {} });
  }) as [SlotMigrations, SlotMigrations];
  const hold = () => {
    held = true;
    return () => {};
  };
  source.node.engine.attach({ hold });
  await from.begin(1, parseSlots(allSlots));
  await from.running;
  return { row: source.node.engine.slots.rows.get("out"), bytesMax };
}

/** In a command, N becomes a random number, and V a value that is sometimes long. */
const kinds = {
  hash: { fill: "hset k N V", read: "hgetall k", changes: "hdel k N;hset k V N" },
  set: { fill: "sadd k N", read: "smembers k", changes: "srem k N;spop k 3;sadd k V" },
  zset: {
    fill: "zadd k N mN",
    read: "zrange k 0 -1 withscores",
    changes: "zrem k mN;zincrby k 0.1 V;zpopmin k 2;zremrangebyrank k 500 505",
  },
  list: {
    fill: "rpush k V",
    read: "lrange k 0 -1",
    changes:
      "lpush k V V;lpop k;rpop k 2;lset k N V;linsert k before vN V;lrem k 0 vN;ltrim k 3 -3",
  },
  stream: {
    fill: "xadd k 1-* f V",
    read: "xinfo stream k full count 0",
    changes:
      "xdel k 1-N;xtrim k maxlen 4900;xgroup create k g 0;xack k g 1-N;" +
      "xreadgroup group g cN count 3 streams k >",
  },
};
const keyChanges = [
  "rename k other;FILL;rename other k",
  "copy k other replace;rename other k",
  "pexpire k 9000N000",
  "persist k",
];

for (const [type, { fill, read, changes }] of Object.entries(kinds))
  test.for(sized([1], [1, 2]))(
    `large values: a changing ${type} arrives unchanged, seed %i`,
    { tags: "slow" },
    async (seed) => {
      const random = chooser(seed);
      const below = (bound: number): number => Math.floor(random() * bound);
      const source = await openNode();
      const target = await openNode();
      const write = (line: string): Promise<string> => {
        const valued = line.replace(/V/g, () => `vN${"x".repeat(below(20) === 0 ? 600 : 0)}`);
        return run(
          source,
          valued.replace(/N/g, () => String(below(2 * size))),
        );
      };
      await Promise.all(Array.from({ length: size }, () => write(fill)));
      const lines = [fill, ...changes.split(";")];
      let round = 0;
      const { row, bytesMax } = await move(source, target, async () => {
        await Promise.all(
          Array.from({ length: 60 }, () => write(lines[below(lines.length)] ?? "")),
        );
        const steps = round++ < 5 ? keyChanges[(round + 2 * seed) % keyChanges.length] : undefined;
        for (const step of steps?.split(";") ?? [])
          await write(step === "FILL" ? fill.replace(" k ", " other ") : step);
        if (round % 2 === 0) for (const { node } of [source, target]) await node.engine.evictAll();
      });
      expect(row).toBe(`1 ended 1 ${allSlots}`);
      expect(bytesMax).toBeLessThan(512 << 10);
      const content = async (node: TestNode): Promise<string> => {
        // Each node has its own order of members.
        const element = type === "hash" ? /(\$.*\r\n.*\r\n){2}/g : /\$.*\r\n.*\r\n/g;
        const reply = await run(node, read);
        const text =
          type === "hash" || type === "set" ? reply.match(element)?.sort().join() : reply;
        return `${text} ${await run(node, "pexpiretime k")} ${await run(node, "dbsize")}`;
      };
      const expected = await content(source);
      expect(expected.length).toBeGreaterThan(5 * size);
      expect((await content(target)) === expected).toBe(true);
      await closeAll([source, target]);
    },
  );

test("large values: a changing string arrives in pieces, with its expiry", {
  tags: "slow",
}, async () => {
  const source = await openNode();
  const target = await openNode();
  await run(source, `setrange k 300000 ${"x".repeat(2 << 20)}`);
  await run(source, "setrange k 9000000 end");
  await run(source, "pexpireat k 9000000000000");
  const random = chooser(1);
  let writes = 0;
  const { row, bytesMax } = await move(source, target, async () => {
    // If the incomplete copy expired, later pieces would create a string with holes.
    expect(await run(target, "pexpiretime k")).toMatch(/^:-/);
    for (let n = 0; n < 20; n++, writes++) {
      const offset = Math.floor(random() * 3e6);
      await run(source, n === 0 ? "append k more" : `setrange k ${offset} ${writes}`);
    }
    await source.node.engine.evictAll();
  });
  expect([row, writes > 80]).toEqual([`1 ended 1 ${allSlots}`, true]);
  expect(bytesMax).toBeLessThan(600 << 10);
  expect((await run(target, "get k")) === (await run(source, "get k"))).toBe(true);
  expect(await run(target, "pexpiretime k")).toBe(":9000000000000\r\n");
  await closeAll([source, target]);
});

test("large values: Bloom filters that grow meanwhile arrive with the same bits", async () => {
  const source = await openNode();
  const target = await openNode();
  await run(source, "bf.reserve large 0.0001 500000");
  await run(source, "bf.reserve layered 0.000001 500");
  let count = 0;
  const keys = ["large", "layered", "small"];
  const add = async (items: number): Promise<void> => {
    const words = Array.from({ length: items }, () => `item${count++}`);
    for (const key of keys) expect(await source.run("bf.madd", key, ...words)).not.toContain("-");
  };
  await add(400);
  const { row } = await move(source, target, async () => {
    await add(count < 4000 ? 200 : 2);
    for (const { node } of [source, target]) await node.engine.evictAll();
  });
  expect([row, count > 1000]).toEqual([`1 ended 1 ${allSlots}`, true]);
  for (const key of keys)
    expect((await run(target, `dump ${key}`)) === (await run(source, `dump ${key}`)), key).toBe(
      true,
    );
  expect(await run(target, "bf.exists large item0")).toBe(":1\r\n");
  await closeAll([source, target]);
});

test("large values: a changing document arrives in pieces, and is never incomplete", async () => {
  const source = await openNode();
  const target = await openNode();
  for (const key of ["k", "lasting"]) await run(source, `json.set ${key} $ ["${"x".repeat(1e6)}"]`);
  await run(source, "json.set small $ [1.0]");
  await run(source, "pexpireat k 9000000000000");
  let writes = 0;
  const { row, bytesMax } = await move(source, target, async () => {
    expect(await run(target, "type k")).not.toContain("JSON");
    if (++writes < 4) await run(source, `json.arrappend k $ ${writes}`);
  });
  expect([row, bytesMax < 600 << 10]).toEqual([`1 ended 1 ${allSlots}`, true]);
  expect(await run(target, "json.get k $[1:]")).toContain("[1,2,3]");
  expect(await run(target, "json.strlen lasting [0]")).toBe(":1000000\r\n");
  expect(await run(target, "json.get small")).toContain("[1.0]");
  expect(await run(target, "pexpiretime k")).toBe(":9000000000000\r\n");
  await closeAll([source, target]);
});

test.for([
  [-500, /^1 ended 1 0-16383$/],
  [-60_000, /the clock of group 1 is \d+ ms behind/],
] as const)("expiry: a key never returns at a target that is off by %i ms", async ([ms, end]) => {
  const source = await openNode();
  const target = await openNode(ms);
  source.node.engine.attach({ pausesExpiry: true });
  await run(source, "set k v px 1000");
  const exists = async (node: TestNode) => (await run(node, "exists k")) === ":1\r\n";
  const { row } = await move(source, target, async () => {
    while ((await exists(target)) && (await exists(source))) await pause(10);
  });
  expect(row).toMatch(end);
  expect(await exists(source.node.engine.slots.text === "none" ? target : source)).toBe(false);
  await closeAll([source, target]);
});

/** Two nodes, of which the first has a key. */
async function pair(): Promise<TestNode[]> {
  const nodes = [await openTestNode(new MemoryDisk()), await openTestNode(new MemoryDisk())];
  onTestFinished(() => closeAll(nodes));
  await run(nodes[0], "set k 1");
  return nodes;
}

const nothing = async (): Promise<void> => {};
const hasAllKeys = ({ node }: TestNode): boolean =>
  node.engine.slots.rows.get("in:0")?.includes("complete") === true;

test("handover: a write that is in flight when clients are paused reaches the target", async () => {
  const [source, target] = await pair();
  const hold = () => {
    void run(source, "set k 2");
    return () => {};
  };
  source.node.engine.attach({ hold });
  expect((await move(source, target, nothing)).row).toBe(`1 ended 1 ${allSlots}`);
  expect(await run(target, "get k")).toBe("$1\r\n2\r\n");
});

test("handover: the source keeps its slots if a key changes after the last copy", async () => {
  const [source, target] = await pair();
  const { row } = await move(source, target, nothing, async () => {
    if (hasAllKeys(target)) await run(source, "set k 2");
  });
  expect(row).toMatch(/a key changed during the handover/);
  expect(await run(source, "get k")).toBe("$1\r\n2\r\n");
});

test("handover: it waits until an erasure has deleted its keys", async () => {
  const [source, target] = await pair();
  vi.spyOn(replicaOf(source).erasures, "isDeleting", "get").mockReturnValueOnce(true);
  expect((await move(source, target, nothing)).row).toBe(`1 ended 1 ${allSlots}`);
});

test("handover: the source keeps its slots if an erasure begins after the last copy", async () => {
  const [source, target] = await pair();
  const isDeleting = vi.spyOn(replicaOf(source).erasures, "isDeleting", "get");
  isDeleting.mockImplementation(() => hasAllKeys(target));
  expect((await move(source, target, nothing)).row).toMatch(/an erasure/);
});

test("handover: a group that is being removed accepts no slots", async () => {
  const [source, target] = await pair();
  await target.node.engine.slots.change([{ name: "removed", from: "", to: "yes" }]);
  expect((await move(source, target, nothing)).row).toMatch(/the target was removed/);
});

test.for([
  [0, /all keys were deleted|a key changed/],
  [1, /rolled back|were deleted/],
] as const)(
  "handover: the source keeps its slots if group %i is flushed during the copy",
  async ([group, reason]) => {
    const nodes = await pair();
    const { row } = await move(nodes[0], nodes[1], async () => {
      if ((await run(nodes[1], "exists k")) === ":1\r\n") await run(nodes[group], "flushall");
    });
    expect(row).toMatch(reason);
  },
);
