// Goal: clients that wait, and keys with long names, cannot make one entry take unbounded time.
// @module-tag virtual-time
import { expect, test } from "vitest";
import { longNamesMax, shortNameBytesMax } from "../base/long-names.ts";
import { MemoryDisk } from "../platform/testing/memory-disk.ts";
import { until } from "../platform/testing/wait.ts";
import { submit } from "../replica/api/call.ts";
import { RespWriter } from "../resp/writer.ts";
import { Args } from "../state/commands/args.ts";
import type { CommandSpec } from "../state/commands/command.ts";
import { nameInError } from "../state/commands/errors.ts";
import { functionParts } from "../state/commands/scripting/call-function.ts";
import { digestIn } from "../state/commands/scripting/evaluate.ts";
import { commandNamed } from "../state/commands/table.ts";
import { openTestNode } from "./testing/harness.ts";

const range = (count: number): number[] => Array.from({ length: count }, (_, n) => n);
const long = (n: number): string => "k".repeat(shortNameBytesMax) + n;

test("waiting: long names are limited, and give their room back", async () => {
  const { node, run } = await openTestNode(new MemoryDisk(), { cacheBytes: 64 << 20 });
  const first = run("blpop", ...range(longNamesMax).map(long), "0");
  await until(() => node.engine.blocked.count === 1);
  expect(await run("blpop", long(-1), "0")).toMatch(/^-ERR for clients that wait/);
  await run("rpush", long(7), "element");
  expect(await first).toContain("element");
  expect(await run("blpop", long(-1), "0.001")).toBe("*-1\r\n");
  await node.close();
});

test("waiting: the clients that one entry serves share a budget", async () => {
  const { node, exec } = await openTestNode(new MemoryDisk(), { workBudget: 2_000_000 });
  const spec = commandNamed("xread")?.blocking?.spec as CommandSpec;
  const wait = async (...more: string[]): Promise<string> => {
    const reply = new RespWriter();
    const args = Args.of(...more, "BLOCK", "0", "STREAMS", "s", "0");
    await submit(reply, (client) => node.engine.write(client, spec, 0, args));
    return reply.take().toString("latin1");
  };
  const greedy = range(40).map(() => wait());
  const modest = wait("COUNT", "1");
  await until(() => node.engine.blocked.count === 41);
  await exec(...range(8).map(() => ["xadd", "s", "*", "f", "v".repeat(100_000)]));
  const replies = await Promise.all(greedy);
  expect(replies[0].length).toBeGreaterThan(800_000);
  expect(replies.at(-1)?.slice(0, 100)).toContain("ENTRY_TOO_LONG");
  expect((await modest).length).toBeGreaterThan(100_000);
  await node.close();
});

test("tracking: the change of a key with a long name counts as a change of all keys", async () => {
  const { node, run } = await openTestNode(new MemoryDisk());
  const seen: (string[] | null)[] = [];
  node.engine.attach({ keysChanged: (keys) => void seen.push(keys && [...keys]) });
  for (const key of ["short", long(0)]) await run("incr", key);
  expect(seen).toEqual([["short"], null]);
  await node.close();
});

test("names: one that does not fit into a text is unknown like any other", { tags: "slow" }, () => {
  // The pages of this buffer are never touched.
  const huge = Buffer.alloc(2 ** 29);
  const args = Args.of("", "0");
  const bytes = args.bytes.bind(args);
  args.bytes = (n) => (n === 0 ? huge : bytes(n));
  expect(functionParts.parse(args).name.toString("latin1")).toHaveLength(shortNameBytesMax + 1);
  expect(digestIn(huge)).toHaveLength(41);
  expect(nameInError(huge)).toBe("");
});
