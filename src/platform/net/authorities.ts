/**
 * The default certificate authorities: Node's built-in ones, those in NODE_EXTRA_CA_CERTS, and the
 * system's store, which SSL_CERT_FILE and SSL_CERT_DIR can relocate. Hazard: Node reads them once
 * per process, so this module applies later changes to their files.
 * @module
 */
import { readdirSync, readFileSync, statSync } from "node:fs";
import { join } from "node:path";
import { getCACertificates, rootCertificates } from "node:tls";

/** Where Debian, Red Hat, SUSE and Alpine keep the system's store. */
const systemBundles = [
  "/etc/ssl/certs/ca-certificates.crt",
  "/etc/pki/tls/certs/ca-bundle.crt",
  "/etc/ssl/ca-bundle.pem",
  "/etc/ssl/cert.pem",
];

/** Splits the text of a PEM file (RFC 7468) into its certificates. */
export function certificatesIn(pem: string): string[] {
  return pem.match(/-----BEGIN ([\w ]*CERTIFICATE)-----[^-]+-----END \1-----/g) ?? [];
}

/** Makes PEM texts comparable. */
export const unwrapped = (pem: string): string => pem.replace(/\s/g, "");

/** As in OpenSSL, an unreadable file adds no authority. A connection that needs it says so. */
function ifReadable<T>(read: () => T[]): T[] {
  try {
    return read();
  } catch {
    return [];
  }
}

function authorityFiles(): string[] {
  const { NODE_EXTRA_CA_CERTS: extra, SSL_CERT_FILE: file, SSL_CERT_DIR: folders } = process.env;
  const filesIn = (folder: string) => readdirSync(folder).map((name) => join(folder, name));
  return [
    ...(extra ? [extra] : []),
    ...(file === undefined ? systemBundles : [file]),
    ...(folders?.split(":") ?? []).flatMap((folder) => ifReadable(() => filesIn(folder))),
  ];
}

function versionOf(path: string): number[] {
  const { ino, size, ctimeMs } = statSync(path);
  return [ino, size, ctimeMs];
}

/** The authorities that Node knows, and that do not depend on the files. */
function fixedAuthorities(inFiles: readonly string[]): string[] {
  const changing = new Set([...inFiles, ...getCACertificates("extra")].map(unwrapped));
  for (const builtIn of rootCertificates) changing.delete(unwrapped(builtIn));
  const all = [...getCACertificates("default"), ...getCACertificates("system")];
  return all.filter((one) => !changing.has(unwrapped(one)));
}

let last: { version: string; fixed: string[]; all: string[] } | null = null;

/** Returns the same array until one of the files changes. */
export function defaultAuthorities(): string[] {
  const files = authorityFiles();
  const version = files.map((path) => ifReadable(() => versionOf(path))).join();
  if (last?.version === version) return last.all;
  const read = (path: string) => ifReadable(() => certificatesIn(readFileSync(path, "latin1")));
  const inFiles = files.flatMap(read);
  const fixed = last?.fixed ?? fixedAuthorities(inFiles);
  const distinct = new Map([...fixed, ...inFiles].map((one) => [unwrapped(one), one]));
  last = { version, fixed, all: [...distinct.values()] };
  return last.all;
}
