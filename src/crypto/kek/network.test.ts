// Goal: the client of every KMS uses the proxy and the authorities that the machine configures.
// Method: the real clients reach the emulated services, with TLS, through a recording proxy.
// @module-tag openssl
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, expect, onTestFinished, test, vi } from "vitest";
import { makeCertificate, type TestCertificate } from "../../platform/testing/certificate.ts";
import { startProxy } from "../../platform/testing/forward-proxy.ts";
import { AwsKmsServer } from "./aws/testing/server.ts";
import { AzureKeyServer, principal } from "./azure/testing/server.ts";
import { systemDeps } from "./deps.ts";
import type { Environment } from "./env.ts";
import { GcpKmsServer, serviceAccount } from "./gcp/testing/server.ts";
import { probeKek } from "./health.ts";
import { openKek } from "./open.ts";
import { quickLimits } from "./remote-suite.ts";
import type { KmsServer } from "./testing/server.ts";
import { TransitServer } from "./vault/testing/server.ts";

const folder = mkdtempSync(join(tmpdir(), "strongroom-network-"));
let tls: TestCertificate;
beforeAll(() => {
  tls = makeCertificate(folder, "kms.test");
});
afterAll(() => rmSync(folder, { recursive: true }));

async function serve<T extends KmsServer>(server: T): Promise<T> {
  onTestFinished(() => server.close());
  return server.listen();
}

/** @returns the reason why the KEK does not work; empty if it does. */
async function problemOf(spec: string, environment: Environment): Promise<string> {
  const limits = { ...quickLimits, attemptMsMax: 60_000, callMsMax: 60_000 };
  const deps = { ...systemDeps(), environment: { ...environment }, limits };
  const kek = await openKek(spec, deps);
  return (await probeKek(kek, deps).finally(() => kek.close())).reason;
}

async function serveVault() {
  const server = await serve(new TransitServer(tls));
  server.mount("|transit").handle("POST", "keys", "k", "", {});
  const specAt = (host: string) => `vault:https://${host}:${server.port}/transit/k`;
  return { server, specAt, token: { VAULT_TOKEN: server.rootToken } };
}

const services: Record<string, () => Promise<[spec: string, Environment]>> = {
  async vault() {
    const { specAt, token } = await serveVault();
    return [specAt("kms.test"), { ...token, VAULT_CACERT: tls.caFile }];
  },
  async aws() {
    const server = await serve(new AwsKmsServer(tls));
    const credentials = { AWS_ACCESS_KEY_ID: "id", AWS_SECRET_ACCESS_KEY: "secret" };
    const spec = `aws:${server.createKey().arn}?endpoint=https://kms.test:${server.port}`;
    return [spec, { ...credentials, AWS_CA_BUNDLE: tls.caFile }];
  },
  async azure() {
    const server = await serve(new AzureKeyServer(tls, "vault"));
    const environment = {
      AZURE_AUTHORITY_HOST: server.origin,
      AZURE_TENANT_ID: principal.tenant,
      AZURE_CLIENT_ID: principal.client,
      AZURE_CLIENT_SECRET: principal.secret,
    };
    return [server.specOf(server.createKey()).replace("127.0.0.1", "kms.test"), environment];
  },
};

test.each(Object.keys(services))("%s: works through a proxy with a private CA", async (name) => {
  const [spec, environment] = await services[name]();
  const { address } = await startProxy("me:right");
  const behind = (login: string) => ({ ...environment, HTTPS_PROXY: `${login}@${address}` });
  expect(await problemOf(spec, behind("me:right"))).toBe("");
  const refused = await problemOf(spec, behind("me:hunter2"));
  expect(refused).toMatch(/KEK_UNAVAILABLE.*the proxy 127.* kms.test:\d+: status 407/);
  expect(refused).not.toContain("hunter2");
});

test.each(Object.keys(services))("%s: no variable turns verification off", async (name) => {
  vi.stubEnv("NODE_TLS_REJECT_UNAUTHORIZED", "0");
  onTestFinished(() => void vi.unstubAllEnvs());
  using _ = vi.spyOn(process, "emitWarning").mockReturnValue();
  const [spec, environment] = await services[name]();
  const behind = { ...environment, HTTPS_PROXY: (await startProxy()).address };
  expect(await problemOf(spec.replace("kms.test", "other.test"), behind)).toContain(
    "KEK_UNTRUSTED",
  );
});

// Google's tools have no variable for authorities. A process test covers the system's store.
test("gcp: requests go through the proxy, and the certificate is still verified", async () => {
  writeFileSync(join(folder, "account.json"), serviceAccount());
  vi.stubEnv("GOOGLE_APPLICATION_CREDENTIALS", join(folder, "account.json"));
  vi.stubEnv("NODE_TLS_REJECT_UNAUTHORIZED", "0");
  onTestFinished(() => void vi.unstubAllEnvs());
  const server = await serve(new GcpKmsServer(tls));
  const proxy = await startProxy();
  const spec = `gcp:${server.createKey().name}?endpoint=https://kms.test:${server.port}`;
  expect(await problemOf(spec, { HTTPS_PROXY: proxy.address })).toContain("KEK_UNTRUSTED");
  expect(proxy.requests).toEqual([`CONNECT kms.test:${server.port}`]);
});

test("vault: the variables of Vault's own client apply", async () => {
  const { specAt, token } = await serveVault();
  const VAULT_CAPATH = join(folder, "authorities");
  mkdirSync(join(VAULT_CAPATH, "..data"), { recursive: true });
  // As large as a system's bundle.
  writeFileSync(join(VAULT_CAPATH, "all.pem"), `${"# comment\n".repeat(20_000)}${tls.cert}`);
  expect(await problemOf(specAt("127.0.0.1"), { ...token, VAULT_CAPATH })).toBe("");
  const VAULT_PROXY_ADDR = (await startProxy()).address;
  const environment = { ...token, VAULT_CACERT_BYTES: tls.cert, VAULT_PROXY_ADDR, NO_PROXY: "*" };
  const skipping = { ...environment, VAULT_SKIP_VERIFY: "true" };
  expect(await problemOf(specAt("other.test"), skipping)).toContain("KEK_UNTRUSTED");
  const renamed = { ...environment, VAULT_TLS_SERVER_NAME: "kms.test" };
  expect(await problemOf(specAt("other.test"), renamed)).toBe("");
});

test("a refusal of a KMS names the operation and the key", async () => {
  const { server, specAt } = await serveVault();
  server.policy("reader", 'path "transit/keys/k" { capabilities = ["read"] }');
  const environment = { VAULT_TOKEN: server.token("reader"), VAULT_CACERT: tls.caFile };
  expect(await problemOf(specAt("127.0.0.1"), environment)).toContain(
    `[KEK_DENIED] encrypting with transit:127.0.0.1:${server.port}/transit/k: status 403`,
  );
});
