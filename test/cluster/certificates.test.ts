// Goal: a node warns about every certificate that expires soon, and takes a new certificate and a
// new authority on all its ports and for etcd without a restart, even while it awaits a recovery.
// @module-tag etcd
// @module-tag openssl

import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { connect } from "node:tls";
import { expect, test } from "vitest";
import {
  makeCertificate,
  makeExpiringCertificate,
} from "../../src/platform/testing/certificate.ts";
import { until } from "../../src/platform/testing/wait.ts";
import { EtcdCluster } from "../support/etcd.ts";
import { requireLogin } from "../support/etcd-access.ts";
import { freePort, Server, temporaryFolder } from "../support/server.ts";

async function hangUp({ process }: Server): Promise<string> {
  const from = process?.output.length;
  const outcome = () =>
    /configuration was (\w+)/.exec(process?.output.slice(from) ?? "")?.[1] ?? "";
  process?.signal("SIGHUP");
  await until(() => outcome() !== "");
  return outcome();
}

async function handshake(port: number, { cert, key }: { cert: string; key: string }) {
  const socket = connect({ host: "127.0.0.1", port, ca: cert, cert, key });
  await once(socket, "secureConnect");
  socket.destroy();
}

async function expiring(server: Server): Promise<string[]> {
  const { output } = await server.run("health");
  expect(output).toContain("[no-backup]");
  return [...output.matchAll(/ the (.*) expires at /g)].map(([, name]) => name).sort();
}

test("certificates: each one is announced before it expires, and replaced in place", async () => {
  const folder = temporaryFolder();
  const { cert, key, caFile, keyFile } = makeExpiringCertificate(folder, 29);
  const tls = { ca: caFile, cert: caFile, key: keyFile };
  const clientTls = { ca: cert, cert, key };
  const etcd = await EtcdCluster.start({ tls, clientTls });
  await requireLogin(etcd, "/strongroom", "secret");
  const flags =
    `--etcd ${etcd.endpoints[0]} --etcd-user node --founders 1 --copies 1 --sentinel-tls`.split(
      " ",
    );
  for (const use of ["tls", "admin-tls", "etcd"])
    flags.push(...Object.entries(tls).map(([name, path]) => `--${use}-${name}=${path}`));
  const ports: Record<string, number> = {};
  for (const name of ["tls", "sqs-tls", "sentinel", "admin", "peer"]) {
    ports[name] = await freePort();
    flags.push(`--${name}-port=${ports[name]}`);
  }
  const environment = { STRONGROOM_ETCD_PASSWORD: "secret" };
  const server = await new Server({ flags, environment }).start();
  await until(() => server.process?.printed.includes("is ready") === true);
  const ofPorts = ["SQS", "admin", "client", "sentinel"].flatMap((name) => [
    `certificate of the ${name} port`,
    `authority for clients of the ${name} port`,
  ]);
  const ofEtcd = [
    "client certificate for etcd",
    `certificate of the server ${new URL(etcd.endpoints[0]).host}`,
  ];
  expect(await expiring(server)).toEqual([...ofPorts, ...ofEtcd].sort());
  writeFileSync(keyFile, "half written");
  expect(await hangUp(server)).toBe("rejected");

  const renewed = makeCertificate(folder);
  expect(await expiring(server)).toEqual(expect.arrayContaining(ofPorts));
  await etcd.stop();
  Object.assign(clientTls, { ...renewed, ca: renewed.cert });
  await etcd.restart();
  expect(await hangUp(server)).toBe("reloaded");
  for (const name of ["tls", "sqs-tls", "sentinel", "admin"]) await handshake(ports[name], renewed);
  await until(async () => {
    const client = await server.client();
    return (
      (await client
        .send("SET", "a", "1")
        .catch(String)
        .finally(() => client.close())) === "OK"
    );
  });
  expect(await expiring(server)).toEqual([]);

  await server.stop();
  await etcd.interrupt("lose");
  const waiting = await server.spawn();
  await until(() => waiting.printed.includes("is WAITING"));
  const last = makeCertificate(folder);
  expect(await hangUp(server)).toBe("reloaded");
  await handshake(ports.admin, last);
  await Promise.all([server.kill(), etcd.stop()]);
}, 300_000);
