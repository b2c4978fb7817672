/**
 * The default certificate authorities: Node's built-in ones, those in NODE_EXTRA_CA_CERTS, and the
 * system's store, which SSL_CERT_FILE and SSL_CERT_DIR can relocate. Hazard: Node reads them once
 * per process, so this module applies later changes to their files.
 * @module
 */

import { getCACertificates, rootCertificates } from "node:tls";
import { type AuthorityFiles, readAuthorities } from "../volumes/authority-calls.ts";
import { isStall, systemVolumes } from "../volumes/volumes.ts";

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

function authorityPaths(): [files: string[], folders: string[]] {
  const { NODE_EXTRA_CA_CERTS: extra, SSL_CERT_FILE: file, SSL_CERT_DIR: folders } = process.env;
  const files = [...(extra ? [extra] : []), ...(file === undefined ? systemBundles : [file])];
  return [files, folders?.split(":") ?? []];
}

/** The authorities that Node knows, and that do not depend on the files. */
function fixedAuthorities(inFiles: readonly string[], ofSystem: readonly string[]): string[] {
  const changing = new Set([...inFiles, ...getCACertificates("extra")].map(unwrapped));
  for (const builtIn of rootCertificates) changing.delete(unwrapped(builtIn));
  const all = [...getCACertificates("default"), ...ofSystem];
  return all.filter((one) => !changing.has(unwrapped(one)));
}

let last: { version: string; fixed: string[]; all: string[] } | null = null;

/** @param found - Null if the files have not changed. */
function authoritiesOf(found: AuthorityFiles | null): string[] {
  if (found !== null && found.version !== last?.version) {
    const inFiles = found.texts.flatMap(certificatesIn);
    const fixed = last?.fixed ?? fixedAuthorities(inFiles, found.ofSystem);
    const distinct = new Map([...fixed, ...inFiles].map((one) => [unwrapped(one), one]));
    last = { version: found.version, fixed, all: [...distinct.values()] };
  }
  return last?.all ?? [];
}

/**
 * Returns the same array until one of the files changes, and while their volume hangs.
 * @throws VOLUME_STALLED if they have never been read.
 */
export async function defaultAuthorities(): Promise<string[]> {
  const rules = { subject: "the system's certificate authorities" };
  try {
    const args = [...authorityPaths(), last?.version ?? null] as const;
    return authoritiesOf(await systemVolumes.threads.run(rules, "readAuthorities", ...args));
  } catch (error) {
    if (last === null || !isStall(error)) throw error;
    return last.all;
  }
}

/** For commands that do not run a node. */
export function defaultAuthoritiesBlocking(): string[] {
  return authoritiesOf(readAuthorities(...authorityPaths(), last?.version ?? null));
}
