// Goal: an operator can change KEKs, certificates and the log level of a running node without a
// restart, and nobody else can. SIGHUP never stops a node.
// Method: a real node with a configuration file, SIGHUP and the command line.

import { X509Certificate } from "node:crypto";
import { once } from "node:events";
import { chmodSync, copyFileSync, readFileSync, renameSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { connect as connectTls } from "node:tls";
import { expect, test } from "vitest";
import { NodeDisk } from "../../src/platform/disk/disk.ts";
import { pause } from "../../src/platform/testing/wait.ts";
import { findNode } from "../../src/servers/admin/client.ts";
import { freePort, Server, stateDir, writeKek } from "../support/server.ts";
import { expectKeys, put } from "../support/values.ts";

async function printed(server: Server, text: RegExp): Promise<void> {
  await expect.poll(() => server.process?.output ?? "").toMatch(text);
}

test("reload: after SIGHUP, KEKs from the configuration can be added, and no others", async () => {
  const server = new Server();
  const file = join(server.folder, "strongroom.conf");
  const spare = join(server.folder, "spare");
  writeKek(spare);
  writeFileSync(file, "# KEKs\n", { mode: 0o600 });
  server.flags = ["--config", file];
  await server.start();
  await put(server, "before");
  const add = () => server.run("keys", "rewrap", "--add", `file:${spare}`);
  const refused = await add();
  expect([refused.status, refused.output]).toEqual([1, expect.stringMatching(/KEK_NOT_ALLOWED/)]);
  for (const [text, mode, code] of [
    [`kek file:${spare}\nprot 1\n`, 0o600, /CONFIG_INVALID/],
    [`kek file:${spare}\n`, 0o666, /CONFIG_UNSAFE/],
  ] as const) {
    writeFileSync(file, text);
    chmodSync(file, mode);
    server.process?.signal("SIGHUP");
    await printed(server, code);
    expect((await add()).output).toMatch(/KEK_NOT_ALLOWED/);
  }
  chmodSync(file, 0o600);
  server.process?.signal("SIGHUP");
  await printed(server, /was reloaded/);
  expect((await add()).output).toMatch(/added KEK local:/);
  expect((await server.stop()).status).toBe(0);
  // The configuration file also contains the spare KEK at the next start, and this KEK alone opens
  // the data.
  renameSync(server.kek, `${server.kek}.gone`);
  await server.start();
  await expectKeys(server, "before");
  expect((await server.stop()).status).toBe(0);
});

test("reload: /readyz reports a deleted key file while the node runs", async () => {
  const server = await new Server().start();
  await put(server, "before");
  const { url } = findNode(new NodeDisk(), stateDir, server.dataDir);
  const ready = async () => (await (await fetch(`${url}/readyz`)).json()) as { warnings: string[] };
  expect((await ready()).warnings).toEqual([]);
  const key = readFileSync(server.kek);
  renameSync(server.kek, `${server.kek}.gone`);
  const result = await server.run("keys", "rewrap");
  expect([result.status, result.output]).toEqual([3, expect.stringMatching(/KEK_MISSING/)]);
  expect((await ready()).warnings.join()).toMatch(/no KEK can open all data after a restart/);
  expect(await (await fetch(`${url}/metrics`)).text()).toMatch(/kek_lost\{[^}]*\} 1/);
  writeKek(server.kek, key);
  await expect.poll(async () => (await ready()).warnings).toEqual([]);
  expect((await server.stop()).status).toBe(0);
});

test("reload: SIGHUP does not end a node that is still starting", async () => {
  const server = new Server({ environment: { VAULT_TOKEN: "none" } });
  // Nothing listens on this port, so the start waits for the service.
  server.spec = `vault:http://127.0.0.1:${await freePort()}/transit/strongroom`;
  await server.spawn();
  await printed(server, /kek-unavailable/);
  server.process?.signal("SIGHUP");
  await pause(500);
  expect(server.process?.alive).toBe(true);
  expect((await server.stop()).status).toBe(0);
});

const pem = (path: string) => new URL(`../../src/${path}`, import.meta.url).pathname;
const first = {
  cert: pem("servers/net/testdata/cert.pem"),
  key: pem("servers/net/testdata/key.pem"),
};
const second = {
  cert: pem("servers/admin/testdata/server.pem"),
  key: pem("servers/admin/testdata/server.key.pem"),
};

async function shownCertificate(port: number): Promise<string> {
  const socket = connectTls({ port, host: "127.0.0.1", rejectUnauthorized: false });
  await once(socket, "secureConnect");
  const { fingerprint256 } = socket.getPeerX509Certificate() as X509Certificate;
  socket.destroy();
  return fingerprint256;
}

test("reload: SIGHUP reads the certificates of both ports and the log level again", async () => {
  const server = new Server();
  const [file, cert, key] = ["strongroom.conf", "cert", "key"].map((name) =>
    join(server.folder, name),
  ) as [string, string, string];
  const install = (from: typeof first): void => {
    copyFileSync(from.cert, cert);
    copyFileSync(from.key, key);
  };
  const tlsPort = await freePort();
  const common = `tls-port ${tlsPort}\ntls-cert ${cert}\ntls-key ${key}\n`;
  const admin = `admin-tls-cert ${cert}\nadmin-tls-key ${key}\n`;
  writeFileSync(file, `${common}${admin}`, { mode: 0o600 });
  install(first);
  server.flags = ["--config", file];
  await server.start();
  const { url } = findNode(new NodeDisk(), stateDir, server.dataDir);
  const shown = () => Promise.all([tlsPort, Number(new URL(url).port)].map(shownCertificate));
  const expected = ({ cert: path }: typeof first) => {
    const { fingerprint256 } = new X509Certificate(readFileSync(path));
    return [fingerprint256, fingerprint256];
  };
  expect(await shown()).toEqual(expected(first));
  // A certificate without its key changes nothing.
  copyFileSync(second.cert, cert);
  server.process?.signal("SIGHUP");
  await printed(server, /TLS_INVALID/);
  expect(await shown()).toEqual(expected(first));
  install(second);
  writeFileSync(file, `${common}${admin}log-level warn\nmaxclients 5\n`);
  server.process?.signal("SIGHUP");
  await printed(server, /"settings":\["maxclients"\],"msg":"these changes need a restart"/);
  expect(await shown()).toEqual(expected(second));
  // Commands accept the new certificate of the admin port.
  expect((await server.status()).state).toBe("serving");
  const { status, output } = await server.stop();
  expect([status, output]).toEqual([0, expect.not.stringMatching(/"stopping"/)]);
});

test("reload: SIGHUP does not end a node under nohup or without its terminal", async () => {
  // script(1) runs the node on a terminal, which closes when script(1) is killed.
  const terminal = ["sh", "-c", 'exec script -qec "$*" /dev/null', "sh"];
  for (const prefix of [["nohup"], terminal]) {
    const server = await new Server({ prefix, withoutLauncher: true }).start();
    const client = await server.client();
    const pid = Number(/process_id:(\d+)/.exec(String(await client.call("INFO", "server")))?.[1]);
    if (prefix === terminal) server.process?.signal("SIGKILL");
    process.kill(pid, "SIGHUP");
    await pause(500);
    expect(await client.call("PING"), prefix[0]).toBe("PONG");
    process.kill(pid, "SIGTERM");
    await expect.poll(() => client.call("PING").catch(() => "ended")).toBe("ended");
    client.close();
  }
});
