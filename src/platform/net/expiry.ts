/**
 * Keeps track of when the certificates in use expire. Hazard: open connections outlive their
 * certificates, so an expiry goes unnoticed until the next connection, often during another
 * failure. Certificates are noted where they take effect, because a renewed file that nothing has
 * loaded must not end the warning. See docs/operations/certificates.md.
 * @module
 */
import { X509Certificate } from "node:crypto";
import { type DetailedPeerCertificate, rootCertificates, type TLSSocket } from "node:tls";
import { certificatesIn, unwrapped } from "./authorities.ts";

export interface CertificateExpiry {
  /** For example `certificate of the admin port`. It contains no path. */
  readonly name: string;
  readonly expiresMs: number;
}

/** A service that has not been contacted for this long is no longer in use. */
const contactMsMax = 2 * 3600_000;
const chainLengthMax = 10;

let publicRoots: ReadonlySet<string> | null = null;

/** Public authorities and their customers renew on their own schedule, often in the last month. */
function isPublic(certificate: X509Certificate): boolean {
  publicRoots ??= new Set(rootCertificates.map(unwrapped));
  return publicRoots.has(unwrapped(certificate.toString()));
}

/** @throws if there is no valid certificate, which a TLS context accepts for its authorities. */
export function parseCertificates(pem: unknown): X509Certificate[] {
  const found = certificatesIn(String(pem)).map((one) => new X509Certificate(one));
  if (found.length === 0) throw new TypeError("a file contains no certificate in PEM format");
  return found;
}

const endOf = (certificate: X509Certificate): number => certificate.validToDate.getTime();
const firstEnd = (chain: readonly X509Certificate[]): number => Math.min(...chain.map(endOf));

/** A renewed authority replaces one with the same name, and bundles often keep expired ones. */
function bundleEnd(pem: unknown): number {
  const own = parseCertificates(pem).filter((one) => !isPublic(one));
  const renewals = [...Map.groupBy(own, ({ subject }) => subject).values()];
  const ends = renewals.map((same) => Math.max(...same.map(endOf)));
  const coming = ends.filter((end) => end > Date.now());
  return Math.min(...(coming.length > 0 ? coming : ends));
}

/** The server's certificate, followed by its issuers up to the trusted root. */
function chainOf(socket: TLSSocket): X509Certificate[] {
  const chain: X509Certificate[] = [];
  let link: DetailedPeerCertificate | undefined = socket.getPeerCertificate(true);
  while (link?.raw !== undefined && chain.length < chainLengthMax) {
    chain.push(new X509Certificate(link.raw));
    link = link.issuerCertificate === link ? undefined : link.issuerCertificate;
  }
  return chain;
}

class UsedCertificates {
  private readonly known = new Map<string, { expiresMs: number; keptUntilMs: number }>();

  /** Call when a listener starts to use these PEM texts. */
  noteListener(
    port: string,
    { cert, ca }: { readonly cert?: unknown; readonly ca?: unknown },
  ): void {
    this.note(`certificate of the ${port}`, firstEnd(parseCertificates(cert)), Infinity);
    if (ca !== undefined)
      this.note(`authority for clients of the ${port}`, bundleEnd(ca), Infinity);
  }

  /** Call whenever the certificate for a service has been read. */
  noteClient(service: string, cert: string | Buffer): void {
    this.note(`client certificate for ${service}`, firstEnd(parseCertificates(cert)), contactMsMax);
  }

  /** Call after a handshake, which shows which of the trusted authorities matters. */
  noteServer(address: string, socket: TLSSocket): void {
    const chain = chainOf(socket);
    if (chain.length === 0) return;
    const own = chain.some(isPublic) ? [] : chain;
    this.note(`certificate of the server ${address}`, firstEnd(own.slice(0, 1)), contactMsMax);
    this.note(`authority of the server ${address}`, firstEnd(own.slice(1)), contactMsMax);
  }

  private note(name: string, expiresMs: number, keptMs: number): void {
    if (!Number.isFinite(expiresMs)) this.known.delete(name);
    else this.known.set(name, { expiresMs, keptUntilMs: performance.now() + keptMs });
  }

  list(): CertificateExpiry[] {
    return [...this.known]
      .filter(([, { keptUntilMs }]) => performance.now() < keptUntilMs)
      .map(([name, { expiresMs }]) => ({ name, expiresMs }));
  }
}

/** One list for the process, because the SDKs open their connections far from any node. */
export const usedCertificates = new UsedCertificates();
