import { X509Certificate } from "node:crypto";
import { isIP } from "node:net";
import { expect, test } from "vitest";
import { systemRandom } from "./random.ts";
import { issueCredentials } from "./x509.ts";

function issue(fill: number, host = "10.0.0.1") {
  const { ca, cert } = issueCredentials(Buffer.alloc(32, fill), host, systemRandom);
  return { ca: new X509Certificate(ca), cert: new X509Certificate(cert) };
}

test("x509: the same secret recreates the authority, and each certificate has a new key", () => {
  const [first, again, other] = [1, 1, 2].map((fill) => issue(fill));
  expect(first.cert.checkIssued(again.ca) && first.cert.verify(again.ca.publicKey)).toBe(true);
  expect(first.cert.verify(other.ca.publicKey)).toBe(false);
  expect(first.cert.publicKey.equals(again.cert.publicKey)).toBe(false);
  expect([first.ca.ca, first.cert.ca]).toEqual([true, false]);
});

test("x509: no clock makes a certificate invalid", () => {
  for (const { validFromDate, validToDate } of Object.values(issue(1)))
    expect([validFromDate.getTime(), validToDate.getUTCFullYear()]).toEqual([0, 9999]);
});

test.each(["10.0.0.2", "::1", "fd00::a:2", "db.example"])("x509: it is valid for %s", (host) => {
  const { cert } = issue(1, host);
  expect(isIP(host) ? cert.checkIP(host) : cert.checkHost(host)).toBe(host);
  expect(cert.checkIP("10.0.0.3")).toBeUndefined();
});
