// Goal: a key in AWS KMS passes the common KEK tests, and only that key can unwrap its DEKs, and
// only with the right binding.
// Method: run the AWS SDK against a local server that implements the documented protocol and
// simulates failures.
// @module-tag slow
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import http from "node:http";
import https from "node:https";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, afterEach, expect, test, vi } from "vitest";
import { systemDeps } from "../deps.ts";
import type { Environment } from "../env.ts";
import { openKek } from "../open.ts";
import type { KekProvider } from "../provider.ts";
import { httpFaults, quickLimits, type RemoteHarness, remoteKekSuite } from "../remote-suite.ts";
import { kekSuite } from "../suite.ts";
import { parseAwsSpec } from "./spec.ts";
import { AwsKmsServer } from "./testing/server.ts";

// Loading the SDK takes longer than the time limits of these tests.
const { KMSClient } = await import("@aws-sdk/client-kms");

const folder = mkdtempSync(join(tmpdir(), "strongroom-aws-"));
const servers: AwsKmsServer[] = [];
const keks: KekProvider[] = [];
afterEach(() => {
  for (const kek of keks.splice(0)) kek.close();
  vi.unstubAllEnvs();
});
afterAll(async () => {
  for (const server of servers) await server.close();
  rmSync(folder, { recursive: true });
});

const secretAccessKey = "wJalrXUtnFEMI/K7MDENG/bPxRfiCYEXAMPLEKEY";
const credentials = (): Environment => ({
  AWS_ACCESS_KEY_ID: "AKIAIOSFODNN7EXAMPLE",
  AWS_SECRET_ACCESS_KEY: secretAccessKey,
});
const coded = (code: string) => expect.objectContaining({ code });
const dek = () => Buffer.from(Array.from({ length: 32 }, (_, i) => i * 5));
const binding = Buffer.from("00112233445566778899aabbccddeeff0200000008", "hex");

async function serve(): Promise<AwsKmsServer> {
  const server = await new AwsKmsServer().listen();
  servers.push(server);
  return server;
}

async function open(
  spec: string,
  environment = credentials(),
  limits = quickLimits,
): Promise<KekProvider> {
  const kek = await openKek(spec, { ...systemDeps(), environment, limits });
  keks.push(kek);
  return kek;
}

const specOf = (server: AwsKmsServer, arn: string) => `aws:${arn}?endpoint=${server.origin}`;

const shared = await serve();
const sharedKeys = [shared.createKey(), shared.createKey()] as const;
kekSuite("aws", (which) => open(specOf(shared, sharedKeys[which - 1]!.arn)), 7);

remoteKekSuite("aws", async (): Promise<RemoteHarness> => {
  const server = await serve();
  const keys = [server.createKey(), server.createKey()] as const;
  return {
    faults: httpFaults,
    open: (which, limits) => open(specOf(server, keys[which - 1]!.arn), credentials(), limits),
    fail: (fault, count) => server.fail(fault, count),
    calm: () => server.calm(),
    calls: () => server.requests.length,
    secrets: [secretAccessKey],
  };
});

test("aws: only an enabled symmetric encryption key is accepted", async () => {
  const server = await serve();
  const rsa = await open(specOf(server, server.createKey("RSA_2048").arn));
  await expect(rsa.wrap(dek(), binding)).rejects.toThrow(coded("KEK_UNSUITABLE"));
  const key = server.createKey();
  const kek = await open(specOf(server, key.arn));
  const wrapped = await kek.wrap(dek(), binding);
  for (const state of ["Disabled", "PendingDeletion"]) {
    key.state = state;
    await expect(kek.unwrap(wrapped, binding)).rejects.toThrow(coded("KEK_DISABLED"));
  }
  key.state = "Enabled";
  expect((await kek.unwrap(wrapped, binding)).equals(dek())).toBe(true);
});

test("aws: credentials are removed from the environment; missing ones are reported", async () => {
  const environment = credentials();
  const kek = await open(specOf(shared, sharedKeys[0].arn), environment);
  await kek.wrap(dek(), binding);
  expect(environment).toEqual({});
  const none = { AWS_EC2_METADATA_DISABLED: "true", HOME: "/nonexistent" };
  Object.assign(process.env, none);
  const bare = await open(specOf(shared, sharedKeys[0].arn), {});
  await expect(bare.wrap(dek(), binding)).rejects.toThrow(coded("KEK_CREDENTIALS"));
});

test("aws: the id is the key's ARN, independent of the endpoint", async () => {
  const kek = await open(specOf(shared, sharedKeys[0].arn));
  expect(kek.id).toBe(`aws:${sharedKeys[0].arn}`);
});

