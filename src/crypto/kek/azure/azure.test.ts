// Goal: keys in Azure Key Vault and in a Managed HSM pass the common KEK tests. A DEK cannot be
// unwrapped with another key, another binding or a forged signature. Existing DEKs can still be
// unwrapped after a rotation.
// Method: run the Azure SDK over TLS against a local server that implements the documented REST API
// and simulates failures; compare the layout with golden bytes.
// @module-tag openssl

import { execFileSync } from "node:child_process";
import { createHash } from "node:crypto";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, afterEach, beforeAll, expect, onTestFinished, test, vi } from "vitest";
import { usedCertificates } from "../../../platform/net/expiry.ts";
import { makeCertificate, type TestCertificate } from "../../../platform/testing/certificate.ts";
import { systemDeps } from "../deps.ts";
import type { Environment } from "../env.ts";
import { openKek } from "../open.ts";
import type { KekProvider } from "../provider.ts";
import { httpFaults, quickLimits, type RemoteHarness, remoteKekSuite } from "../remote-suite.ts";
import { kekSuite } from "../suite.ts";
import { azureFailure } from "./errors.ts";
import { decodeWrap, encodeWrap, signedDigest } from "./layout.ts";
import { parseAzureSpec } from "./spec.ts";
import { AzureKeyServer, principal } from "./testing/server.ts";

// Loading the SDK takes longer than the time limits of these tests.
await import("@azure/keyvault-keys");
await import("@azure/identity");

const servers: AzureKeyServer[] = [];
const keks: KekProvider[] = [];
const folder = mkdtempSync(join(tmpdir(), "strongroom-azure-"));
let tls: TestCertificate;
beforeAll(() => {
  tls = makeCertificate(folder);
});
afterEach(() => {
  for (const kek of keks.splice(0)) kek.close();
});
afterAll(async () => {
  for (const server of servers) await server.close();
  rmSync(folder, { recursive: true });
});

const coded = (code: string) => expect.objectContaining({ code });
const dek = () => Buffer.from(Array.from({ length: 32 }, (_, i) => i * 5));
const binding = Buffer.from("00112233445566778899aabbccddeeff0200000008", "hex");

async function serve(kind: "vault" | "managedhsm" = "vault"): Promise<AzureKeyServer> {
  const server = await new AzureKeyServer(tls, kind).listen();
  servers.push(server);
  return server;
}

const credentials = (server: AzureKeyServer): Environment => ({
  AZURE_AUTHORITY_HOST: server.origin,
  AZURE_TENANT_ID: principal.tenant,
  AZURE_CLIENT_ID: principal.client,
  AZURE_CLIENT_SECRET: principal.secret,
});

async function open(
  spec: string,
  environment: Environment,
  limits = quickLimits,
): Promise<KekProvider> {
  const kek = await openKek(spec, { ...systemDeps(), environment, limits });
  keks.push(kek);
  return kek;
}

const openOn = (server: AzureKeyServer, key = server.createKey()) =>
  open(server.specOf(key), credentials(server));

let vault: AzureKeyServer;
let vaultKeys: ReturnType<AzureKeyServer["createKey"]>[];
beforeAll(async () => {
  vault = await serve();
  vaultKeys = [vault.createKey(), vault.createKey()];
});
kekSuite("azure key vault, RSA", (which) => openOn(vault, vaultKeys[which - 1]), 97);

let hsm: AzureKeyServer;
let hsmKeys: ReturnType<AzureKeyServer["createKey"]>[];
beforeAll(async () => {
  hsm = await serve("managedhsm");
  hsmKeys = [hsm.createKey("oct-HSM"), hsm.createKey("oct-HSM")];
});
kekSuite("azure managed HSM, AES", (which) => openOn(hsm, hsmKeys[which - 1]), 13);

