/**
 * The only owner of a set of TLS files, for all ports that use them. It reloads them for every port
 * or for none, and renews the ports' ticket keys. Hazard: replacing an authority is how
 * certificates are revoked, so no port, session or open connection may go on trusting it.
 * @module
 */
import { createPrivateKey, X509Certificate } from "node:crypto";
import { readFileSync } from "node:fs";
import { resolve } from "node:path";
import { createSecureContext } from "node:tls";
import { StrongroomError } from "../../base/errors.ts";
import { parseCertificates, usedCertificates } from "./expiry.ts";
import {
  type ClientCheck,
  keyAgeMsMax,
  portOptions,
  refuseRevocationList,
  type ServerTls,
} from "./tls-policy.ts";

/** Paths of PEM files. */
export interface CertificatePaths {
  readonly cert: string;
  readonly key: string;
  readonly ca?: string | undefined;
}

/** True if the client with this certificate may stay connected. */
export type TrustCheck = (certificate: X509Certificate) => boolean;

export interface TlsPort {
  /**
   * The returned function applies the files to new connections, and ends all resumable sessions.
   * `tls.key` is zeroed before it is called.
   */
  prepare(tls: ServerTls): () => void;
  /** Replaces the keys of session tickets, which can decrypt recorded TLS 1.2 sessions. */
  renewTicketKeys(): void;
  /** Closes all handshakes, and the connections whose verified certificate fails the check. */
  closeUntrusted(isTrusted: TrustCheck): void;
}

interface Options {
  /** With `none`, the authorities are not used. Default: `required`. */
  readonly clients?: ClientCheck | "none";
  /** The code of all errors. Default: SERVER_TLS_INVALID. */
  readonly code?: "ADMIN_TLS_INVALID";
}

const kinds = ["cert", "key", "ca"] as const;

function checkFiles(tls: ServerTls): void {
  if (tls.key.includes("-BEGIN ENCRYPTED") || tls.key.includes(",ENCRYPTED"))
    throw new TypeError("the private key has a passphrase; remove it with `openssl pkey`");
  refuseRevocationList(tls.ca);
  createSecureContext(portOptions(tls));
  // OpenSSL compares a key only with a certificate of its type. Any other fails each handshake.
  if (!new X509Certificate(tls.cert).checkPrivateKey(createPrivateKey(tls.key)))
    throw new TypeError("the private key does not belong to the certificate");
}

const isIssuedBy = (one: X509Certificate, issuer: X509Certificate): boolean =>
  one.checkIssued(issuer) && one.verify(issuer.publicKey);

/** A connection does not keep its client's chain, so only the file can supply intermediates. */
function trustIn(authorities: readonly X509Certificate[]): TrustCheck {
  const trusted = new Set(authorities.filter((one) => one.verify(one.publicKey)));
  for (const issuer of trusted)
    for (const one of authorities) if (isIssuedBy(one, issuer)) trusted.add(one);
  const known = new Map([...trusted].map((one) => [one.fingerprint256, true]));
  return (one) => {
    const name = one.fingerprint256;
    const isTrusted = known.get(name) ?? [...trusted].some((issuer) => isIssuedBy(one, issuer));
    known.set(name, isTrusted);
    return isTrusted;
  };
}

export class PortCertificates {
  /** The files in use. */
  paths: CertificatePaths;
  /** The certificate in use, in PEM format. It is "" until a port is attached. */
  certificate = "";
  /** Called when the connections of a removed authority have been closed. */
  onRevoked = (): void => {};
  private readonly options: Options;
  /** With their names, such as "admin port". */
  private readonly ports = new Map<TlsPort, string>();
  private readonly listeners: ((certificate: string) => void)[] = [];
  private authorities: readonly X509Certificate[] = [];
  /** The absolute paths that `replace` has left behind, and that a configuration may still have. */
  private readonly replaced = { cert: new Set(), key: new Set(), ca: new Set() };

  constructor(paths: CertificatePaths, options: Options = {}) {
    this.paths = paths;
    this.options = options;
  }

