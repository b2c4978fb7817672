// Goal: a Transit key passes the common KEK tests, even if the service's responses are incomplete,
// and its token is only sent to this service.
// Method: use a local server that implements the documented HTTP API and simulates failures.
// @module-tag slow
import { chmodSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, afterEach, expect, test } from "vitest";
import { makeCertificate } from "../../../platform/testing/certificate.ts";
import { systemDeps } from "../deps.ts";
import type { Environment } from "../env.ts";
import { probeKek } from "../health.ts";
import { openKek } from "../open.ts";
import type { KekProvider } from "../provider.ts";
import { forgetRejections } from "../rejections.ts";
import { httpFaults, quickLimits, type RemoteHarness, remoteKekSuite } from "../remote-suite.ts";
import { kekSuite } from "../suite.ts";
import type { Tls } from "../testing/server.ts";
import { parseVaultSpec } from "./spec.ts";
import { TransitServer } from "./testing/server.ts";
import { refusal } from "./testing/transit.ts";

const folder = mkdtempSync(join(tmpdir(), "strongroom-vault-"));
const servers: TransitServer[] = [];
const keks: KekProvider[] = [];
afterEach(() => {
  for (const kek of keks.splice(0)) kek.close();
});
afterAll(async () => {
  for (const server of servers) await server.close();
  rmSync(folder, { recursive: true });
});

async function serve(tls: Tls | null = null): Promise<TransitServer> {
  const server = await new TransitServer(tls).listen();
  servers.push(server);
  const transit = server.mount("|transit");
  for (const name of ["kek1", "kek2"]) transit.handle("POST", "keys", name, "", {});
  return server;
}

/** Short pauses, but enough time for a response on a busy machine. */
const generousLimits = { ...quickLimits, attemptMsMax: 5000, callMsMax: 15_000 };

async function open(
  spec: string,
  environment: Environment,
  limits = generousLimits,
): Promise<KekProvider> {
  const kek = await openKek(spec, { ...systemDeps(), environment, limits });
  keks.push(kek);
  return kek;
}

const coded = (code: string) => expect.objectContaining({ code });
const dek = () => Buffer.from(Array.from({ length: 32 }, (_, i) => i * 3));
const binding = Buffer.from("00112233445566778899aabbccddeeff0300000007", "hex");
const byRoot = (server: TransitServer): Environment => ({ VAULT_TOKEN: server.rootToken });
const specOf = (server: TransitServer, key = "kek1", query = "") =>
  `vault:${server.origin}/transit/${key}${query}`;

function secretFile(name: string, text: string, mode = 0o600): string {
  const path = join(folder, name);
  rmSync(path, { force: true });
  writeFileSync(path, text);
  chmodSync(path, mode);
  return path;
}

const shared = await serve();
shared.mount("|transit").handle("POST", "keys", "derived1", "", { derived: true });
shared.mount("|transit").handle("POST", "keys", "derived2", "", { derived: true });
kekSuite("vault", (which) => open(specOf(shared, `kek${which}`), byRoot(shared)), 3);
kekSuite("vault, derived", (which) => open(specOf(shared, `derived${which}`), byRoot(shared)), 7);

remoteKekSuite("vault", async (): Promise<RemoteHarness> => {
  const server = await serve();
  return {
    faults: httpFaults,
    open: (which, limits) => open(specOf(server, `kek${which}`), byRoot(server), limits),
    fail: (fault, count) => server.fail(fault, count),
    calm: () => server.calm(),
    calls: () => server.requests.length,
    secrets: [server.rootToken],
  };
});

test("vault: golden wrap layout; the id contains the place of the key", async () => {
  const kek = await open(specOf(shared), byRoot(shared));
  const wrapped = await kek.wrap(dek(), binding);
  expect(wrapped.subarray(0, 5).toString("hex")).toBe("0100000001");
  expect(wrapped.length).toBe(5 + 12 + 32 + 16);
  expect(kek.id).toBe(`transit:127.0.0.1:${shared.port}/transit/kek1`);
});

test("vault: temporary statuses are retryable, all others are permanent", async () => {
  const server = await serve();
  for (const status of [412, 429, 472, 473, 500, 502, 503]) {
    const kek = await open(specOf(server), byRoot(server), { ...generousLimits, attemptsMax: 1 });
    await server.fail(refusal(status), 1);
    await expect(kek.wrap(dek(), binding)).rejects.toThrow(coded("KEK_UNAVAILABLE"));
  }
  for (const [status, code] of [
    [400, "KEK_REFUSED"],
    [403, "KEK_DENIED"],
    [404, "KEK_NOT_FOUND"],
  ] as const) {
    const kek = await open(specOf(server), byRoot(server));
    await server.fail(refusal(status));
    await expect(kek.wrap(dek(), binding)).rejects.toThrow(coded(code));
    await server.calm();
  }
});

