// Goal: the console of a single node shows accurate data, does what it offers, and keeps
// unauthenticated clients out.
// Method: Chromium drives the pages of one real node. The command line checks what they produce.
// @module-tag chromium
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { readdirSync, readFileSync, renameSync, statSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { fromBinary, toBinary } from "@bufbuild/protobuf";
import { afterAll, beforeAll, expect, onTestFinished, test } from "vitest";
import { NodeDisk } from "../../src/platform/disk/disk.ts";
import { until } from "../../src/platform/testing/wait.ts";
import { GetStatusResponseSchema } from "../../src/proto/strongroom/admin/v1/admin_pb.ts";
import { type AdminClient, connectAdmin, findNode } from "../../src/servers/admin/client.ts";
import { adminUrl, Visitor } from "../support/browser.ts";
import { program } from "../support/program.ts";
import type { Client } from "../support/resp.ts";
import { Process, runProgram, Server, stateDir, writeKek } from "../support/server.ts";

const server = new Server();
const inFolder = (name: string): string => join(server.folder, name);
const backup = inFolder("the backup");
const spare = inFolder("spare");
let redis: Client;
let admin: AdminClient;
let operator: Visitor;
let printedUrl: string;

async function restart(flags: readonly string[]): Promise<void> {
  redis?.close();
  if (server.process !== null) await server.stop();
  server.flags = ["--kek", `file:${spare}`, "--log-file-bytes", "256kb", ...flags];
  for (const risk of [
    "kek-on-same-disk",
    "backup-on-data-disk",
    "state-on-data-disk",
    "swap",
    "no-password",
    "no-drill",
  ])
    server.flags = [...server.flags, "--accept-risk", risk];
  await server.start();
  admin = connectAdmin(findNode(new NodeDisk(), stateDir, server.dataDir));
  redis = await server.client();
}

// The second of three runs has no backup, which leaves a gap.
beforeAll(async () => {
  writeKek(spare);
  await restart(["--backup", backup]);
  await redis.call("SET", "before", "the gap");
  await restart([]);
  const { appliedIndex } = (await admin.status()).node;
  await redis.call("DEL", "before");
  for (let n = 0; n < 20; n++) await redis.call("SET", `private:${n}`, randomBytes(40_000));
  await redis.call("SAVE");
  await until(async () => (await admin.status()).node.log.first > appliedIndex + 1);
  await restart(["--backup", backup]);
  await until(async () => (await admin.status()).node.backup?.state === "current");
  const opened = await runProgram(["console", "--data-dir", server.dataDir], { BROWSER: "true" });
  [printedUrl] = /http\S+/.exec(opened.output) ?? [""];
  operator = await Visitor.at(`file://${stateDir}/console.html`);
});
afterAll(() => redis?.close());

async function saved(button: string): Promise<string> {
  const [file] = await Promise.all([
    operator.page.waitForEvent("download"),
    operator.press(button),
  ]);
  return file.path();
}

test("console: the command says so if the browser does not start", async () => {
  const words = ["console", "--data-dir", server.dataDir];
  const { output } = await runProgram(words, { BROWSER: "no-such-browser" });
  expect(output).toContain("no-such-browser did not start");
});

test("overview: it has the three answers, and an alarm with its remedy", async () => {
  await operator.sees("health --acknowledge backup-gap");
  expect((await server.run("health", "--acknowledge", "backup-gap")).status).toBe(0);
  await operator.sees("The database is healthy, encrypted and backed up.");
  await expect.poll(() => operator.page.locator(".chart .line").count()).toBeGreaterThan(5);
  expect(await operator.page.getByRole("region", { name: "This node" }).textContent()).toMatch(
    /Keys20Clients/,
  );
  renameSync(spare, `${spare}.away`);
  await operator.go("Encryption");
  await operator.press("Check now");
  await operator.sees("fails");
  await operator.go("Overview");
  await operator.sees("1 of 2 KEKs up");
  await operator.sees("Restore the key file");
  await operator.inspect("overview");
  expect((await server.run("health")).output).toMatch(/^warning +KEK \S+ fails/m);
  renameSync(`${spare}.away`, spare);
  await admin.probeKeks();
});

test("encryption: a key is rotated, rewritten and retired, and its proof is valid", async () => {
  const { dialog, page } = operator;
  await operator.go("Encryption");
  // The keyboard alone is enough.
  await page.getByRole("button", { name: "Rotate key 1" }).press("Enter");
  await dialog.getByRole("button", { name: "Rotate" }).press("Enter");
  await page.getByRole("button", { name: "Rotate key 4" }).waitFor();
  await admin.startRewrite({ keyId: 1, bytesPerSecond: 1 });
  await page.getByRole("progressbar", { name: "Rewriting key 1" }).waitFor();
  await operator.inspect("encryption");
  await operator.press("Cancel");
  await operator.press("Rewrite key 1");
  await operator.press("Rewrite", dialog);
  await expect.poll(async () => (await admin.getStatus()).keyring.rewrites[0].state).toBe("done");
  await operator.press("Retire key 1");
  await dialog.getByRole("textbox").fill("key 2");
  expect(await dialog.getByRole("button", { name: "Retire" }).isDisabled()).toBe(true);
  await dialog.getByRole("textbox").fill("key 1");
  await operator.press("Retire", dialog);
  await dialog.waitFor({ state: "detached" });
  await operator.press("Retired");
  const proof = await server.run("keys", "proof", "--verify", await saved("Proof of key 1"));
  expect(proof.output).toMatch(/retired[\s\S]*The signature is valid/);
  await operator.press("Verify");
  await operator.sees("No corruption was found.");
  const audited = () => readFileSync(join(stateDir, "audit.jsonl"), "utf8");
  await expect.poll(audited).toMatch(/"what":"RetireKey".*"who":"console"/);
});

test("backups: a gap is shown, a point in time is restored, corruption is found", async () => {
  const { page } = operator;
  await operator.go("Backups");
  await operator.sees("Gap of");
  const [{ fromMs }] = (await admin.listBackup()).timelines[0].gaps;
  await page.getByLabel("Time in UTC").fill(new Date(fromMs + 1).toISOString());
  await operator.sees("The backup does not cover this time.");
  await operator.inspect("backups");
  await operator.press("Use the nearest");
  const command = await page.getByRole("figure", { name: "the restore command" }).innerText();
  const script = `strongroom() { "${process.execPath}" "${program}" "$@"; }; ${command}`;
  const { status, output } = await new Process(["sh", "-c", script], { folder: server.folder })
    .ended;
  expect(status, output).toBe(0);
  const restored = await new Server({ dataDir: inFolder("restored"), kek: server.kek }).start();
  const client = await restored.client();
  expect(await client.call("GET", "before")).toBe("the gap");
  client.close();
  await restored.kill();

  await operator.press("Verify in full");
  await operator.sees("No corruption was found.");
  const part = readdirSync(backup, { recursive: true, encoding: "utf8" })
    .map((name) => join(backup, name))
    .find((path) => /\/data\/[^/]+$/.test(path.slice(backup.length)) && statSync(path).isFile());
  const intact = readFileSync(part as string);
  writeFileSync(part as string, randomBytes(intact.length));
  await operator.press("Verify in full");
  await operator.sees("BACKUP_OBJECT_DAMAGED");
  writeFileSync(part as string, intact);
  await operator.go("Overview");
  await operator.sees("has a missing, archived or corrupted object");
});

test("encryption: the certificate of an erasure is valid", async () => {
  const { requestId } = await admin.erase({ prefixes: [Buffer.from("private:1")], now: true });
  await expect.poll(async () => (await admin.getErasures()).erasures[0]?.state).toBe("erased");
  await operator.go("Overview");
  await operator.go("Encryption");
  const path = await saved(`Certificate of ${requestId}`);
  const { publicKey } = await admin.getErasures();
  const { output } = await runProgram(["erase", "check", path, "--public-key", publicKey]);
  expect(output).toContain("The certificate is valid");
});

test("cluster: an upgrade needs its name, and the dialog shows a refusal", async () => {
  // The node is at the newest level, so every status response is changed to offer a higher one.
  await operator.page.route("**/GetStatus", async (route) => {
    const status = fromBinary(GetStatusResponseSchema, await (await route.fetch()).body());
    if (status.node) status.node.featureLevelMax = 999;
    const body = Buffer.from(toBinary(GetStatusResponseSchema, status));
    await route.fulfill({ body, contentType: "application/proto" });
  });
  onTestFinished(() => operator.page.unrouteAll({ behavior: "ignoreErrors" }));
  await operator.go("Cluster");
  await operator.sees("This is a single node");
  await operator.press("Upgrade");
  await operator.dialog.getByRole("textbox").fill("level 999");
  await operator.press("Upgrade", operator.dialog);
  await operator.sees("UPGRADE_REFUSED", operator.dialog);
  await operator.inspect("dialog");
  await operator.page.keyboard.press("Escape");
  await expect
    .poll(() => operator.page.evaluate("document.activeElement.innerText"))
    .toBe("Upgrade");
});

test("attacks: the browser stores nothing, and runs no markup and no other script", async () => {
  const { page } = operator;
  const { cookies, origins } = await page.context().storageState({ indexedDB: true });
  expect(cookies).toMatchObject([{ httpOnly: true, sameSite: "Strict", expires: -1 }]);
  expect([origins, await page.evaluate("sessionStorage.length + document.cookie")]).toEqual([
    [],
    "0",
  ]);
  expect(page.url()).not.toContain("token");
  const elsewhere = adminUrl(server.dataDir).replace("127.0.0.1", "localhost");
  for (const attack of [
    "document.body.innerHTML = '<img src=x onerror=alert(1)>'",
    "document.createElement('script').text = 'alert(1)'",
    `fetch("${elsewhere}/healthz", { mode: "no-cors" })`,
  ])
    await expect(page.evaluate(attack)).rejects.toThrow(/Trusted|Failed to fetch/);
});

test("attacks: a page on another port gets no cookie, no frame and no change", async () => {
  const cookies: (string | undefined)[] = [];
  const evil = createServer((request, response) => {
    cookies.push(request.headers.cookie);
    response.end("evil");
  }).listen(0, "127.0.0.1");
  onTestFinished(() => void evil.close().closeAllConnections());
  await once(evil, "listening");
  const tab = await operator.page.context().newPage();
  await tab.goto(`http://127.0.0.1:${(evil.address() as AddressInfo).port}/session/`);
  // Even with the path of the session.
  const session = operator.page.url().split("#")[0];
  const call = JSON.stringify(`${session}strongroom.admin.v1.AdminService/RotateKey`);
  const before = (await admin.status()).keyring.active;
  for (const mode of ["cors", "no-cors"])
    await tab.evaluate(`fetch(${call}, { method: "POST", mode: "${mode}", credentials: "include",
      headers: { "content-type": "application/json" },
      body: '{"purpose":"log"}' }).catch(() => {})`);
  await tab.setContent(`<iframe src="${session}"></iframe>`);
  expect(tab.frames()[1].url()).not.toContain("/session/");
  expect([...new Set(cookies), (await admin.status()).keyring.active]).toEqual([undefined, before]);
  await tab.close();
});

test("login: a used address is refused, and a user has the pages of the rules", async () => {
  await redis.call("ACL", "SETUSER", "ann", "on", ">secret", "~*", "+get");
  const ann = await Visitor.at(printedUrl);
  await ann.sees("CONSOLE_TOKEN_INVALID");
  await ann.logIn("ann", "wrong");
  await ann.sees("CONSOLE_LOGIN_REFUSED");
  await ann.inspect("login");
  await ann.logIn("ann", "secret");
  await ann.go("Encryption");
  await ann.sees("Your user is not allowed to see this page.");
  await redis.call("ACL", "SETUSER", "ann", "+info");
  await ann.page.reload();
  expect(await ann.page.getByRole("button", { name: "Rotate key" }).first().isDisabled()).toBe(
    true,
  );
  await redis.call("ACL", "DELUSER", "ann");
  await ann.page.evaluate("location.hash = '#/backups'");
  await ann.sees("Your session has ended.");
  await ann.close();
});

test("states: a page says so if the node does not answer", async () => {
  await operator.go("Overview");
  await operator.sees("Is it healthy?");
  await server.kill();
  await operator.sees("The values below are out of date.");
  await operator.go("Backups");
  await operator.sees("The node is not responding.");
});