for (const [name, kty] of [
  ["azure key vault, RSA", "RSA"],
  ["azure managed HSM, AES", "oct-HSM"],
] as const)
  remoteKekSuite(name, async (): Promise<RemoteHarness> => {
    const server = await serve(kty === "RSA" ? "vault" : "managedhsm");
    const keys = [server.createKey(kty), server.createKey(kty)] as const;
    return {
      faults: httpFaults,
      open: (which, limits) => open(server.specOf(keys[which - 1]!), credentials(server), limits),
      fail: (fault, count) => server.fail(fault, count),
      calm: () => server.calm(),
      calls: () => server.requests.length,
      secrets: [principal.secret, server.token],
    };
  });

test("azure: a key with the wrong type, size or permissions is refused", async () => {
  const server = await serve();
  const short = server.createKey("RSA", 1024);
  const curve = server.createKey("EC");
  for (const key of [short, curve])
    await expect((await openOn(server, key)).wrap(dek(), binding)).rejects.toThrow(
      coded("KEK_UNSUITABLE"),
    );
  const key = server.createKey();
  for (const missing of ["wrapKey", "unwrapKey", "sign", "verify"]) {
    key.operations = ["wrapKey", "unwrapKey", "sign", "verify"].filter((one) => one !== missing);
    const kek = await openOn(server, key);
    await expect(kek.wrap(dek(), binding), missing).rejects.toThrow(coded("KEK_UNSUITABLE"));
  }
  expect(new Set(server.requests)).toEqual(new Set(["get"]));
});

test("azure: old wrapped keys open after a rotation, new ones use the new version", async () => {
  for (const [server, kty] of [
    [await serve(), "RSA"],
    [await serve("managedhsm"), "oct-HSM"],
  ] as const) {
    const key = server.createKey(kty);
    const kek = await openOn(server, key);
    const older = await kek.wrap(dek(), binding);
    server.rotate(key);
    const newer = await kek.wrap(dek(), binding);
    const versions = [older, newer].map((wrapped) => wrapped.toString("hex", 1, 17));
    expect(versions).toEqual(key.versions.map(({ version }) => version));
    for (const wrapped of [older, newer])
      expect((await kek.unwrap(wrapped, binding)).equals(dek())).toBe(true);
    key.versions[0]!.enabled = false;
    await expect(kek.unwrap(older, binding)).rejects.toThrow(coded("KEK_DISABLED"));
    expect((await kek.unwrap(newer, binding)).equals(dek())).toBe(true);
  }
});

test("azure: an expired key only unwraps; a disabled key does nothing", async () => {
  const server = await serve();
  const key = server.createKey();
  const kek = await openOn(server, key);
  const wrapped = await kek.wrap(dek(), binding);
  key.versions[0]!.expired = true;
  await expect(kek.wrap(dek(), binding)).rejects.toThrow(coded("KEK_DISABLED"));
  expect((await kek.unwrap(wrapped, binding)).equals(dek())).toBe(true);
  key.versions[0]!.enabled = false;
  await expect(kek.wrap(dek(), binding)).rejects.toThrow(coded("KEK_DISABLED"));
  await expect(kek.unwrap(wrapped, binding)).rejects.toThrow(coded("KEK_DISABLED"));
});

test("azure: a forged wrap is refused by its signature and never unwrapped", async () => {
  const server = await serve();
  const kek = await openOn(server);
  const one = await kek.wrap(dek(), binding);
  const other = await kek.wrap(dek(), binding);
  const mixed = Buffer.concat([one.subarray(0, 17 + 256), other.subarray(17 + 256)]);
  server.requests = [];
  await expect(kek.unwrap(mixed, binding)).rejects.toThrow(coded("KEK_WRONG"));
  expect(server.requests).toEqual(["verify"]);
});

