/**
 * Test helper: creates certificates with `openssl`. A self-signed one is also an authority.
 * @module
 */
import { execFileSync } from "node:child_process";
import { mkdtempSync, readFileSync } from "node:fs";
import { dirname, join } from "node:path";

export interface TestCertificate {
  /** PEM. */
  readonly cert: string;
  readonly key: string;
  /** The paths of `cert` and `key`. */
  readonly caFile: string;
  readonly keyFile: string;
}

/** @param names - The host names for which it is valid, besides 127.0.0.1. */
export function makeCertificate(folder: string, ...names: string[]): TestCertificate {
  return makeExpiringCertificate(folder, 90, ...names);
}

export function makeExpiringCertificate(
  folder: string,
  days: number,
  ...names: string[]
): TestCertificate {
  const subjects = ["IP:127.0.0.1", ...names.map((name) => `DNS:${name}`)].join(",");
  return create(folder, [
    "-days",
    String(days),
    "-subj",
    "/CN=test",
    "-addext",
    `subjectAltName=${subjects}`,
  ]);
}

/** @param more - Further arguments of `openssl req`. */
export function issueCertificate(
  issuer: TestCertificate,
  subject: string,
  ...more: string[]
): TestCertificate {
  const folder = mkdtempSync(join(dirname(issuer.caFile), "issued-"));
  return create(folder, [
    "-CA",
    issuer.caFile,
    "-CAkey",
    issuer.keyFile,
    "-utf8",
    "-subj",
    subject,
    ...more,
  ]);
}

/** Stands in for a certificate revocation list, which nothing parses. */
export const revocationList = "-----BEGIN X509 CRL-----\nMAA=\n-----END X509 CRL-----\n";

function create(folder: string, more: readonly string[]): TestCertificate {
  const keyFile = join(folder, "tls.key");
  const caFile = join(folder, "tls.pem");
  const words = [
    ...["req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:prime256v1", "-nodes"],
    ...["-keyout", keyFile, "-out", caFile, ...more],
  ];
  execFileSync("openssl", words, { stdio: "ignore" });
  const read = (path: string): string => readFileSync(path, "utf8");
  return { cert: read(caFile), key: read(keyFile), caFile, keyFile };
}
