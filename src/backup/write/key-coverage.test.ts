// Goal: a site with only one of the KEKs can read what the leader uploads, or the status says that
// it cannot. Method: the key service of `test:b` fails, and the backup is read with that KEK alone.
// @module-tag virtual-time
// @module-tag slow
import { expect, test } from "vitest";
import { StrongroomError } from "../../base/errors.ts";
import { leaderOf, TestCluster } from "../../cluster/testing/nodes.ts";
import type { KekProvider } from "../../crypto/kek/provider.ts";
import { certified, eraseNow } from "../../key-management/testing/erasing.ts";
import { fresh, type TestNode } from "../../node/testing/harness.ts";
import { MemoryDisk } from "../../platform/testing/memory-disk.ts";
import { MemoryObjects } from "../../platform/testing/memory-objects.ts";
import { pause, until } from "../../platform/testing/wait.ts";
import { backupAlarms } from "../../servers/admin/doctor/alarms.ts";
import {
  backupOf,
  caughtUp,
  eventsOf,
  examineOnly,
  kekNamed,
  openWithBackup,
  statusOf,
} from "./testing/rig.ts";

const b = kekNamed("test:b").id;
const keepMs = 40_000;
const options = { keks: ["test:a", "test:b"], backupKeepMs: keepMs, backupIntervalMs: 500 };

function secondSite() {
  const destination = new MemoryObjects();
  const service = { isDown: false, delayMs: 0 };
  const openKek = async (spec: string): Promise<KekProvider> => {
    const kek = kekNamed(spec);
    const answer = async (): Promise<void> => {
      if (kek.id !== b) return;
      await pause(service.delayMs);
      if (service.isDown) throw new StrongroomError("KEK_UNAVAILABLE", b);
    };
    return {
      id: kek.id,
      provider: "test",
      wrap: (dek, binding) => answer().then(() => kek.wrap(dek, binding)),
      unwrap: (wrapped, binding) => answer().then(() => kek.unwrap(wrapped, binding)),
      close: () => {},
    };
  };
  const disk = new MemoryDisk();
  const deps = { destination, openKek };
  const open = (more = {}) => openWithBackup(disk, destination, { ...options, ...more }, deps);
  const read = async () => (await examineOnly(new Map(destination.objects), "test:b")).text;
  /** Writes a value, and reads it at the second site once the backup is current. */
  const expectReadable = async (node: TestNode, value: string): Promise<void> => {
    await node.run("set", "key", value);
    await caughtUp(node);
    expect(await read()).toContain(value);
  };
  return { service, deps, open, read, expectReadable };
}

async function expectDegraded(node: TestNode): Promise<void> {
  await until(() => statusOf(node).state === "degraded");
  expect(statusOf(node).problem).toMatch(new RegExp(`^.BACKUP_KEY_DEGRADED.*${b}`));
  await pause(70_000);
  expect(statusOf(node).state).toBe("degraded");
  expect(backupAlarms(statusOf(node))).toMatchObject([{ isCritical: true }]);
  expect(eventsOf(node)).toContain("backup-failed");
}

test.for([0, 5000])("backup key: a short outage keeps it (errors after %i ms)", async (delayMs) => {
  const { service, open, expectReadable } = secondSite();
  const node = await open();
  await caughtUp(node);
  Object.assign(service, { isDown: true, delayMs });
  await until(() => statusOf(node).bases === 2);
  expect(node.alarms.join()).toMatch(/backup-failed.*BACKUP_KEY_POSTPONED/);
  await pause(keepMs / 2);
  expect(statusOf(node).problem).toContain("BACKUP_KEY_POSTPONED");
  await expectReadable(node, "during");
  Object.assign(service, { isDown: false, delayMs: 0 });
  await until(() => statusOf(node).problem === "");
  await pause(3 * keepMs);
  expect(statusOf(node)).toMatchObject({ state: "current", problem: "" });
});

test("backup key: a long outage replaces it after the retention period, and heals", async () => {
  const { service, deps, open, read, expectReadable } = secondSite();
  const node = await open();
  await caughtUp(node);
  const first = [...deps.destination.objects.keys()].filter((name) => name.includes("/keys/"));
  service.isDown = true;
  await until(() => statusOf(node).problem !== "");
  await pause(keepMs - 1000);
  expect(statusOf(node).state).toBe("current");
  await pause(keepMs / 4 + 2000);
  expect(statusOf(node).state).toBe("degraded");
  await expectDegraded(node);
  expect(first.filter((name) => deps.destination.objects.has(name))).toEqual([]);
  await expect(read()).rejects.toThrow("no key");
  service.isDown = false;
  await expectReadable(node, "after");
  await pause(1000);
  expect(statusOf(node).problem).toBe("");
});

test("backup key: a slow KEK neither postpones it nor raises an alarm", async () => {
  const { service, open, expectReadable } = secondSite();
  const node = await open();
  service.delayMs = 600;
  await pause(3 * keepMs);
  expect(Date.now() - statusOf(node).oldestMs).toBeLessThan(1.5 * keepMs);
  await expectReadable(node, "slow");
  expect(eventsOf(node)).toEqual([]);
});

test.for(["down", "not configured"])("backup key: a start with a KEK that is %s", async (how) => {
  const { service, open, expectReadable } = secondSite();
  const first = await open();
  await caughtUp(first);
  await first.node.close();
  service.isDown = how === "down";
  const node = await open(service.isDown ? {} : { keks: ["test:a"] });
  await expectDegraded(node);
  service.isDown = false;
  await node.node.keys.configureKeks(options.keks);
  await expectReadable(node, "after");
});

test("backup key: a new leader reports the KEK that it lacks", async () => {
  const { service, deps, expectReadable } = secondSite();
  const cluster = new TestCluster();
  const first = await cluster.open("a", options, deps);
  const second = await cluster.open("b", options, deps);
  await caughtUp(first);
  service.isDown = true;
  await cluster.kill(first);
  await expectDegraded(await leaderOf([second]));
  service.isDown = false;
  await expectReadable(second, "after");
  await second.node.close();
});

test("backup key: a KEK that a rotation has excluded is reported until it is added", async () => {
  const { open, expectReadable } = secondSite();
  const node = await open();
  await caughtUp(node);
  await node.node.keys.rotate(fresh(), "storage", 0, [b]);
  await expectDegraded(node);
  await node.node.keys.addKek(fresh(), "test:b");
  await expectReadable(node, "after");
});

test("backup key: an erasure replaces it, and ends once the KEK is removed", async () => {
  const { service, open } = secondSite();
  const node = await open();
  await node.run("set", "tenant:1", "v");
  await caughtUp(node);
  service.isDown = true;
  await until(() => statusOf(node).problem !== "");
  const erasure = await eraseNow(node, "tenant:");
  await backupOf(node).takeBase();
  await expectDegraded(node);
  await node.node.keys.removeKek(fresh(), b);
  await certified(node, erasure);
  expect(statusOf(node)).toMatchObject({ state: "current", problem: "" });
});

test("backup key: the outage of a sole KEK is reported, because nothing is pruned", async () => {
  const { service, open } = secondSite();
  const node = await open({ keks: ["test:b"] });
  await caughtUp(node);
  service.isDown = true;
  await until(() => statusOf(node).problem.includes("BACKUP_KEY_POSTPONED"));
  service.isDown = false;
  await until(() => statusOf(node).problem === "");
});