test("azure: tokens are only sent to the named vault with a trusted certificate", async () => {
  const server = await serve();
  const key = server.createKey();
  server.resource = "https://vault.example.org";
  const strayed = await openOn(server, key);
  await expect(strayed.wrap(dek(), binding)).rejects.toThrow(coded("KEK_REFUSED"));
  server.resource = "https://vault.azure.net";
  const bare = server.specOf(key).replace(/&ca=.*/, "");
  const untrusting = await open(bare, credentials(server));
  await expect(untrusting.wrap(dek(), binding)).rejects.toThrow(coded("KEK_UNTRUSTED"));
  expect(server.requests).toEqual([]);
});

test("azure: the secret leaves the environment; wrong and missing ones differ", async () => {
  const environment = credentials(vault);
  const spec = vault.specOf(vaultKeys[0]);
  await (await open(spec, environment)).wrap(dek(), binding);
  expect(environment.AZURE_CLIENT_SECRET).toBeUndefined();
  const wrong = await open(spec, { ...credentials(vault), AZURE_CLIENT_SECRET: "other" });
  await expect(wrong.wrap(dek(), binding)).rejects.toThrow(coded("KEK_DENIED"));
  const none = { name: "CredentialUnavailableError", message: "tried …" };
  expect(azureFailure(none, "wrap").error).toMatchObject({ code: "KEK_CREDENTIALS" });
  const away = { ...none, message: "endpoints_resolution_error: network" };
  expect(azureFailure(away, "wrap").error).toMatchObject({ code: "KEK_UNAVAILABLE" });
});

test("azure layout: golden bytes of both forms and of the signed text", () => {
  const version = "000102030405060708090a0b0c0d0e0f";
  const fill = (length: number, byte: number) => Buffer.alloc(length, byte);
  const aes = { kind: "aes", version, iv: fill(12, 1), ciphertext: fill(32, 2), tag: fill(16, 3) };
  const aesHex = `01${version}${"01".repeat(12)}${"02".repeat(32)}${"03".repeat(16)}`;
  expect(encodeWrap(aes as never).toString("hex")).toBe(aesHex);
  expect(decodeWrap(Buffer.from(aesHex, "hex"))).toEqual(aes);
  const rsa = { kind: "rsa", version, ciphertext: fill(256, 4), signature: fill(256, 5) };
  const rsaHex = `02${version}${"04".repeat(256)}${"05".repeat(256)}`;
  expect(encodeWrap(rsa as never).toString("hex")).toBe(rsaHex);
  expect(decodeWrap(Buffer.from(rsaHex, "hex"))).toEqual(rsa);
  const signed = Buffer.concat([
    Buffer.from("strongroom azure rsa wrap 1\0"),
    Buffer.from(`02${version}15${binding.toString("hex")}`, "hex"),
    fill(256, 4),
  ]);
  const digest = createHash("sha256").update(signed).digest();
  expect(digest.equals(signedDigest(version, binding, fill(256, 4)))).toBe(true);
  for (const bad of ["", "01", `03${aesHex.slice(2)}`, `${aesHex}00`, `${rsaHex}00`])
    expect(() => decodeWrap(Buffer.from(bad, "hex")), bad).toThrow(coded("KEK_WRONG"));
  const odd = [
    { ...aes, version: "latest" },
    { ...aes, iv: fill(16, 1) },
  ];
  for (const bad of [...odd, { ...rsa, signature: fill(255, 5) }])
    expect(() => encodeWrap(bad as never)).toThrow(coded("KEK_REFUSED"));
});

test("azure: the id is vault and key, independent of the endpoint", async () => {
  const kek = await openOn(hsm, hsmKeys[0]);
  expect(kek.id).toBe(`azure:strongroom.managedhsm.azure.net/keys/${hsmKeys[0].name}`);
});

