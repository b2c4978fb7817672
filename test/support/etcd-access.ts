/**
 * Certificates and users for a real etcd.
 * @module
 */

import { execFileSync } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { GrpcConnection } from "../../src/platform/net/grpc.ts";
import { EtcdChannel } from "../../src/storage/log/etcd/client/channel.ts";
import { MessageWriter } from "../../src/storage/log/etcd/client/protobuf.ts";
import type { EtcdCluster } from "./etcd.ts";
import { temporaryFolder } from "./server.ts";

/**
 * Creates a CA, and certificates for the server and a client.
 * @returns the options of `EtcdCluster.start`, and the paths of the client's files.
 */
export function createCertificates() {
  const folder = temporaryFolder();
  const run = (...args: string[]): void => {
    execFileSync("openssl", args, { cwd: folder, stdio: "ignore" });
  };
  const key = ["-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-days", "90"];
  run("req", "-x509", ...key, "-keyout", "ca.key", "-out", "ca.pem", "-subj", "/CN=test");
  writeFileSync(join(folder, "names"), "subjectAltName=IP:127.0.0.1");
  for (const name of ["server", "client"]) {
    run("req", ...key, "-keyout", `${name}.key`, "-out", `${name}.csr`, "-subj", `/CN=${name}`);
    const ca = ["-CA", "ca.pem", "-CAkey", "ca.key", "-CAcreateserial", "-extfile", "names"];
    run("x509", "-req", "-in", `${name}.csr`, ...ca, "-out", `${name}.pem`, "-days", "90");
  }
  const filesOf = (name: string) => ({
    ca: join(folder, "ca.pem"),
    cert: join(folder, `${name}.pem`),
    key: join(folder, `${name}.key`),
  });
  const clientFiles = filesOf("client");
  const pem = (name: keyof typeof clientFiles): string => readFileSync(clientFiles[name], "utf8");
  const clientTls = { ca: pem("ca"), cert: pem("cert"), key: pem("key") };
  return { tls: filesOf("server"), clientTls, clientFiles };
}

function text(...fields: string[]): MessageWriter {
  const message = new MessageWriter();
  for (const [n, field] of fields.entries()) message.data(n + 1, Buffer.from(field));
  return message;
}

/** Calls a method of etcd's Auth service, after `requireLogin` in an etcd without TLS. */
export async function manageUsers({ endpoints }: EtcdCluster, name: string, ...fields: string[]) {
  const login = { user: "root", password: "root" };
  const channel = new EtcdChannel({ connect: (url) => new GrpcConnection(url), endpoints, login });
  await channel
    .call(`/etcdserverpb.Auth/${name}`, text(...fields), 30_000)
    .finally(() => channel.close());
}

/**
 * Turns authentication on, with the user `node`.
 * @param role - The guide prescribes `root`. `strongroom` may only use the keys below `root`.
 */
export async function requireLogin(
  etcd: EtcdCluster,
  root: string,
  password: string,
  role: "root" | "strongroom" = "root",
) {
  const manage = (name: string, message?: MessageWriter) =>
    etcd.call(`/etcdserverpb.Auth/${name}`, message);
  await manage("UserAdd", text("root", "root"));
  await manage("UserGrantRole", text("root", "root"));
  await manage("UserAdd", text("node", password));
  await manage("RoleAdd", text("strongroom"));
  const permission = new MessageWriter().integer(1, 2).data(2, Buffer.from(`${root}/`));
  permission.data(3, Buffer.from(`${root}0`));
  await manage("RoleGrantPermission", text("strongroom").message(2, permission));
  await manage("UserGrantRole", text("node", role));
  await manage("AuthEnable");
}
