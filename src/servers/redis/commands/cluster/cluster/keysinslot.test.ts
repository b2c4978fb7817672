// Goal: a transaction cannot use the search for a slot's keys to block the node without limit.
// @module-tag virtual-time
import { expect, onTestFinished, test } from "vitest";
import { openTestNode } from "../../../../../node/testing/harness.ts";
import { MemoryDisk } from "../../../../../platform/testing/memory-disk.ts";
import { callTransaction } from "../../../../../replica/api/call.ts";
import type { QueuedCommand } from "../../../../../replica/api/client-api.ts";
import { Args } from "../../../../../state/commands/args.ts";
import { slotOf } from "../../../../../state/commands/slot.ts";
import type { Call } from "../../../context.ts";
import { countkeysinslot } from "./keysinslot.ts";

test("keys in a slot: the searches of a transaction share its work budget", async () => {
  const { node, run } = await openTestNode(new MemoryDisk(), { workBudget: 2_000_000 });
  onTestFinished(() => node.close());
  await run("mset", ...Array.from({ length: 500 }, (_, n) => [`{a}${n}`, "v"]).flat());
  const { engine } = node;
  const args = Args.of(`${slotOf(Buffer.from("a"))}`);
  const client = { session: { user: { allowsName: () => true } } };
  const call = { server: { engine, cluster: {} }, client, args, isQueued: true };
  const count: QueuedCommand = {
    spec: null,
    db: 0,
    args,
    local: (reply) => void countkeysinslot({ ...call, reply } as unknown as Call),
  };
  const replies = (await callTransaction(engine, Array(100).fill(count))) as unknown[];
  expect(replies[0]).toBe(500);
  expect(String(replies.at(-1))).toContain("REQUEST_TOO_LONG");
});