test("aws spec: only key ARNs and safe endpoints are accepted", () => {
  const { arn } = sharedKeys[0];
  expect(parseAwsSpec(`${arn}?profile=ops`)).toMatchObject({
    arn,
    region: "eu-central-1",
    profile: "ops",
    endpoint: null,
  });
  for (const bad of [
    "",
    "alias/kek",
    arn.replace("key/", "alias/"),
    `${arn}?region=x`,
    `${arn}?endpoint=http://kms.example.org`,
    `${arn}?endpoint=https://user:word@kms.example.org`,
    `${arn}?profile=a&profile=b`,
    `${arn}?profile=a b`,
    `${arn}?a?b`,
  ])
    expect(() => parseAwsSpec(bad), bad).toThrow(coded("KEK_SPEC_INVALID"));
});

test.each([
  [{ KeySpec: "RSA_2048" }, "KEK_UNSUITABLE"],
  [{ KeyUsage: "SIGN_VERIFY" }, "KEK_UNSUITABLE"],
  [{ KeyState: "PendingDeletion" }, "KEK_DISABLED"],
])("aws: a key with %j never receives a DEK", async (change, code) => {
  const suitable = {
    KeySpec: "SYMMETRIC_DEFAULT",
    KeyUsage: "ENCRYPT_DECRYPT",
    KeyState: "Enabled",
  };
  using send = vi.spyOn(KMSClient.prototype, "send");
  send.mockResolvedValueOnce({ KeyMetadata: { ...suitable, ...change } } as never);
  const kek = await open(specOf(shared, sharedKeys[0].arn));
  await expect(kek.wrap(dek(), binding)).rejects.toThrow(coded(code));
  expect(send).toHaveBeenCalledOnce();
});

test("aws: a response without the expected field is refused", async () => {
  const server = await serve();
  const kek = await open(specOf(server, server.createKey().arn));
  const wrapped = await kek.wrap(dek(), binding);
  await server.fail({ status: 200, body: {} });
  await expect(kek.wrap(dek(), binding)).rejects.toThrow(/KEK_REFUSED.*no ciphertext/);
  await expect(kek.unwrap(wrapped, binding)).rejects.toThrow(/KEK_REFUSED.*no plaintext/);
});

test.each([
  { KeyState: "Enabled", KeySpec: "SYMMETRIC_DEFAULT" },
  { KeyState: "Enabled", KeyUsage: "ENCRYPT_DECRYPT" },
])("aws: a key with the incomplete description %j never receives a DEK", async (KeyMetadata) => {
  const server = await serve();
  const kek = await open(specOf(server, server.createKey().arn));
  await server.fail({ status: 200, body: { KeyMetadata } }, 1);
  await expect(kek.wrap(dek(), binding)).rejects.toThrow(coded("KEK_UNSUITABLE"));
  expect(server.requests).toEqual(["DescribeKey"]);
});

test("aws: a failing key store is an outage, and not a disabled key", async () => {
  const server = await serve();
  const key = server.createKey();
  const spec = specOf(server, key.arn);
  const wrapped = await (await open(spec)).wrap(dek(), binding);
  const unwrap = async () => (await open(spec)).unwrap(wrapped, binding);
  key.isStoreUp = false;
  await expect(unwrap()).rejects.toThrow(coded("KEK_UNAVAILABLE"));
  key.state = "Unavailable";
  await expect(unwrap()).rejects.toThrow(coded("KEK_UNAVAILABLE"));
  await expect((await open(spec)).wrap(dek(), binding)).rejects.toThrow(coded("KEK_UNAVAILABLE"));
  await server.fail("denied", 1, 1);
  await expect(unwrap()).rejects.toThrow(coded("KEK_REFUSED"));
  Object.assign(key, { state: "Updating", isStoreUp: true });
  await (await open(spec)).wrap(dek(), binding);
});

test("aws: a replica stands in for its primary with id=, but no other key does", async () => {
  const [primary, replica] = shared.createReplicas("eu-west-1", "us-east-1");
  const first = await open(specOf(shared, primary.arn));
  const second = await open(`${specOf(shared, replica.arn)}&id=${first.id}`);
  const wrapped = await first.wrap(dek(), binding);
  primary.state = "Disabled";
  expect([second.id, await second.unwrap(wrapped, binding)]).toEqual([first.id, dek()]);
  const [other] = shared.createReplicas("us-east-1");
  const { arn } = sharedKeys[0];
  for (const bad of [
    `${other.arn}?id=${first.id}`,
    `${replica.arn}?id=${primary.arn}`,
    `${arn}?id=aws:${arn.replace("eu-central-1", "us-east-1")}`,
  ])
    expect(() => parseAwsSpec(bad), bad).toThrow(coded("KEK_SPEC_INVALID"));
});

