// Goal: the log works with TLS, client certificates, a user and a password, even after the user's
// token has become invalid.
// Method: a real etcd server that refuses everything else.
// @module-tag etcd

import { execFileSync } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { GrpcConnection, type GrpcTls } from "../../src/platform/net/grpc.ts";
import { until } from "../../src/platform/testing/wait.ts";
import { ListNode } from "../../src/storage/log/cluster-suite.ts";
import { MessageWriter } from "../../src/storage/log/etcd/client/protobuf.ts";
import { EtcdCluster } from "../support/etcd.ts";
import { openTestLog, openTestRoot } from "../support/etcd-log.ts";
import { temporaryFolder } from "../support/server.ts";

/** Creates a CA, and certificates for the server and a client. @returns the folder. */
function createCertificates(): string {
  const folder = temporaryFolder();
  const run = (...args: string[]): void => {
    execFileSync("openssl", args, { cwd: folder, stdio: "ignore" });
  };
  const key = ["-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-days", "2"];
  run("req", "-x509", ...key, "-keyout", "ca.key", "-out", "ca.pem", "-subj", "/CN=test");
  writeFileSync(join(folder, "names"), "subjectAltName=IP:127.0.0.1");
  for (const name of ["server", "client"]) {
    run("req", ...key, "-keyout", `${name}.key`, "-out", `${name}.csr`, "-subj", `/CN=${name}`);
    const ca = ["-CA", "ca.pem", "-CAkey", "ca.key", "-CAcreateserial", "-extfile", "names"];
    run("x509", "-req", "-in", `${name}.csr`, ...ca, "-out", `${name}.pem`, "-days", "2");
  }
  return folder;
}

test("access: TLS with client certificates", { tags: "openssl" }, async () => {
  const folder = createCertificates();
  const path = (name: string): string => join(folder, name);
  const pem = (name: string): string => readFileSync(path(name), "utf8");
  const clientTls = { ca: pem("ca.pem"), cert: pem("client.pem"), key: pem("client.key") };
  const tls = { ca: path("ca.pem"), cert: path("server.pem"), key: path("server.key") };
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
  const text = (...fields: string[]): MessageWriter => {
    const message = new MessageWriter();
    for (const [n, field] of fields.entries()) message.data(n + 1, Buffer.from(field));
    return message;
  };
  const manage = (name: string, message?: MessageWriter) =>
    etcd.call(`/etcdserverpb.Auth/${name}`, message);
  await manage("UserAdd", text("root", "root"));
  await manage("UserGrantRole", text("root", "root"));
  await manage("UserAdd", text("node", "secret"));
  await manage("RoleAdd", text("strongroom"));
  const permission = new MessageWriter().integer(1, 2).data(2, Buffer.from("/cluster/"));
  permission.data(3, Buffer.from("/cluster0"));
  await manage("RoleGrantPermission", text("strongroom").message(2, permission));
  await manage("UserGrantRole", text("node", "strongroom"));
  await manage("AuthEnable");

  const root = "/cluster";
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
