// Goal: a node only contacts a KMS at startup and for key changes. An outage does not affect a
// running node. A starting node waits for the KMS, unless another KEK opens the data.
// Method: real node processes with a server that implements the HTTP API of Transit, and with a
// SoftHSM token.

import { execFileSync } from "node:child_process";
import { cpSync, mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, expect, test, vi } from "vitest";
import { patternsOf } from "../../src/cli/scan.ts";
import { TransitServer } from "../../src/crypto/kek/vault/testing/server.ts";
import { pause, until } from "../../src/platform/testing/wait.ts";
import { whileOpen } from "../support/in-process.ts";
import { scanData } from "../support/inner-files.ts";
import { untilReady } from "../support/program.ts";
import { Server, temporaryFolder } from "../support/server.ts";
import { expectKeys, put } from "../support/values.ts";

const vaults: TransitServer[] = [];
afterAll(async () => {
  for (const vault of vaults) await vault.close();
});

async function startVault(): Promise<TransitServer> {
  const vault = await new TransitServer().listen();
  vault.mount("|transit").handle("POST", "keys", "strongroom", "", {});
  vaults.push(vault);
  return vault;
}

/**
 * A node with the vault's key as first KEK, and with a key file as second one if `glass` is true.
 */
function nodeOf(vault: TransitServer, glass: boolean): Server {
  const server = new Server({ environment: { VAULT_TOKEN: vault.rootToken } });
  if (glass) server.flags = ["--kek", server.spec];
  server.spec = `vault:${vault.origin}/transit/strongroom`;
  return server;
}

/** A stopped node that has the key `before`, and only the vault's KEK. */
async function stoppedNodeOf(vault: TransitServer): Promise<Server> {
  const server = nodeOf(vault, false);
  vi.stubEnv("VAULT_TOKEN", vault.rootToken);
  await whileOpen(server, () => put(server, "before"));
  return server;
}

test("break-glass: without the vault, the node starts with its other KEK", async () => {
  const vault = await startVault();
  const server = await nodeOf(vault, true).start();
  await put(server, "before");
  await server.kill();
  await vault.close();
  await server.start();
  await expectKeys(server, "before");
  await put(server, "during");
  await server.untilPrinted("kek-unhealthy");
  await expect(server.rotate("storage")).rejects.toThrow(/KEK_UNAVAILABLE/);
  await expectKeys(server, "before", "during");
  await server.kill();
  await vault.listen();
  await server.start();
  await expectKeys(server, "before", "during");
  await server.rotate("storage");
  expect((await server.stop()).status).toBe(0);
});

test("break-glass: a vault that refuses access does not delay other KEKs", async () => {
  const vault = await startVault();
  const server = await nodeOf(vault, true).start();
  await put(server, "before");
  await server.kill();
  vault.revoke(vault.rootToken);
  await server.start();
  await expectKeys(server, "before");
  await server.untilPrinted("KEK_DENIED");
  expect((await server.stop()).status).toBe(0);
});

test("an outage does not affect a running node, and no command contacts the vault", async () => {
  const vault = await startVault();
  const server = await nodeOf(vault, false).start();
  await pause(500);
  const before = vault.requests.length;
  for (let at = 0; at < 50; at++) await put(server, `k${at}`);
  expect(vault.requests.length).toBe(before);
  await vault.fail("hang");
  await put(server, "hanging");
  await vault.calm();
  await vault.close();
  await put(server, "gone");
  await expectKeys(server, "k0", "k49", "hanging", "gone");
  expect((await server.stop()).status).toBe(0);
});

test("a start waits for an unreachable vault, with an alarm, then continues", async () => {
  const vault = await startVault();
  const server = await stoppedNodeOf(vault);
  await vault.close();
  await server.spawn();
  await server.untilPrinted("kek-unavailable");
  await pause(1500);
  expect(server.process?.alive).toBe(true);
  await vault.listen();
  await untilReady(server);
  await expectKeys(server, "before");
  await server.kill();
  // The vault becomes unavailable during the start, after one key was unwrapped.
  await vault.fail("broken", 6, 1);
  await server.spawn();
  await server.untilPrinted("sealed");
  await untilReady(server);
  await expectKeys(server, "before");
  expect((await server.stop()).status).toBe(0);
});

test("a first start also waits, and creates one set of keys", async () => {
  const vault = await startVault();
  await vault.fail("broken", 9, 3);
  const server = nodeOf(vault, false);
  await server.spawn();
  await server.untilPrinted("kek-unavailable");
  await untilReady(server);
  await put(server, "first");
  await server.kill();
  await server.start();
  await expectKeys(server, "first");
  expect((await server.stop()).status).toBe(0);
});

test("a waiting start can be stopped, and a kill does no harm", async () => {
  const vault = await startVault();
  const server = await stoppedNodeOf(vault);
  await vault.close();
  await server.spawn();
  await server.untilPrinted("kek-unavailable");
  const ended = await server.stop();
  expect(ended.status, ended.output).toBe(0);
  await server.spawn();
  await server.untilPrinted("kek-unavailable");
  await server.kill();
  await vault.listen();
  await whileOpen(server, () => expectKeys(server, "before"));
});

