// Goal: the log works with TLS, client certificates, a user and a password, even after the user's
// token has become invalid.
// Method: a real etcd server that refuses everything else.
// @module-tag etcd

import { expect, test } from "vitest";
import { GrpcConnection, type GrpcTls } from "../../src/platform/net/grpc.ts";
import { until } from "../../src/platform/testing/wait.ts";
import { ListNode } from "../../src/storage/log/cluster-suite.ts";
import { EtcdCluster } from "../support/etcd.ts";
import { createCertificates, requireLogin } from "../support/etcd-access.ts";
import { openTestLog, openTestRoot } from "../support/etcd-log.ts";

test("access: TLS with client certificates", { tags: "openssl" }, async () => {
  const { tls, clientTls } = createCertificates();
  const etcd = await EtcdCluster.start({ tls, clientTls });
  const { log } = await openTestLog(etcd, "A", { servers: { tls: clientTls } });
  const node = new ListNode(log);
  await node.follow();
  await node.appendMany(1, 20);
  await log.close();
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
  await requireLogin(etcd, root, "secret");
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
