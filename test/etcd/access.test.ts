// Goal: the log works with a user and a password, even after the user's token has become invalid,
// and every refusal is explained.
// Method: a real etcd server that refuses everything else.
// @module-tag etcd

import { expect, test, vi } from "vitest";
import { GrpcConnection, type GrpcTls } from "../../src/platform/net/grpc.ts";
import { systemClock } from "../../src/platform/process/clock.ts";
import { until } from "../../src/platform/testing/wait.ts";
import { ListNode } from "../../src/storage/log/cluster-suite.ts";
import { AccessCheck } from "../../src/storage/log/etcd/client/access-check.ts";
import { EtcdChannel } from "../../src/storage/log/etcd/client/channel.ts";
import { examine } from "../../src/storage/log/etcd/client/maintenance.ts";
import { encodeWatch, method } from "../../src/storage/log/etcd/client/requests.ts";
import { decodeWatch } from "../../src/storage/log/etcd/client/responses.ts";
import { EtcdCluster } from "../support/etcd.ts";
import { createCertificates, manageUsers, requireLogin } from "../support/etcd-access.ts";
import { openTestLog, openTestRoot } from "../support/etcd-log.ts";

test("access: an untrusted certificate is named as the cause", { tags: "openssl" }, async () => {
  const { tls, clientTls } = createCertificates();
  const etcd = await EtcdCluster.start({ tls, clientTls });
  const failure = (tls: GrpcTls): Promise<unknown> => {
    const connection = new GrpcConnection(etcd.endpoints[0], tls);
    const call = connection.unary({ path: "/etcdserverpb.KV/Range", message: [] }, 30_000);
    return call.catch((error: Error) => error.message).finally(() => connection.close());
  };
  expect(await failure({ cert: clientTls.cert, key: clientTls.key })).toMatch(
    /^https:[\d/.:]+ [a-z -]*certificate[a-z ]*$/,
  );
  await etcd.stop();
});

test("access: a user who may only use the cluster's keys, and whose token expires", async () => {
  const etcd = await EtcdCluster.start();
  const root = "/cluster";
  await requireLogin(etcd, root, "secret", "strongroom");
  const servers = { login: { user: "node", password: "secret" } };
  const other = { root: "/other", servers };
  const wrong = { root, servers: { login: { user: "node", password: "no" } } };
  for (const options of [other, wrong, { root }]) {
    const refused = openTestRoot(etcd, options).root.keyring();
    await expect(refused).rejects.toMatchObject({ code: "LOG_ACCESS_DENIED" });
  }
  const nodes: ListNode[] = [];
  for (const nodeId of ["A", "B"])
    nodes.push(new ListNode((await openTestLog(etcd, nodeId, { root, servers })).log));
  const [a, b] = nodes as [ListNode, ListNode];
  await a.follow();
  b.followAlways();
  await a.appendMany(1, 20);
  // A restarted server has forgotten all tokens.
  await etcd.kill(0);
  await etcd.restart();
  await a.appendMany(21, 40);
  await until(() => b.entries.length >= 40);
  expect(b.entries).toEqual(a.entries);
  await Promise.all(nodes.map(({ log }) => log.close()));
  await etcd.stop();
});

const key = Buffer.from("/cluster/key");
const put = (bytes = 1) => ({
  success: [{ kind: "put", key, value: Buffer.alloc(bytes) } as const],
});

async function startWithUser(...flags: string[]) {
  const etcd = await EtcdCluster.start({ flags });
  const login = { user: "node", password: "secret" };
  const servers = {
    connect: (url: string) => new GrpcConnection(url),
    endpoints: etcd.endpoints,
    login,
  };
  const check = new AccessCheck("etcd", servers, systemClock);
  const finding = () =>
    check.run().then(
      () => "none",
      ({ code }) => code,
    );
  return { etcd, finding, channel: new EtcdChannel(check.servers) };
}

test("access: whatever etcd refuses is named, until it is granted", async () => {
  const { etcd, finding, channel } = await startWithUser("--max-request-bytes=10000");
  await channel.transact(put(), 30_000);
  expect(await finding()).toBe("LOG_LOGIN_UNUSED");
  await requireLogin(etcd, "/cluster", "secret", "strongroom");
  await channel.transact(put(), 30_000);
  expect(await finding()).toBe("LOG_MAINTENANCE_DENIED");
  await manageUsers(etcd, "UserGrantRole", "node", "root");
  expect(await finding()).toBe("none");
  await channel.compact(2, 30_000);
  await expect(channel.transact(put(20_000), 30_000)).rejects.toThrow("too large");
  expect(await finding()).toBe("LOG_ETCD_LIMIT");
  await manageUsers(etcd, "UserChangePassword", "node", "another");
  await expect(channel.transact(put(), 30_000)).rejects.toThrow("authentication failed");
  expect(await finding()).toBe("LOG_ACCESS_DENIED");
  channel.close();
  await etcd.stop();
});

test("access: the token of a lost etcd does not keep a channel from its replacement", async () => {
  const { etcd, channel } = await startWithUser();
  for (let n = 0; n < 100; n++) await channel.transact(put(), 30_000);
  await requireLogin(etcd, "/cluster", "secret");
  await channel.transact(put(), 30_000);
  await etcd.interrupt("lose");
  await requireLogin(etcd, "/cluster", "secret");
  await until(() =>
    channel.transact(put(), 2000).then(
      () => true,
      () => false,
    ),
  );
  channel.close();
  await etcd.stop();
});

test("access: a watch whose token has become invalid succeeds at the next attempt", async () => {
  const { etcd, channel } = await startWithUser();
  await requireLogin(etcd, "/cluster", "secret");
  const isCanceled = () =>
    new Promise((resolve, ended) => {
      const message = (bytes: Buffer): void => resolve(decodeWatch(bytes).canceled);
      channel.subscribe(method.watch, encodeWatch({ key }, 1), { message, ended });
    });
  expect(await isCanceled()).toBe(false);
  await manageUsers(etcd, "UserChangePassword", "node", "secret");
  expect(await isCanceled()).toBe(true);
  channel.moveOn();
  expect(await isCanceled()).toBe(false);
  channel.close();
  await etcd.stop();
});

test("access: a health check needs only one connection to a member", async () => {
  const { etcd, channel } = await startWithUser();
  const { servers } = channel;
  await requireLogin(etcd, "/cluster", "secret");
  const connect = vi.fn(servers.connect);
  // A busy machine may exceed the timeout of a check.
  await until(async () => {
    connect.mockClear();
    const { endpoints, members } = await examine({ ...servers, connect }, key, 1);
    return endpoints[0].failure === "" && members.length === 1;
  });
  await etcd.stop();
  expect(connect).toHaveBeenCalledTimes(1);
});