test("vault: a missing key is refused and not created", async () => {
  const server = await serve();
  const kek = await open(specOf(server, "absent"), byRoot(server));
  await expect(kek.wrap(dek(), binding)).rejects.toThrow(coded("KEK_NOT_FOUND"));
  const there = server.mount("|transit").handle("GET", "keys", "absent", "", {});
  expect(there.status).toBe(404);
  const nowhere = await open(`vault:${server.origin}/other/kek1`, byRoot(server));
  await expect(nowhere.wrap(dek(), binding)).rejects.toThrow(coded("KEK_NOT_FOUND"));
});

test("vault: a key without support for associated data is refused", async () => {
  const server = await serve();
  const transit = server.mount("|transit");
  for (const type of ["rsa-2048", "aes128-gcm96", "ed25519"]) {
    transit.handle("POST", "keys", type, "", { type });
    const kek = await open(specOf(server, type), byRoot(server));
    await expect(kek.wrap(dek(), binding), type).rejects.toThrow(coded("KEK_UNSUITABLE"));
  }
});

test("vault: the health check detects a service without associated data", async () => {
  const server = await serve();
  server.mount("|transit").ignoresAssociatedData = true;
  const kek = await open(specOf(server), byRoot(server));
  const { clock, random } = systemDeps();
  const health = await probeKek(kek, { clock, random });
  expect(health).toMatchObject({ healthy: false, provider: "vault" });
  expect(health.reason).toMatch(/KEK_UNSUITABLE/);
});

test("vault versions: old wrapped keys open after a rotation; a fixed version wraps", async () => {
  const server = await serve();
  const transit = server.mount("|transit");
  const kek = await open(specOf(server), byRoot(server));
  const first = await kek.wrap(dek(), binding);
  transit.handle("POST", "keys", "kek1", "rotate", {});
  const second = await kek.wrap(dek(), binding);
  expect([first.readUInt32BE(1), second.readUInt32BE(1)]).toEqual([1, 2]);
  expect((await kek.unwrap(first, binding)).equals(dek())).toBe(true);
  const pinned = await open(specOf(server, "kek1", "?version=1"), byRoot(server));
  expect(pinned.id).toBe(kek.id);
  expect((await pinned.wrap(dek(), binding)).readUInt32BE(1)).toBe(1);
  const beyond = await open(specOf(server, "kek1", "?version=9"), byRoot(server));
  await expect(beyond.wrap(dek(), binding)).rejects.toThrow(coded("KEK_DISABLED"));
  transit.handle("POST", "keys", "kek1", "config", { min_decryption_version: 2 });
  await expect(kek.unwrap(first, binding)).rejects.toThrow(coded("KEK_DISABLED"));
  expect((await kek.unwrap(second, binding)).equals(dek())).toBe(true);
});

test("vault: namespaces from the name and the environment are used", async () => {
  const server = await serve();
  server.mount("team/a|transit").handle("POST", "keys", "kek1", "", {});
  const named = await open(specOf(server, "kek1", "?namespace=team/a"), byRoot(server));
  const wrapped = await named.wrap(dek(), binding);
  expect(server.requests.at(-1)?.namespace).toBe("team/a");
  expect(named.id).toContain("/team/a/transit/kek1");
  const environment = { ...byRoot(server), VAULT_NAMESPACE: "team/a" };
  const inherited = await open(specOf(server), environment);
  expect((await inherited.unwrap(wrapped, binding)).equals(dek())).toBe(true);
  const other = await open(specOf(server), byRoot(server));
  await expect(other.unwrap(wrapped, binding)).rejects.toThrow(coded("KEK_WRONG"));
});

test("vault: the documented policy is sufficient, and less is not", async () => {
  const server = await serve();
  const use = ["encrypt", "decrypt"].map(
    (verb) => `path "transit/${verb}/kek1" { capabilities = ["update"] }`,
  );
  const look = `path "transit/keys/kek1" { capabilities = ["read"] }`;
  server.policy("strongroom", [...use, look].join("\n"));
  server.policy("opens", use.join("\n"));
  const good = await open(specOf(server), { VAULT_TOKEN: server.token("strongroom") });
  const wrapped = await good.wrap(dek(), binding);
  const opens = await open(specOf(server), { VAULT_TOKEN: server.token("opens") });
  expect((await opens.unwrap(wrapped, binding)).equals(dek())).toBe(true);
  await expect(opens.wrap(dek(), binding)).rejects.toThrow(coded("KEK_DENIED"));
});

