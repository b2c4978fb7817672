// Goal: a node with few epochs left under a key rotates the key, and serves even if the rotation
// fails. Otherwise repeated starts would use up the epochs, because each start takes one.
// Method: raise the epochs of a node on an in-memory disk, and make its KEK unreachable.
// @module-tag virtual-time
// @module-tag slow

import { expect, test } from "vitest";
import { thisBuild } from "../base/feature-level.ts";
import type { KeyringFileKeeper } from "../control/keeper.ts";
import { epochRotateAt } from "../control/planning.ts";
import { epochMax } from "../formats/codec/registration.ts";
import { Providers } from "../key-management/testing/providers.ts";
import { MemoryDisk } from "../platform/testing/memory-disk.ts";
import { MemoryObjects } from "../platform/testing/memory-objects.ts";
import { pause, until } from "../platform/testing/wait.ts";
import type { NodeContext } from "../replica/node-context.ts";
import { BackupRig, shipped } from "./restore/testing/rig.ts";
import { openTestNode, type TestNode } from "./testing/harness.ts";

const active = (node: TestNode) => node.node.keys.keyring().active;

const keeperOf = ({ node }: TestNode): KeyringFileKeeper =>
  (node as unknown as { node: NodeContext }).node.keeper;

test("register: with few epochs left, an unreachable KEK does not stop the node", async () => {
  const disk = new MemoryDisk();
  const keks = new Providers();
  const start = () => openTestNode(disk, { keks: ["test:a", "test:b"] }, { openKek: keks.open });
  const first = await start();
  await keeperOf(first).raiseEpochs(new Map([1, 2].map((id) => [id, epochRotateAt - 1])));
  await first.node.close();
  const away = keks.made.get("test:b");
  if (away === undefined) throw new Error("no such KEK");
  away.down = true;
  for (let n = 0; n < 2; n++) {
    const node = await start();
    expect(node.node.status().state).toBe("serving");
    expect(node.alarms.join("\n")).toMatch(/^rotation-failed: \[KEK_UNAVAILABLE\]/m);
    expect(await node.run("set", `k${n}`, "v")).toBe("+OK\r\n");
    expect(active(node)).toMatchObject({ storage: 1, log: 2 });
    await node.node.close();
  }
  // The serving node tries again.
  const node = await start();
  await pause(250);
  expect(active(node)).toMatchObject({ storage: 1, log: 2 });
  away.down = false;
  await pause(61_000);
  await until(() => active(node).storage !== 1 && active(node).log !== 2);
  expect(await node.run("dbsize")).toBe(":2\r\n");
  await node.node.close();
  const last = await start();
  expect(last.alarms.join()).not.toContain("rotation-failed");
  await last.node.close();
});

test("register: a start with few epochs left rotates before it serves", async () => {
  const disk = new MemoryDisk();
  const first = await openTestNode(disk);
  await keeperOf(first).raiseEpochs(new Map([1, 2].map((id) => [id, epochRotateAt - 1])));
  await first.node.close();
  const node = await openTestNode(disk);
  expect(active(node)).toEqual({ storage: 5, log: 4, index: 3, peer: 5001 });
  await node.node.close();
});

test.each(["on", "off"] as const)(
  "register: a node that cannot rotate starts beyond its last epoch (encryption %s)",
  async (encryption) => {
    const disk = new MemoryDisk();
    const keks = new Providers();
    const start = (names: string[]) =>
      openTestNode(
        disk,
        { encryption, keks: encryption === "on" ? names : [] },
        { openKek: keks.open },
      );
    const first = await start(["test:a", "test:b"]);
    const ids = encryption === "on" ? [1, 2] : [0];
    await keeperOf(first).raiseEpochs(new Map(ids.map((id) => [id, epochMax - 1])));
    await first.node.close();
    const sessions = new Set<string>();
    for (let n = 1; n <= 3; n++) {
      const { node, run } = await start(["test:a"]);
      expect(await run("incr", "n")).toBe(`:${n}\r\n`);
      expect(node.status().nearLimits).toEqual(["epochs"]);
      for (const { session } of node.keys.keyring().writers) sessions.add(session);
      await node.close();
    }
    // Each session id is a digest of its salt.
    expect(sessions.size).toBe(3 * ids.length);
    const { node, run } = await start(["test:a", "test:b"]);
    expect(await run("incr", "n")).toBe(":4\r\n");
    expect(node.status().nearLimits).toEqual(encryption === "on" ? undefined : ["epochs"]);
    await node.close();
  },
);

test("register: below level 3, a restore with another node id has new epochs", async () => {
  const rig = new BackupRig(new MemoryObjects());
  const disk = new MemoryDisk();
  const first = await rig.open(disk, {}, { build: { ...thisBuild, initialLevel: 2 } });
  await first.run("incr", "n");
  await shipped(first);
  await keeperOf(first).raiseEpochs(new Map([[2, epochMax]]));
  await first.node.close();
  await expect(rig.open(disk)).rejects.toThrow("EPOCH_EXHAUSTED");
  const restored = await rig.openAlone(await rig.restore({ nodeId: "other" }));
  expect(await restored.run("incr", "n")).toBe(":2\r\n");
  await restored.node.close();
});
