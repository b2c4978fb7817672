/**
 * Test helper: creates a self-signed certificate with `openssl`. It is also its own authority.
 * @module
 */
import { execFileSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { join } from "node:path";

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
  const keyFile = join(folder, "tls.key");
  const caFile = join(folder, "tls.pem");
  const subjects = ["IP:127.0.0.1", ...names.map((name) => `DNS:${name}`)].join(",");
  const words = [
    ...["req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:prime256v1", "-nodes"],
    ...["-days", String(days), "-keyout", keyFile, "-out", caFile],
    ...["-subj", "/CN=test", "-addext", `subjectAltName=${subjects}`],
  ];
  execFileSync("openssl", words, { stdio: "ignore" });
  const read = (path: string): string => readFileSync(path, "utf8");
  return { cert: read(caFile), key: read(keyFile), caFile, keyFile };
}