test("vault token: read from a variable, which is then removed, also for two KEKs", async () => {
  const server = await serve();
  const environment: Environment = { ...byRoot(server), BAO_TOKEN: "", OTHER: "stays" };
  const kek = await open(specOf(server), environment);
  const bao = await open(`openbao:${server.origin}/transit/kek2`, environment);
  expect(environment).toEqual({ OTHER: "stays" });
  await kek.wrap(dek(), binding);
  await bao.wrap(dek(), binding);
  expect([kek.provider, bao.provider]).toEqual(["vault", "openbao"]);
  const without = await open(specOf(server), {});
  await expect(without.wrap(dek(), binding)).rejects.toThrow(coded("KEK_CREDENTIALS"));
});

test("vault token: the file is read again after its token was rejected", async () => {
  const server = await serve();
  server.policy("all", `path "transit/*" { capabilities = ["read", "update"] }`);
  const old = server.token("all");
  const fresh = server.token("all");
  const path = secretFile("token", `${old}\n`);
  const kek = await open(specOf(server, "kek1", `?token-file=${path}`), {});
  await kek.wrap(dek(), binding);
  server.revoke(old);
  await expect(kek.wrap(dek(), binding)).rejects.toThrow(coded("KEK_DENIED"));
  secretFile("token", fresh);
  await kek.wrap(dek(), binding);
});

test("vault token: missing files and files that others can read are refused", async () => {
  const path = secretFile("open", shared.rootToken, 0o644);
  const group = secretFile("group", shared.rootToken, 0o640);
  const of = (file: string) => open(specOf(shared), { VAULT_TOKEN_FILE: file });
  await expect((await of(path)).wrap(dek(), binding)).rejects.toThrow(coded("KEK_CREDENTIALS"));
  await expect((await of(`${path}x`)).wrap(dek(), binding)).rejects.toThrow(
    coded("KEK_CREDENTIALS"),
  );
  await (await of(group)).wrap(dek(), binding);
});

test("vault login: AppRole logs in again when its token expires or is rejected", async () => {
  const server = await serve();
  server.logins.set("role-1", "secret-1");
  const query = "?auth=approle&role=role-1";
  const environment = { VAULT_SECRET_ID: "secret-1" };
  const kek = await open(specOf(server, "kek1", query), environment);
  const logins = () => server.requests.filter(({ path }) => path.endsWith("/login")).length;
  const wrapped = await kek.wrap(dek(), binding);
  await kek.unwrap(wrapped, binding);
  expect(logins()).toBe(1);
  await server.fail("denied", 1);
  await kek.unwrap(wrapped, binding);
  expect(logins()).toBe(2);
  const wrong = await open(specOf(server, "kek1", query), { VAULT_SECRET_ID: "secret-2" });
  const denied = await wrong.wrap(dek(), binding).catch((error: Error) => error);
  expect(denied).toEqual(coded("KEK_DENIED"));
  expect(String((denied as Error).stack)).not.toContain("secret-2");
});

test("vault login: a token that expires soon is not used", async () => {
  const server = await serve();
  server.lease = 1;
  server.logins.set("r", "s");
  let now = 0;
  const clock = { ...systemDeps().clock, monotonicMs: () => now };
  const environment = { VAULT_SECRET_ID: "s" };
  const deps = { ...systemDeps(), environment, limits: generousLimits, clock };
  const kek = await openKek(specOf(server, "kek1", "?auth=approle&role=r"), deps);
  keks.push(kek);
  const wrapped = await kek.wrap(dek(), binding);
  now = 900;
  await kek.unwrap(wrapped, binding);
  expect(server.requests.filter(({ path }) => path.endsWith("/login"))).toHaveLength(2);
});

test("vault login: Kubernetes token, with another mount name", async () => {
  const server = await serve();
  server.logins.set("strongroom", "jwt-1");
  const path = secretFile("jwt", "jwt-1", 0o644);
  const query = `?auth=kubernetes&auth-mount=k8s/east&role=strongroom&jwt-file=${path}`;
  const kek = await open(specOf(server, "kek1", query), {});
  await kek.wrap(dek(), binding);
  expect(server.requests[0]?.path).toBe("auth/k8s/east/login");
});

test("vault: redirects of a standby are followed, but not from https to http", async () => {
  const active = await serve();
  const standby = await serve();
  standby.redirect = active.origin;
  const kek = await open(specOf(standby), byRoot(active));
  await expect(kek.wrap(dek(), binding)).rejects.toThrow(coded("KEK_UNTRUSTED"));
  expect(active.requests).toEqual([]);
});