  get checksClients(): boolean {
    return this.paths.ca !== undefined && this.options.clients !== "none";
  }

  /** Calls `listener` with the certificate, in PEM format, just before the files take effect. */
  onChange(listener: (certificate: string) => void): void {
    this.listeners.push(listener);
  }

  /**
   * Reads the files for a port that is about to listen.
   * @returns a function to call when the port closes.
   * @throws SERVER_TLS_INVALID.
   */
  attach(name: string, port: TlsPort): () => void {
    this.prepare(this.paths, new Map(this.ports).set(port, name))();
    this.ports.set(port, name);
    const timer = setInterval(() => port.renewTicketKeys(), keyAgeMsMax).unref();
    return () => {
      clearInterval(timer);
      this.ports.delete(port);
    };
  }

  /** Switches to these files, as CONFIG SET does. @throws SERVER_TLS_INVALID. */
  replace(paths: CertificatePaths): void {
    const before = this.paths;
    this.prepare(paths)();
    for (const kind of kinds)
      this.replaced[kind].add(resolve(before[kind] ?? "")).delete(resolve(paths[kind] ?? ""));
  }

  /**
   * Reads the configured files, but does not return to one that `replace` has left behind.
   * @returns a function that applies them, and lists the kinds of file that it has not changed.
   * @throws SERVER_TLS_INVALID.
   */
  prepareReload(configured = this.paths): () => string[] {
    const stale = kinds.filter((kind) => this.replaced[kind].has(resolve(configured[kind] ?? "")));
    const kept = Object.fromEntries(stale.map((kind) => [kind, this.paths[kind]]));
    const commit = this.prepare({ ...configured, ...kept });
    const before = this.paths;
    return () => {
      // A `replace` in the meantime has read newer files.
      if (this.paths !== before) return this.prepareReload(configured)();
      commit();
      for (const kind of kinds) if (!stale.includes(kind)) this.replaced[kind].clear();
      return stale;
    };
  }

  private prepare(paths: CertificatePaths, ports = this.ports): () => void {
    let key: Buffer | undefined;
    try {
      key = readFileSync(paths.key);
      const tls = { key, cert: readFileSync(paths.cert), ...this.readAuthorities(paths) };
      checkFiles(tls);
      const authorities = tls.ca === undefined ? [] : parseCertificates(tls.ca);
      // The file may also contain the private key.
      const certificate = parseCertificates(tls.cert)[0].toString();
      const commits = [...ports.keys()].map((port) => port.prepare(tls));
      return () => {
        for (const listener of this.listeners) listener(certificate);
        this.paths = paths;
        this.certificate = certificate;
        for (const commit of commits) commit();
        for (const name of ports.values()) usedCertificates.noteListener(name, tls);
        this.trust(authorities);
      };
    } catch (cause) {
      const code = this.options.code ?? "SERVER_TLS_INVALID";
      throw new StrongroomError(code, (cause as Error).message, { cause });
    } finally {
      key?.fill(0);
    }
  }

  private readAuthorities({ ca }: CertificatePaths): Pick<ServerTls, "ca" | "clients"> {
    const { clients = "required" } = this.options;
    if (ca !== undefined && clients !== "none") return { ca: readFileSync(ca), clients };
    if (this.checksClients)
      throw new TypeError(
        "without tls-ca-cert-file, clients would no longer need a certificate. To allow that, " +
          "restart the node with tls-auth-clients no",
      );
    return { clients: "lenient" };
  }

  private trust(authorities: readonly X509Certificate[]): void {
    const isKept = (old: X509Certificate): boolean =>
      authorities.some((one) => one.subject === old.subject && one.publicKey.equals(old.publicKey));
    const hasRemoved = !this.authorities.every(isKept);
    this.authorities = authorities;
    if (!hasRemoved) return;
    const isTrusted = trustIn(authorities);
    // The client that has sent CONFIG SET gets its reply first.
    setImmediate(() => {
      for (const port of this.ports.keys()) port.closeUntrusted(isTrusted);
      this.onRevoked();
    });
  }
}