test("azure spec: errors name the problem without repeating the text", () => {
  const good = "https://ours.vault.azure.net/keys/kek";
  expect(parseAzureSpec(`${good}?ca=/a/b.pem&endpoint=https://10.0.0.4:8443`)).toEqual({
    vaultUrl: "https://ours.vault.azure.net",
    key: "kek",
    endpoint: "https://10.0.0.4:8443",
    caFile: "/a/b.pem",
    id: "azure:ours.vault.azure.net/keys/kek",
  });
  for (const bad of [
    "",
    "hunter2",
    good.replace("https", "http"),
    "https://hunter2:x@ours.vault.azure.net/keys/kek",
    "https://ours.vault.azure.net:8443/keys/hunter2",
    "https://127.0.0.1/keys/hunter2",
    "https://localhost/keys/hunter2",
    `${good}/0123456789abcdef0123456789abcdef`,
    "https://ours.vault.azure.net/secrets/hunter2",
    "https://ours.vault.azure.net/keys/hunter2%2f..",
    `${good}#hunter2`,
    good.replace("//", "//hunter2@"),
    good.replace("//", "//:hunter2@"),
    `${good}?secret=hunter2`,
    `${good}?ca=hunter2`,
    `${good}?ca=/a&ca=/b`,
    `${good}?endpoint=http://127.0.0.1:1`,
    `${good}?endpoint=https://ours.example/hunter2`,
    `${good}?endpoint=hunter2`,
  ]) {
    const parse = (): unknown => parseAzureSpec(bad);
    expect(parse, bad).toThrow(coded("KEK_SPEC_INVALID"));
    expect(parse, bad).not.toThrow(/hunter2/);
  }
});

test("azure: a renewed login certificate is used at once", { tags: "slow" }, async () => {
  const server = await serve();
  const path = join(folder, "login.pem");
  const renew = (): string => {
    const words = "req -x509 -newkey rsa:2048 -nodes -keyout - -subj /CN=login".split(" ");
    const pem = execFileSync("openssl", words, { stdio: "pipe" }).toString();
    writeFileSync(path, pem, { mode: 0o600 });
    return pem;
  };
  const environment = {
    ...credentials(server),
    AZURE_CLIENT_SECRET: undefined,
    AZURE_CLIENT_CERTIFICATE_PATH: path,
  };
  // The SDK reads the environment of the process.
  for (const [name, value] of Object.entries(environment)) vi.stubEnv(name, value);
  onTestFinished(() => void vi.unstubAllEnvs());
  renew();
  const kek = await open(server.specOf(server.createKey()), environment);
  await expect(kek.wrap(dek(), binding)).rejects.toThrow(coded("KEK_DENIED"));
  server.clientKey = renew();
  await kek.wrap(dek(), binding);
  expect(
    usedCertificates
      .list()
      .map(({ name }) => name)
      .join(),
  ).toContain("Entra ID");
});

test("azure: a disabled key never receives a DEK", async () => {
  const server = await serve();
  const key = server.createKey("oct-HSM");
  key.versions[0].enabled = false;
  const kek = await openOn(server, key);
  await expect(kek.wrap(dek(), binding)).rejects.toThrow(coded("KEK_DISABLED"));
  expect(new Set(server.requests)).toEqual(new Set(["get"]));
});

test("azure: a malformed response is neither a verdict on the signature nor a DEK", async () => {
  const server = await serve();
  const kek = await openOn(server);
  const wrapped = await kek.wrap(dek(), binding);
  const operations = ["verify", "unwrapkey"];
  const foreign = /KEK_REFUSED.*not from Key Vault/;
  for (const [operation, body, error] of [
    ["verify", {}, foreign],
    ["verify", { value: "true" }, foreign],
    ["unwrapkey", null, foreign],
    ["unwrapkey", 1, foreign],
    ["unwrapkey", {}, /KEK_REFUSED.*incomplete/],
  ] as const) {
    await server.fail({ status: 200, body }, 1, operations.indexOf(operation));
    await expect(kek.unwrap(wrapped, binding)).rejects.toThrow(error);
    expect(server.requests.at(-1)).toBe(operation);
  }
});
