// Goal: when etcd runs out of space, removing the cause is always enough to recover.
// Method: whole nodes on a real etcd with a small quota, which they or other keys fill.
// @module-tag etcd

import { expect, onTestFinished, test } from "vitest";
import { closeAll, leaderOf } from "../../src/cluster/testing/nodes.ts";
import { fresh, type TestNode } from "../../src/node/testing/harness.ts";
import { pause, until } from "../../src/platform/testing/wait.ts";
import { healthPages } from "../../src/servers/admin/health.ts";
import { isFull } from "../../src/storage/log/etcd/client/channel.ts";
import {
  encodeTransaction,
  method,
  type Operation,
} from "../../src/storage/log/etcd/client/requests.ts";
import { EtcdCluster } from "../support/etcd.ts";
import { EtcdNodes } from "../support/etcd-nodes.ts";

const quotaBytes = 16 << 20;
const value = Buffer.alloc(100_000, "v");
const options = { flushIntervalMs: 100, segmentBytes: 4 << 20 };

async function smallEtcd(): Promise<EtcdCluster> {
  const quick = ["--heartbeat-interval=20", "--election-timeout=100"];
  const etcd = await EtcdCluster.start({
    flags: [...quick, `--quota-backend-bytes=${quotaBytes}`, "--backend-batch-interval=5ms"],
  });
  onTestFinished(() => etcd.stop());
  return etcd;
}

function groupIn(etcd: EtcdCluster, storesMin = 2): EtcdNodes {
  return Object.assign(new EtcdNodes(etcd), { limits: { quotaBytes, storesMin } });
}

/** Writes as a front end does: it waits while the engine is busy. */
async function write({ node, run }: TestNode): Promise<string> {
  await until(() => !node.engine.busy);
  return run("set", "k", value);
}

const isWritten = async (node: TestNode): Promise<boolean> => (await write(node)) === "+OK\r\n";

test("half full: a lone node refuses writes, until a second one joins", async () => {
  const etcd = await smallEtcd();
  const lone = groupIn(etcd);
  const other = groupIn(etcd, 1);
  const a = await leaderOf([await lone.open("a", options)]);
  const x = await leaderOf([await other.open("x", options)]);
  await until(() => a.node.metrics().cluster?.usedShare !== 0);
  await until(async () => (await write(a)).includes("[LOG_NOT_TRUNCATED]"));
  expect(a.node.status().writesRefused).toMatch(/only 1 of the 2 nodes/);
  expect(await a.run("strlen", "k")).toBe(`:${value.length}\r\n`);
  expect(await x.run("set", "other", "group")).toBe("+OK\r\n");
  const readiness = healthPages(a.node, () => true)["/readyz"];
  await until(async () => /"ready".*LOG_NOT_TRUNCATED/.test(`${(await readiness()).text}`));
  const b = await lone.open("b", options);
  await until(() => isWritten(a));
  await closeAll([a, b, x]);
});

test("one copy: a lone node writes more than the quota, but not in one request", async () => {
  const a = await leaderOf([await groupIn(await smallEtcd(), 1).open("a", options)]);
  await until(() => a.node.metrics().cluster?.usedShare !== 0);
  for (let bytes = 0; bytes < 1.2 * quotaBytes; bytes += value.length)
    await until(() => isWritten(a));
  expect(await a.run("set", "k", Buffer.alloc(quotaBytes))).toContain("[LOG_ETCD_SPACE]");
  await a.node.close();
});

test("full: a lone node ends the alarm once other keys are gone, also at its start", async () => {
  const etcd = await smallEtcd();
  const run = (operation: Operation) =>
    etcd.call(method.transaction, encodeTransaction({ success: [operation] }));
  const group = groupIn(etcd);
  const first = await leaderOf([await group.open("a", options)]);
  await first.run("set", "kept", "1");
  let count = 0;
  await until(() =>
    run({ kind: "put", key: Buffer.from(`junk/${count++}`), value: Buffer.alloc(500_000) }).then(
      () => false,
      isFull,
    ),
  );
  await until(async () => {
    const alarms = (await first.node.cluster?.examine())?.storage.alarms;
    return alarms?.[0]?.member === "etcd-1" && alarms[0].kind === "NOSPACE";
  });
  await group.kill(first);
  const starting = group.open("a", options);
  await run({ kind: "delete", key: Buffer.from("junk/"), end: Buffer.from("junk0") });
  const a = await leaderOf([await starting]);
  await until(() => isWritten(a));
  expect(await a.run("get", "kept")).toBe("$1\r\n1\r\n");
  await a.node.close();
});

test("one member: its log key and its storage key can be retired", async () => {
  const a = await leaderOf([await groupIn(await smallEtcd()).open("a")]);
  await a.run("set", "k", "v");
  const { keys } = a.node;
  const old = a.node.status().active;
  for (const purpose of ["log", "storage"] as const) await a.node.rotate(purpose);
  await a.run("del", "k");
  await keys.retire(fresh(), old.log);
  await keys.startRewrite(fresh(), old.storage, 0);
  const stateOf = (id: number) => a.node.status().keys.find((key) => key.id === id);
  await until(() => stateOf(old.storage)?.bytes === 0);
  await keys.retire(fresh(), old.storage);
  expect([old.log, old.storage].map((id) => stateOf(id)?.state)).toEqual(["retired", "retired"]);
  await a.node.close();
});

test("a stopped node needs a snapshot only after etcd has been short of space", async () => {
  const cluster = groupIn(await smallEtcd());
  const a = await leaderOf([await cluster.open("a", options)]);
  const b = await cluster.open("b", options);
  await (await cluster.open("c", options)).node.close();
  const copiesAfter = async (isEnough: (first: number, writes: number) => boolean) => {
    for (let writes = 0; !isEnough(a.node.status().log.first, writes); writes++) {
      await write(a);
      for (const { node } of [b, a]) await node.checkpoint();
      await pause(50);
    }
    const c = await cluster.open("c", options);
    await c.node.close();
    return c.alarms.join().includes("snapshot-received");
  };
  expect(await copiesAfter((_first, writes) => writes === 20)).toBe(false);
  const { last } = a.node.status().log;
  expect(await copiesAfter((first) => first > last + 2)).toBe(true);
  await closeAll([a, b]);
});
