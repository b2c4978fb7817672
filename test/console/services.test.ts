// Goal: the Backups and Encryption pages tell the truth about a real bucket and a real Vault.
// Method: Chromium drives the pages of one node, with its KEK in Vault and its backup in MinIO.
// The copied restore commands are run in a shell.
// @module-tag chromium
// @module-tag minio
// @module-tag vault
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, expect, test } from "vitest";
import { NodeDisk } from "../../src/platform/disk/disk.ts";
import type { ObjectStore } from "../../src/platform/objects/objects.ts";
import { until } from "../../src/platform/testing/wait.ts";
import { type AdminClient, connectAdmin, findNode } from "../../src/servers/admin/client.ts";
import { adminUrl, Visitor } from "../support/browser.ts";
import { DataPage } from "../support/data-page.ts";
import { type Minio, startMinio } from "../support/minio.ts";
import { program } from "../support/program.ts";
import type { Client } from "../support/resp.ts";
import { freePort, Process, root, Server, stateDir, temporaryFolder } from "../support/server.ts";

let minio: Minio;
let vaultUrl: string;
let objects: ObjectStore;
let firstParts: string[];
/** The credentials, but no address. */
let environment: Record<string, string>;
let server: Server;
let admin: AdminClient;
let redis: Client;
let operator: Visitor;

async function vault(path: string, body: object = {}): Promise<void> {
  const request = { method: "POST", headers: { "x-vault-token": "root" } };
  const response = await fetch(`${vaultUrl}/v1/${path}`, {
    ...request,
    body: JSON.stringify(body),
  });
  expect(response.ok, await response.text()).toBe(true);
}

async function startVault(): Promise<void> {
  const address = `127.0.0.1:${await freePort()}`;
  const flags = [
    "-dev-no-store-token",
    "-dev-root-token-id=root",
    `-dev-listen-address=${address}`,
  ];
  await new Process([
    join(root, ".conda/vault/bin/vault"),
    "server",
    "-dev",
    ...flags,
  ]).untilPrinted("Root Token");
  vaultUrl = `http://${address}`;
  await vault("sys/mounts/transit", { type: "transit" });
  await vault("transit/keys/kek");
}

function nodeWith(options: { flags?: string[]; dataDir?: string }): Server {
  const node = new Server({ environment, ...options });
  node.spec = `vault:${vaultUrl}/transit/kek`;
  return node;
}

async function write(value: string): Promise<void> {
  await redis.call("SET", "state", value);
  await until(async () => {
    const { backup, appliedIndex } = (await admin.status()).node;
    return backup?.state === "current" && backup.shippedIndex === appliedIndex;
  });
}

const dataParts = async () =>
  (await objects.list("")).map(({ name }) => name).filter((name) => name.includes("/data/"));

const command = () => operator.page.getByRole("figure", { name: "the restore command" });

/** Runs the command that the page shows. @returns the restored value. */
async function restore(): Promise<unknown> {
  const folder = temporaryFolder();
  const shown = await command().locator("code").innerText();
  const script = `strongroom() { "${process.execPath}" "${program}" "$@"; }; ${shown}`;
  const { status, output } = await new Process(["sh", "-c", script], { folder, environment }).ended;
  expect(status, output).toBe(0);
  const restored = await nodeWith({ dataDir: join(folder, "restored") }).start();
  const client = await restored.client();
  const value = await client.call("GET", "state").finally(() => client.close());
  await restored.kill();
  return value;
}

beforeAll(async () => {
  [minio] = await Promise.all([startMinio(), startVault()]);
  const { AWS_ENDPOINT_URL: endpoint, ...credentials } = minio.environment;
  environment = { ...credentials, VAULT_TOKEN: "root" };
  const destination = `${await minio.bucket()}/db`;
  objects = minio.open(destination);
  server = nodeWith({ flags: ["--backup", destination, "--backup-endpoint", endpoint] });
  await server.start();
  admin = connectAdmin(findNode(new NodeDisk(), stateDir, server.dataDir));
  redis = await server.client();
  await write("first");
  firstParts = await dataParts();
  operator = await Visitor.operator(server.dataDir);
});
afterAll(async () => {
  redis?.close();
  objects?.close();
  await minio?.close();
});

