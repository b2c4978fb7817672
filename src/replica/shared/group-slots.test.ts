// Goal: the slots of a group are part of the replicated state. No write of a client can follow the
// entry that gives its slot away, because the slot is closed first.
// @module-tag virtual-time
import { expect, test } from "vitest";
import { openTestNode } from "../../node/testing/harness.ts";
import { MemoryDisk } from "../../platform/testing/memory-disk.ts";

const openSlots = (table: Uint8Array | null): number => table?.filter((open) => open).length ?? -1;

test("slots: a change survives a crash, and no command reaches it", async () => {
  const disk = new MemoryDisk();
  const node = await openTestNode(disk, { flushIntervalMs: 1e9, flushBytes: 1 << 20 });
  const { slots } = node.node.engine;
  expect([slots.table, slots.text]).toEqual([null, "0-16383"]);
  const changes = [
    { name: "owned", from: "", to: "0-99" },
    { name: "move", from: "", to: "any text" },
  ];
  expect(await slots.change(changes)).toBe(true);
  await node.run("flushall");
  const crashed = disk.fork({ kind: "kept" });
  await node.node.close();
  for (const copy of [crashed, disk, disk]) {
    const again = await openTestNode(copy);
    expect(again.node.engine.slots.text).toBe("0-99");
    expect(again.node.engine.slots.rows.get("move")).toBe("any text");
    await again.node.close();
  }
});

test("slots: a slot is closed before the change that gives it away is proposed", async () => {
  const node = await openTestNode(new MemoryDisk());
  const { slots } = node.node.engine;
  const given = slots.change([{ name: "owned", from: "", to: "0-99" }]);
  expect(openSlots(slots.table)).toBe(100);
  expect(await given).toBe(true);
  const taken = slots.change([{ name: "owned", from: "0-99", to: "0-199" }]);
  expect(openSlots(slots.table)).toBe(100);
  expect(await taken).toBe(true);
  expect(openSlots(slots.table)).toBe(200);
  await node.node.close();
});

test("slots: a change that was refused opens the slots again", async () => {
  const node = await openTestNode(new MemoryDisk());
  const { slots } = node.node.engine;
  expect(await slots.change([{ name: "owned", from: "", to: "0-99" }])).toBe(true);
  const late = slots.change([{ name: "owned", from: "", to: "0-9" }]);
  expect(openSlots(slots.table)).toBe(10);
  expect(await late).toBe(false);
  expect(openSlots(slots.table)).toBe(100);
  await node.node.close();
});
