// Goal: a member that has lost its data returns under a new id, and changes exclude each other.
// Method: the etcd of `npm run cluster`, without nodes.
// @module-tag etcd
import { readFileSync, renameSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, expect, test } from "vitest";
import { EtcdMembers } from "../../scripts/cluster/etcd.ts";
import { Services } from "../../scripts/cluster/services.ts";
import { retry } from "../../src/base/retry.ts";
import { systemRandom } from "../../src/platform/crypto/random.ts";
import { GrpcConnection } from "../../src/platform/net/grpc.ts";
import { systemClock } from "../../src/platform/process/clock.ts";
import { keepAliveTime } from "../../src/platform/process/scheduler.ts";
import { until } from "../../src/platform/testing/wait.ts";
import { EtcdChannel } from "../../src/storage/log/etcd/client/channel.ts";
import { transactWithRetries } from "../../src/storage/log/etcd/client/retry.ts";
import { MemberList } from "../../src/storage/log/etcd/members/member-list.ts";
import type { ListedProcess } from "../support/cluster.ts";
import { freePort, temporaryFolder } from "../support/server.ts";

const folder = temporaryFolder();
const ports = () => Promise.all([1, 2, 3].map(freePort));
const etcd = new EtcdMembers(folder, { etcd: await ports(), etcdPeers: await ports() });
const services = new Services(folder);
const servers = { connect: (url: string) => new GrpcConnection(url), endpoints: etcd.urls };
let nowMs = 0;
const clock = { ...systemClock, monotonicMs: () => nowMs };
const list = new MemberList(servers, { clock, random: systemRandom });
const eventually = <T>(work: () => Promise<T>) => retry(keepAliveTime, { backoff: 100 }, work);
const members = () => eventually(() => list.read());

beforeAll(async () => {
  for (const service of etcd.services) void services.run(service);
  await etcd.ready();
  await until(async () => (await members()).every(({ clientUrl }) => clientUrl !== ""));
});

afterAll(async () => {
  list.close();
  await services.stop();
});

test("members: one that has lost its data becomes a voter under a new id", async () => {
  const before = (await members()).map(({ id }) => id);
  const listed = JSON.parse(readFileSync(join(folder, "cluster.json"), "utf8"));
  const { pid, dataDir }: ListedProcess = listed.processes[0];
  process.kill(pid, "SIGKILL");
  renameSync(dataDir, `${dataDir}.lost`);
  const isNew = ({ id }: { id: string }): boolean => !before.includes(id);
  await until(async () => (await members()).some((one) => isNew(one) && !one.isLearner));
  expect((await members()).map(isNew).sort()).toEqual([false, false, true]);
});

test("members: a change waits for another's lock to expire, and never drops a voter", async () => {
  const channel = new EtcdChannel(servers);
  const key = Buffer.from("strongroom-member-lock");
  const put = { kind: "put", key, value: Buffer.from("other") } as const;
  await transactWithRetries(channel, keepAliveTime, { success: [put] });
  channel.close();
  const [{ id, peerUrl }] = await members();
  await expect(eventually(() => list.removeSpare(id))).rejects.toThrow("MACHINE_IS_VOTER");
  const replace = () => list.advance({ peerUrl, replaces: id, hasStore: true, wasAdded: false });
  const outcome = () => replace().then(({ kind }) => kind, String);
  await until(async () => (await outcome()).includes("another change of members is in progress"));
  const isListed = async () => (await members()).some((one) => one.id === id);
  expect(await isListed()).toBe(true);
  nowMs += 15_000;
  await eventually(replace);
  await until(async () => !(await isListed()));
});