test.each([
  ["AWS_ACCESS_KEY_ID_FILE", (id: string) => id, ""],
  [
    "AWS_SHARED_CREDENTIALS_FILE",
    (id: string) => `[node]\naws_access_key_id=${id}\naws_secret_access_key=secret\n`,
    "&profile=node",
  ],
])("aws: after a rejection, the file in %s is read again", async (variable, textOf, query) => {
  const server = await serve();
  server.accessKeyId = "NEW";
  const path = join(folder, variable);
  writeFileSync(path, textOf("OLD"));
  vi.stubEnv(variable, path);
  vi.stubEnv("AWS_EC2_METADATA_DISABLED", "true");
  const environment = { [variable]: path, AWS_SECRET_ACCESS_KEY: secretAccessKey };
  const kek = await open(specOf(server, server.createKey().arn) + query, environment);
  await expect(kek.wrap(dek(), binding)).rejects.toThrow(coded("KEK_CREDENTIALS"));
  writeFileSync(path, textOf("NEW"));
  await kek.wrap(dek(), binding);
});

/** The host that the SDK resolves for a request, which is never sent, and the KEK's error. */
async function routeWith(variables: Record<string, string>, config = "") {
  const path = join(mkdtempSync(join(folder, "config-")), "config");
  writeFileSync(path, config);
  const environment = { ...credentials(), ...variables, AWS_CONFIG_FILE: path };
  for (const [name, value] of Object.entries(environment)) vi.stubEnv(name, value);
  let host = "";
  const handle = async (request: { hostname: string }): Promise<never> => {
    host = request.hostname;
    throw new Error("not sent");
  };
  const { send } = KMSClient.prototype;
  using spy = vi.spyOn(KMSClient.prototype, "send");
  spy.mockImplementation(function (this: InstanceType<typeof KMSClient>, ...all) {
    this.config.requestHandler = { handle };
    return send.apply(this, all);
  });
  const kek = await open(`aws:${sharedKeys[0].arn}`, environment);
  const error = await kek.wrap(dek(), binding).catch(String);
  return [host, error.includes("do not apply to KMS")];
}

test("aws: KMS uses an endpoint that is set for it, but not one for all services", async () => {
  const regional = "kms.eu-central-1.amazonaws.com";
  const generic = { AWS_ENDPOINT_URL: "http://127.0.0.2:1" };
  const services =
    "[default]\nservices = a\n[services a]\nkms =\n  endpoint_url = http://127.0.0.3";
  expect(await routeWith({})).toEqual([regional, false]);
  expect(await routeWith({}, "[default]\nendpoint_url = http://127.0.0.2")).toEqual([
    regional,
    true,
  ]);
  expect(await routeWith(generic)).toEqual([regional, true]);
  expect(await routeWith(generic, services)).toEqual(["127.0.0.3", false]);
  const own = { ...generic, AWS_ENDPOINT_URL_KMS: "http://127.0.0.4" };
  expect(await routeWith(own, services)).toEqual(["127.0.0.4", false]);
});

test.for([
  [{}, "sts.eu-central-1.amazonaws.com"],
  [{ AWS_ENDPOINT_URL_STS: "http://127.0.0.4" }, "127.0.0.4"],
] as const)("aws: a role's token is not sent to the endpoint for all services: %j", async (row) => {
  const token = join(mkdtempSync(join(folder, "token-")), "token");
  writeFileSync(token, "secret");
  const environment = {
    ...row[0],
    AWS_ENDPOINT_URL: "http://127.0.0.2:1",
    AWS_ROLE_ARN: "arn:aws:iam::111122223333:role/node",
    AWS_WEB_IDENTITY_TOKEN_FILE: token,
    AWS_EC2_METADATA_DISABLED: "true",
  };
  for (const [name, value] of Object.entries(environment)) vi.stubEnv(name, value);
  const hosts = new Set<unknown>();
  const notSent = (options: unknown): never => {
    hosts.add((options as http.RequestOptions).host);
    throw new Error("not sent");
  };
  using _plain = vi.spyOn(http, "request").mockImplementation(notSent);
  using _secure = vi.spyOn(https, "request").mockImplementation(notSent);
  const kek = await open(`aws:${sharedKeys[0].arn}`, environment);
  await expect(kek.wrap(dek(), binding)).rejects.toThrow();
  expect([...hosts]).toEqual([row[1]]);
});
