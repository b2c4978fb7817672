// Goal: only a verified certificate logs a client in, only as the user that it names exactly, and
// the audit log records it. test/differential/certificate-users.test.ts compares the replies.
// @module-tag openssl

import { X509Certificate } from "node:crypto";
import { once } from "node:events";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { ConnectionOptions } from "node:tls";
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, test } from "vitest";
import type { AuditEvent } from "../../audit/event.ts";
import {
  issueCertificate,
  makeCertificate,
  type TestCertificate,
} from "../../platform/testing/certificate.ts";
import { until } from "../../platform/testing/wait.ts";
import { onlyTls, Rig } from "./testing/rig.ts";
import { TlsClient } from "./testing/tls-client.ts";

const folder = mkdtempSync(join(tmpdir(), "certificate-login-"));
let authority: TestCertificate;
let app: TestCertificate;
let rig: Rig;
let events: AuditEvent[];

beforeAll(() => {
  authority = makeCertificate(folder);
  app = issueCertificate(authority, "/O=shop/CN=app");
});
afterEach(() => rig.end());
afterAll(() => rmSync(folder, { recursive: true }));

const open = async (options: ConnectionOptions) => new TlsClient(await rig.openPlain(), options);

/** @returns the last line of the reply, or "" if the connection is closed. */
async function ask(client: TlsClient, line = "ACL WHOAMI"): Promise<string> {
  client.received = "";
  client.secure.write(`${line}\r\n`);
  await until(() => client.received !== "" || client.secure.destroyed);
  return client.received.split("\r\n").at(-2) ?? "";
}

const userOf = async (options: ConnectionOptions) => ask(await open(options));
const run = async (line: string) => ask(await open({}), line);

function names(): void {
  test("a name inside another field, or one of several common names, is not used", async () => {
    for (const subject of ["/O=x\nCN=app", "/CN=app/CN=other", "/CN=other/CN=app", "/CN=App"])
      expect(await userOf(issueCertificate(authority, subject)), subject).toBe("default");
    await run("CONFIG SET tls-auth-clients-user URI");
    const config = join(folder, "openssl.cnf");
    writeFileSync(config, "[own]\nsubjectAltName=@all\n[all]\nDNS=app\nURI=a:b, URI:app, c\n");
    const forged = issueCertificate(authority, "/CN=app", "-config", config, "-extensions", "own");
    expect(await userOf(forged)).toBe("default");
    expect(rig.listening.redis.aclLog.entries[0].user).toBe("a:b, URI:app, c");
  });

  test("a certificate from another authority is refused", async () => {
    const other = makeCertificate(mkdtempSync(join(folder, "other")));
    expect(await userOf(issueCertificate(other, "/CN=app"))).toBe("");
  });

  test.each(["TLSv1.2", "TLSv1.3"] as const)("a session is no login, %s", async (maxVersion) => {
    const [session] = await once((await open({ ...app, maxVersion })).secure, "session");
    expect(await userOf({ session, maxVersion })).toBe("default");
    expect(await userOf({ session, maxVersion, ...app })).toBe("app");
  });
}

function revocation(): void {
  test("successful and failed logins are audited", async () => {
    for (const change of ["SETUSER app on", "SETUSER app off", "DELUSER app"]) {
      await run(`ACL ${change}`);
      await userOf(app);
    }
    const logins = events.filter(({ event }) => event === "login");
    expect(logins.map(({ user, code }) => [user, code])).toEqual([
      ["app", undefined],
      ["app", "DENIED"],
      [undefined, "DENIED"],
    ]);
    const detail = { serial: new X509Certificate(app.cert).serialNumber };
    for (const one of logins) expect(one).toMatchObject({ what: "certificate", detail });
  });

  test("an intermediate authority keeps its clients only as long as its root", async () => {
    const middle = issueCertificate(authority, "/CN=middle");
    const [one, two] = [1, 2].map(() => makeCertificate(mkdtempSync(join(folder, "other"))));
    const trust = (...all: TestCertificate[]) => {
      writeFileSync(join(folder, "bundle"), all.map(({ cert }) => cert).join(""));
      return run(`CONFIG SET tls-ca-cert-file ${join(folder, "bundle")}`);
    };
    await trust(middle, authority, one, two);
    const client = await open(issueCertificate(middle, "/CN=app"));
    expect(await ask(client)).toBe("app");
    expect([await trust(middle, authority, one), await ask(client)]).toEqual(["+OK", "app"]);
    expect([await trust(middle, one), await ask(client)]).toEqual(["+OK", ""]);
  });

  test("the setting is refused unless the port verifies certificates", async () => {
    await rig.listening.close();
    await rig.serve();
    expect(await run("CONFIG SET tls-auth-clients-user CN")).toContain("it needs tls-port");
  });
}

function suite(nodeSockets: boolean): void {
  beforeEach(async () => {
    events = [];
    const audit = { note: (event: AuditEvent) => events.push(event) };
    rig = new Rig({ ...onlyTls, nodeSockets, audit, auditLogins: true, clients: "optional" });
    await rig.serve({ tlsCa: authority.caFile, settings: { "tls-auth-clients-user": "CN" } });
    expect(await run("ACL SETUSER app on +@all")).toBe("+OK");
  });
  names();
  revocation();
}

describe("certificate login with node:tls", () => suite(true));
describe("certificate login with the addon", { tags: "addon" }, () => suite(false));