test("a refusal of the vault fails the library with its code, but a server waits", async () => {
  const vault = await startVault();
  const server = await stoppedNodeOf(vault);
  for (const [fault, code] of [
    ["denied", "KEK_DENIED"],
    ["missing", "KEK_NOT_FOUND"],
    ["disabled", "KEK_DISABLED"],
    ["garbage", "KEK_REFUSED"],
  ] as const) {
    await vault.fail(fault);
    await expect(whileOpen(server)).rejects.toThrow(`[${code}]`);
  }
  await server.spawn();
  await server.untilPrinted("startup is waiting: [KEK_REFUSED]");
  await vault.calm();
  await untilReady(server);
  await expectKeys(server, "before");
  expect((await server.stop()).status).toBe(0);
});

test("systemd hears why a node waits, and SIGHUP repeats a rejected login", async () => {
  const vault = await startVault();
  const folder = temporaryFolder();
  const notifier = `#!/bin/sh\necho "$@" >>"$NOTIFY_SOCKET"\n`;
  writeFileSync(join(folder, "systemd-notify"), notifier, { mode: 0o700 });
  const messages = join(folder, "messages");
  writeFileSync(messages, "");
  const PATH = `${folder}:${process.env.PATH}`;
  const environment = { NOTIFY_SOCKET: messages, PATH, VAULT_SECRET_ID: "secret" };
  const server = new Server({ environment });
  server.spec = `${nodeOf(vault, false).spec}?auth=approle&role=role`;
  // A new database does not wait.
  expect(await server.refused()).toMatchObject({ status: 78 });
  vault.logins.set("role", "secret");
  await (await server.start()).stop();
  vault.logins.clear();
  await server.spawn();
  const told = (): string => readFileSync(messages, "utf8");
  await until(() => told().split("--status=startup is waiting: [KEK_DENIED]").length > 3);
  expect(vault.failedLogins.get("role")).toBe(1);
  vault.logins.set("role", "secret");
  server.process?.signal("SIGHUP");
  await until(() => told().endsWith("--ready --status=\n"));
  await server.stop();
  // Neither does a mistyped key.
  server.spec = server.spec.replace("?", "x?");
  expect(await server.refused()).toMatchObject({ status: 78 });
});

test("the token is in no file and in no output", async () => {
  const vault = await startVault();
  const server = await nodeOf(vault, true).start();
  await put(server, "before");
  const { output } = await server.stop();
  expect(output).not.toContain(vault.rootToken);
  const found = await scanData(server, patternsOf([vault.rootToken]));
  expect(found.findings).toEqual([]);
  const seen = await server.run("verify", "--kek", `file:${server.kek}`);
  expect(seen.status, seen.output).toBe(0);
});

test("pkcs11: a node with a key in a token survives kill and restart", {
  tags: ["addon", "softhsm"],
}, async () => {
  const folder = temporaryFolder();
  const environment = tokenIn(folder);
  const server = new Server({ environment });
  const module = "module-path=/usr/lib/softhsm/libsofthsm2.so";
  const pin = `pin-source=file:${join(folder, "pin")}`;
  server.spec = `pkcs11:token=strongroom;object=kek?${module}&${pin}`;
  const tokens = join(folder, "tokens");
  const kept = join(folder, "kept");
  cpSync(tokens, kept, { recursive: true });
  await server.start();
  await put(server, "before");
  await server.kill();
  // A token survives a killed process, but the files of SoftHSM may not: a login truncates one to
  // rewrite it.
  rmSync(tokens, { recursive: true });
  cpSync(kept, tokens, { recursive: true });
  await server.start();
  await expectKeys(server, "before");
  await server.stop();
  writeFileSync(join(folder, "pin"), "0000");
  await server.spawn();
  await server.untilPrinted("it is not tried again");
  writeFileSync(join(folder, "pin"), "73501964");
  await untilReady(server);
  expect((await server.stop()).status).toBe(0);
});

function tokenIn(folder: string): Record<string, string> {
  mkdirSync(join(folder, "tokens"), { mode: 0o700 });
  const configuration = join(folder, "softhsm2.conf");
  writeFileSync(configuration, `directories.tokendir = ${join(folder, "tokens")}\n`);
  writeFileSync(join(folder, "pin"), "73501964", { mode: 0o600 });
  const environment = { SOFTHSM2_CONF: configuration };
  const options = { env: { ...process.env, ...environment }, stdio: "ignore" } as const;
  const pins = ["--so-pin", "12345678", "--pin", "73501964"];
  const make = ["--init-token", "--free", "--label", "strongroom", ...pins];
  execFileSync("softhsm2-util", make, options);
  const login = ["--module", "/usr/lib/softhsm/libsofthsm2.so", "--login", "--pin", "73501964"];
  const key = ["--keygen", "--key-type", "AES:32", "--label", "kek"];
  execFileSync("pkcs11-tool", [...login, "--token-label", "strongroom", ...key], options);
  return environment;
}
