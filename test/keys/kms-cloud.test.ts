// Goal: a node works with a KEK of each cloud: it starts, restarts after a kill, gets a second KEK
// while it serves, and survives the permanent loss of the first one, with no wrapped copy of it
// left in any file.
// Method: real node processes. moto emulates AWS.
// Google and Azure are emulated by servers that follow the documented protocols.
// @module-tag moto
// @module-tag openssl
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, expect, test } from "vitest";
import { AzureKeyServer, principal } from "../../src/crypto/kek/azure/testing/server.ts";
import { GcpKmsServer, serviceAccount } from "../../src/crypto/kek/gcp/testing/server.ts";
import { NodeDisk } from "../../src/platform/disk/disk.ts";
import { makeCertificate } from "../../src/platform/testing/certificate.ts";
import { type AdminClient, connectAdmin, findNode } from "../../src/servers/admin/client.ts";
import { startMoto } from "../support/moto.ts";
import { Server, stateDir, temporaryFolder, writeKek } from "../support/server.ts";
import { expectKeys, put } from "../support/values.ts";

interface Peer {
  /** Value of `--kek`. */
  readonly spec: string;
  readonly environment: Record<string, string>;
  close(): Promise<void>;
}

const peers: Peer[] = [];
afterAll(async () => {
  for (const peer of peers) await peer.close();
});

const clouds: Record<string, (folder: string) => Promise<Peer>> = {
  aws: async () => {
    const environment = { AWS_ACCESS_KEY_ID: "test", AWS_SECRET_ACCESS_KEY: "test" };
    const moto = await startMoto();

    const spec = `aws:${await moto.createKey()}?endpoint=${moto.endpoint}`;
    return { spec, environment, close: () => moto.close() };
  },
  gcp: async (folder) => {
    const server = await new GcpKmsServer().listen();
    const account = join(folder, "account.json");
    writeFileSync(account, serviceAccount(), { mode: 0o600 });
    const spec = `gcp:${server.createKey().name}?endpoint=${server.origin}`;
    const environment = { GOOGLE_APPLICATION_CREDENTIALS: account };
    return { spec, environment, close: () => server.close() };
  },
  azure: async (folder) => {
    mkdirSync(join(folder, "tls"));
    const server = await new AzureKeyServer(makeCertificate(join(folder, "tls"))).listen();
    const environment = {
      AZURE_AUTHORITY_HOST: server.origin,
      AZURE_TENANT_ID: principal.tenant,
      AZURE_CLIENT_ID: principal.client,
      AZURE_CLIENT_SECRET: principal.secret,
    };
    return { spec: server.specOf(server.createKey()), environment, close: () => server.close() };
  },
};

const disk = new NodeDisk();
const adminOf = (server: Server): AdminClient =>
  connectAdmin(findNode(disk, stateDir, server.dataDir));

test.each(Object.entries(clouds))("%s: the full life cycle of a cloud KEK", async (name, open) => {
  const folder = temporaryFolder();
  const peer = await open(folder);
  peers.push(peer);
  const settings = join(folder, "strongroom.conf");
  writeFileSync(settings, "");
  const server = new Server({ environment: peer.environment, flags: ["--config", settings] });
  server.spec = peer.spec;
  await server.start();
  await put(server, "first");
  await server.kill();
  await server.start();
  await expectKeys(server, "first");
  const { keyring } = await adminOf(server).status();
  const cloudId = keyring.keks[0]?.id as string;
  expect(cloudId.startsWith(`${name}:`)).toBe(true);
  const glass = join(folder, "glass.kek");
  writeKek(glass);
  writeFileSync(settings, `kek file:${glass}`);
  server.process?.signal("SIGHUP");
  await expect.poll(() => server.process?.output).toMatch(/was reloaded/);
  const { kekId } = await adminOf(server).addKek({ spec: `file:${glass}` });
  await put(server, "second");
  await adminOf(server).rotateKey({ purpose: "storage" });
  await server.kill();
  await peer.close();
  server.flags = ["--kek", `file:${glass}`];
  await server.start();
  await expectKeys(server, "first", "second");
  await adminOf(server).removeKek({ kekId: cloudId });
  await put(server, "third");
  await server.stop();
  server.spec = `file:${glass}`;
  server.flags = [];
  await server.start();
  await expectKeys(server, "first", "second", "third");
  const after = (await adminOf(server).status()).keyring;
  expect(after.keks).toMatchObject([{ id: kekId, healthy: true }]);
  for (const { kekIds } of after.keys) expect(kekIds).toEqual([kekId]);
  expect((await server.stop()).status).toBe(0);
});
