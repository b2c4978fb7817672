// Goal: no corrupted page halts the node, although a write may reach other pages than its dry run.
// Method: each scenario runs on copies of one disk, each with another corrupted page.
// @module-tag virtual-time
import { expect, test } from "vitest";
import { MemoryDisk } from "../platform/testing/memory-disk.ts";
import { openTestNode, type TestNode } from "./testing/harness.ts";
import { corruptPages } from "./testing/page-audit.ts";

const options = { segmentBytes: 16 << 20, flushIntervalMs: 60_000, flushBytes: 1 << 20 };
const values = Array.from({ length: 200 }, (_, n) => `${n}`.padStart(100, "0"));
const scored = values.flatMap((value, n) => [`${n}`, value]);

/** Returns the disk of a stopped node, with a collection that this command has filled. */
async function filledDisk(command: string): Promise<MemoryDisk> {
  const disk = new MemoryDisk();
  const node = await openTestNode(disk, options);
  await node.run(command, "k", ...(command === "zadd" ? scored : values));
  await node.node.close();
  return disk;
}

const run = (node: TestNode, line: string) => node.run(...(line.split(" ") as [string]));
const together = (node: TestNode, ...lines: string[]) =>
  Promise.all(lines.map((line) => run(node, line)));

/** Resolves once the clients wait. */
async function wait(node: TestNode, ...lines: string[]): Promise<void> {
  for (const line of lines) void run(node, line);
  await run(node, "set other 1");
}

const branching = `redis.call('incr', 'n')
  if redis.call('get', 'n') then redis.call('lset', KEYS[1], 100, 'v') end`;

const scenarios: [name: string, filledBy: string, (node: TestNode) => Promise<unknown>][] = [
  ["a pending BLMOVE", "rpush", (node) => wait(node, "blmove from k left right 0", "rpush from v")],
  [
    "a pending push before LMOVE",
    "rpush",
    (node) => together(node, "rpush from v", "lmove from k left left"),
  ],
  ["a pending trim", "rpush", (node) => together(node, "ltrim k 50 -1", "lset k 70 v")],
  [
    "a transaction",
    "zadd",
    (node) => node.exec(...Array(3).fill(["zincrby", "k", "60", values[0]])),
  ],
  ["a script that branches", "rpush", (node) => node.run("eval", branching, "1", "k")],
  [
    "a pending waiter and a rename",
    "rpush",
    (node) => wait(node, "blmpop 0 1 to left count 190", "rename k to"),
  ],
  [
    "a pending waiter and a swap",
    "rpush",
    async (node) => {
      await run(node, "swapdb 0 1");
      await wait(node, "blmpop 0 1 k left count 190", "swapdb 0 1");
    },
  ],
  ["random members", "sadd", (node) => run(node, "spop k 30")],
  [
    "waiters for a renamed list",
    "rpush",
    async (node) => {
      await wait(node, "blmpop 0 1 to left count 190");
      await run(node, "rename k to");
    },
  ],
];

async function withEachPage(
  filledBy: string,
  scenario: (node: TestNode, corrupt: () => Promise<void>) => Promise<unknown>,
) {
  const filled = await filledDisk(filledBy);
  for (let page = 0, pages = 1; page < pages; page++) {
    const disk = filled.fork({ kind: "kept" });
    const node = await openTestNode(disk, options);
    await scenario(node, async () => {
      await node.node.engine.evictAll();
      pages = corruptPages(node.node, disk, (n) => n === page);
    });
    expect(node.node.status().state, `page ${page}`).toBe("serving");
    expect(await run(node, "del k")).toMatch(/^:/);
    await node.node.close();
  }
}

test.each(scenarios)(
  "corruption: no page halts the node through %s",
  { tags: "slow" },
  (_name, filledBy, scenario) =>
    withEachPage(filledBy, async (node, corrupt) => {
      await corrupt();
      await scenario(node);
    }),
);

test.each(["rpush from a b", "copy new from", "rename new from", "sort new alpha store from"])(
  "corruption: no page halts the node through the destination of a waiting BLMOVE: %s",
  { tags: "slow" },
  (line) =>
    withEachPage("rpush", async (node, corrupt) => {
      await wait(node, "rpush new a b", "blmove from k left right 0", "blmove from k left left 0");
      await corrupt();
      await run(node, line);
    }),
);

test("corruption: a write that does not need the bad page succeeds on its own", async () => {
  let done = 0;
  await withEachPage("rpush", async (node, corrupt) => {
    await corrupt();
    await together(node, "lpop k", "lpop k");
    if ((await run(node, "lset k 100 v")) === "+OK\r\n") done++;
  });
  expect(done).toBeGreaterThan(5);
});