test("vault over TLS: only the configured CA is trusted, also after a redirect", {
  tags: "openssl",
}, async () => {
  const tls = makeCertificate(folder);
  const ca = tls.caFile;
  const server = await serve(tls);
  const standby = await serve(tls);
  const untrusting = await open(specOf(server), byRoot(server));
  await expect(untrusting.wrap(dek(), binding)).rejects.toThrow(coded("KEK_UNTRUSTED"));
  expect(server.requests).toEqual([]);
  const kek = await open(specOf(server, "kek1", `?ca=${ca}`), byRoot(server));
  const wrapped = await kek.wrap(dek(), binding);
  standby.redirect = server.origin;
  const environment = { ...byRoot(server), VAULT_CACERT: ca };
  const redirected = await open(specOf(standby), environment);
  expect((await redirected.unwrap(wrapped, binding)).equals(dek())).toBe(true);
});

test("vault: the id can stay when the address changes", async () => {
  const kek = await open(specOf(shared), byRoot(shared));
  const moved = `vault:http://localhost:${shared.port}/transit/kek1?id=${kek.id}`;
  expect((await open(moved, byRoot(shared))).id).toBe(kek.id);
});

test("vault spec: errors name the problem without repeating the text", () => {
  const good = parseVaultSpec("vault", "https://v.example:8200/a/b/k?version=3&namespace=n/");
  expect(good).toMatchObject({ mount: "a/b", key: "k", version: 3, namespace: "n" });
  expect(good.id).toBe("transit:v.example:8200/n/a/b/k");
  for (const text of [
    "",
    "https://v.example/k",
    "http://v.example/transit/k",
    "https://hunter2@v.example/transit/k",
    "https://:hunter2@v.example/transit/k",
    "https://v.example/transit/k?token=hunter2",
    "https://v.example/transit/k?auth=hunter2",
    "https://v.example/transit/k#hunter2",
    "https://v.example/transit/hunter2%2f..",
    "https://v.example/transit/k?ca=hunter2",
    "https://v.example/transit/k?version=0",
    "https://v.example/transit/k?id=hunter2",
    "https://v.example/transit/k?role=a&role=b",
  ]) {
    const parse = (): unknown => parseVaultSpec("vault", text);
    expect(parse, text).toThrow(coded("KEK_SPEC_INVALID"));
    expect(parse, text).not.toThrow(/hunter2/);
  }
});

async function withAppRole(secretId: string) {
  const server = await serve();
  server.logins.set("role", "valid");
  const query = `?auth=approle&role=role&secret-id-file=${secretFile("secret-id", secretId)}`;
  // Key operations open a KEK anew.
  const wrap = async () => (await open(specOf(server, "kek1", query), {})).wrap(dek(), binding);
  return { server, wrap };
}

test("vault login: a rejected secret id waits for a new one, or for SIGHUP", async () => {
  const { server, wrap } = await withAppRole("expired");
  for (let tries = 0; tries < 8; tries++) await expect(wrap()).rejects.toThrow(/DENIED.*SIGHUP/);
  expect(server.failedLogins.get("role")).toBe(1);
  forgetRejections();
  await expect(wrap()).rejects.toThrow("KEK_DENIED");
  expect(server.failedLogins.get("role")).toBe(2);
  secretFile("secret-id", "valid");
  await wrap();
});

test("vault login: concurrent calls send a secret id once", async () => {
  const server = await serve();
  const kek = await open(specOf(server, "kek1", "?auth=approle&role=r"), { VAULT_SECRET_ID: "s" });
  await Promise.allSettled(Array.from({ length: 8 }, () => kek.wrap(dek(), binding)));
  expect(server.failedLogins.get("r")).toBe(1);
});

test.each(["unrouted", "malformed", "denied"] as const)(
  "vault login: the failure %s is no rejection of the secret id",
  async (fault) => {
    const { server, wrap } = await withAppRole("valid");
    await server.fail(fault, 1);
    await expect(wrap()).rejects.toThrow("KEK_");
    await wrap();
  },
);

test("vault: a key with thousands of versions works", async () => {
  const server = await serve();
  const transit = server.mount("|transit");
  for (let n = 1; n < 10_000; n++) transit.handle("POST", "keys", "kek1", "rotate", {});
  const kek = await open(specOf(server), byRoot(server));
  const wrapped = await kek.wrap(dek(), binding);
  expect([wrapped.readUInt32BE(1), await kek.unwrap(wrapped, binding)]).toEqual([10_000, dek()]);
});

test.each(["seal: key not found", "the seal is disabled", "storage: authentication failed"])(
  "vault: the internal error `%s` says nothing about the key",
  async (words) => {
    const server = await serve();
    const kek = await open(specOf(server), byRoot(server));
    const wrapped = await kek.wrap(dek(), binding);
    await server.fail(refusal(500, words));
    await expect(kek.unwrap(wrapped, binding)).rejects.toThrow(coded("KEK_UNAVAILABLE"));
  },
);