test("backups: both ends of the slider can be restored", async () => {
  await operator.go("Backups");
  const slider = operator.page.getByRole("slider");
  const { periods } = (await admin.listBackup()).timelines[0];
  await slider.press("Home");
  await operator.sees(`--time ${new Date(periods[0].fromMs).toISOString().replace(".000", "")}`);
  await slider.press("End");
  await expect
    .poll(() => command().innerText())
    .toMatch(/--backup-endpoint.*--kek vault:.*--time/s);
  await operator.press("Newest state");
  expect(await restore()).toBe("first");
});

test("backups: a user who may only watch gets no KEK, and cannot verify", async () => {
  await redis.call("ACL", "SETUSER", "watcher", "on", ">secret", "+info");
  const watcher = await Visitor.at(adminUrl(server.dataDir));
  await watcher.logIn("watcher", "secret");
  await watcher.go("Backups");
  await watcher.sees("--kek KEK");
  await watcher.page.getByRole("button", { name: "Verify in full", disabled: true }).waitFor();
  await watcher.go("Encryption");
  for (const name of ["Check now", "Rotate key 1", "Erase keys"])
    await watcher.page.getByRole("button", { name, disabled: true }).waitFor();
  await watcher.close();
});

test("encryption: a proof names the backup that holds a key, and the remedy", async () => {
  const { dialog, page } = operator;
  await operator.go("Encryption");
  await operator.press("Rotate key 1");
  await operator.press("Rotate", dialog);
  await operator.press("Rewrite key 1");
  await operator.press("Rewrite", dialog);
  await expect.poll(async () => (await admin.getStatus()).keyring.rewrites[0]?.state).toBe("done");
  await operator.press("Retire key 1");
  await new DataPage(operator).confirm("key 1", "Retire");
  await operator.press("Retired");
  const [file] = await Promise.all([
    page.waitForEvent("download"),
    operator.press("Proof of key 1"),
  ]);
  expect(JSON.parse(readFileSync(await file.path(), "utf8"))).toMatchObject({ clean: false });
  const shown = await page.getByRole("region", { name: "Proof" }).innerText();
  expect(shown).toMatch(/NOT CLEAN.*backup: \d+ found.*strongroom backup prune --before now/s);
  await operator.inspect("proof");
});

test("backups: no command is offered for a time that Verify has found broken", async () => {
  // The retirement has begun a second base, which shares no data with the first.
  await until(async () => (await admin.listBackup()).timelines[0].baseMs.length === 2);
  await write("second");
  const lost = (await dataParts()).find((name) => !firstParts.includes(name)) as string;
  const bytes = (await objects.get(lost)) as Buffer;
  await objects.delete(lost);
  await operator.go("Backups");
  // Earlier toasts would cover the button for a while.
  await operator.page.reload();
  await command().waitFor();
  await operator.press("Verify");
  await operator.sees("BACKUP_OBJECT_MISSING");
  expect(await command().count()).toBe(0);
  await operator.sees("The backup of the newest state is corrupted");
  await operator.page.reload();
  await operator.sees("The backup of the newest state is corrupted");
  expect(await command().count()).toBe(0);
  await operator.go("Overview");
  await operator.sees("Corrupted; see Backups");
  await operator.go("Backups");
  await operator.sees("The backup of the newest state is corrupted");
  await operator.inspect("backups-corrupted");
  await operator.press("Use the nearest");
  expect(await restore()).toBe("first");
  await objects.create(lost, bytes);
  await operator.press("Newest state");
  await operator.press("Verify in full");
  await operator.sees("No corruption was found.");
  await command().waitFor();
});

test("encryption: the proof is clean after its remedy", async () => {
  expect(await server.run("backup", "prune", "--before", "now")).toMatchObject({ status: 0 });
  await operator.go("Encryption");
  await operator.press("Retired");
  await operator.press("Proof of key 1");
  await operator.sees(/^CLEAN: no data is encrypted under the key/);
});

test("encryption: a sealed Vault fails the check and the rotation, with its cause", async () => {
  await operator.press("In use");
  await operator.press("Check now");
  await operator.sees("Every KEK can unwrap its data keys.");
  await vault("sys/seal");
  await operator.press("Check now");
  await operator.sees(/fails.*sealed/, operator.page.getByRole("table", { name: "KEKs" }));
  await operator.press("Rotate key 4");
  await operator.press("Rotate", operator.dialog);
  await operator.sees("KEK_UNAVAILABLE", operator.dialog);
  await operator.press("Cancel", operator.dialog);
  expect((await admin.status()).keyring.active?.storage).toBe(4);
  await operator.go("Backups");
  await operator.sees("KEK_UNAVAILABLE");
  expect([await command().count(), operator.faults]).toEqual([0, []]);
});
