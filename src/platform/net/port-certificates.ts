/**
 * The only owner of a set of TLS files, for all ports that use them. It reloads them for every port
 * or for none, and renews the ports' ticket keys. Hazard: replacing an authority is how
 * certificates are revoked, so no port, session or open connection may go on trusting it.
 * @module
 */

import { createPrivateKey, hash, type KeyObject, X509Certificate } from "node:crypto";
import { resolve } from "node:path";
import { createSecureContext } from "node:tls";
import { StrongroomError } from "../../base/errors.ts";
import type { Volumes } from "../../base/ports.ts";
import { isStall, systemVolumes } from "../volumes/volumes.ts";
import { parseCertificates, usedCertificates } from "./expiry.ts";
import {
  type ClientCheck,
  keyAgeMsMax,
  portOptions,
  refuseRevocationList,
  type ServerTls,
  type TlsRestrictions,
} from "./tls-policy.ts";

/** Paths of PEM files. */
interface CertificatePaths {
  readonly cert: string;
  readonly key: string;
  readonly ca?: string | undefined;
}

/** The files as the configuration names them. */
export interface ConfiguredFiles extends CertificatePaths {
  /** Decrypts the key. A reload without one keeps the previous one. */
  readonly passphrase?: string | undefined;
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
  /** The code of all errors but VOLUME_STALLED. Default: SERVER_TLS_INVALID. */
  readonly code?: "ADMIN_TLS_INVALID";
  readonly restrictions?: TlsRestrictions | undefined;
  readonly volumes?: Volumes;
}

const kinds = ["cert", "key", "ca"] as const;

function privateKeyOf({ key, passphrase }: ServerTls): KeyObject {
  if (!key.includes("-BEGIN ENCRYPTED") && !key.includes(",ENCRYPTED"))
    return createPrivateKey(key);
  if (passphrase === undefined)
    throw new TypeError("the private key has a passphrase. Provide it with tls-key-file-pass");
  try {
    return createPrivateKey({ key, passphrase });
  } catch (cause) {
    throw new TypeError("tls-key-file-pass does not decrypt the private key", { cause });
  }
}

function checkFiles(tls: ServerTls): void {
  const key = privateKeyOf(tls);
  refuseRevocationList(tls.ca);
  createSecureContext(portOptions(tls));
  // OpenSSL compares a key only with a certificate of its type. Any other fails each handshake.
  if (!new X509Certificate(tls.cert).checkPrivateKey(key))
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
    return known.getOrInsertComputed(name, () =>
      [...trusted].some((issuer) => isIssuedBy(one, issuer)),
    );
  };
}

const digestOf = ({ cert, ca }: Pick<ServerTls, "cert" | "ca">): string =>
  [cert, ca ?? ""].map((pem) => hash("sha256", pem)).join();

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
  /** The absolute paths that CONFIG SET has left behind, which a configuration may still have. */
  private readonly replaced = { cert: new Set(), key: new Set(), ca: new Set() };
  /** Hashes the certificate and authorities in use. The key changes only with the certificate. */
  private digest = "";
  #passphrase: string | undefined;

  constructor({ passphrase, ...paths }: ConfiguredFiles, options: Options = {}) {
    this.paths = paths;
    this.#passphrase = passphrase;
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
   * @throws SERVER_TLS_INVALID, VOLUME_STALLED.
   */
  async attach(name: string, port: TlsPort): Promise<() => void> {
    (await this.prepare(() => this.paths, [[port, name]]))();
    this.ports.set(port, name);
    const timer = setInterval(() => port.renewTicketKeys(), keyAgeMsMax).unref();
    return () => {
      clearInterval(timer);
      this.ports.delete(port);
    };
  }

  /**
   * Reads the files for CONFIG SET. The others keep their paths. An empty `ca` is removed.
   * @returns a function that switches to them. Call it at once, or not at all.
   * @throws SERVER_TLS_INVALID, VOLUME_STALLED.
   */
  async prepareReplace(changed: Partial<CertificatePaths>): Promise<() => void> {
    const commit = await this.prepare(() => {
      const paths = { ...this.paths, ...changed };
      return { ...paths, ca: paths.ca || undefined };
    });
    return () => {
      const before = this.paths;
      commit();
      for (const kind of kinds)
        this.replaced[kind]
          .add(resolve(before[kind] ?? ""))
          .delete(resolve(this.paths[kind] ?? ""));
    };
  }

  /**
   * Reads the configured files, but does not return to one that CONFIG SET has left behind.
   * @returns a function that applies them, and lists the kinds of file that it has not changed.
   * @throws SERVER_TLS_INVALID, VOLUME_STALLED.
   */
  async prepareReload(configured: ConfiguredFiles = this.paths): Promise<() => Promise<string[]>> {
    const isStale = (kind: (typeof kinds)[number]): boolean =>
      this.replaced[kind].has(resolve(configured[kind] ?? ""));
    const commit = await this.prepare(() => {
      const kept = kinds.filter(isStale).map((kind) => [kind, this.paths[kind]]);
      return { ...configured, ...Object.fromEntries(kept) };
    });
    const before = this.paths;
    return async () => {
      // A CONFIG SET in the meantime has read newer files.
      if (this.paths !== before) return (await this.prepareReload(configured))();
      const stale = kinds.filter(isStale);
      commit();
      for (const kind of kinds) if (!stale.includes(kind)) this.replaced[kind].clear();
      return stale;
    };
  }

  /**
   * Switches to the files at the current paths if their contents have changed.
   * @returns whether they had.
   * @throws SERVER_TLS_INVALID, VOLUME_STALLED. The old files then stay in use.
   */
  async reloadIfChanged(): Promise<boolean> {
    const { paths } = this;
    const read = async () =>
      digestOf({ cert: await this.read(paths.cert), ...(await this.readAuthorities(paths)) });
    // `prepare` reports a file that cannot be read.
    if ((await read().catch(() => null)) === this.digest) return false;
    (await this.prepare(() => this.paths))();
    return true;
  }

  /** @param choose - Is called again if other files take effect while these are being read. */
  private async prepare(
    choose: () => ConfiguredFiles,
    added: readonly [TlsPort, string][] = [],
  ): Promise<() => void> {
    const before = this.paths;
    const { passphrase = this.#passphrase, ...paths } = choose();
    let key: Buffer | undefined;
    try {
      key = await this.read(paths.key);
      const tls = {
        key,
        passphrase,
        restrictions: this.options.restrictions,
        cert: await this.read(paths.cert),
        ...(await this.readAuthorities(paths)),
      };
      if (this.paths !== before) return this.prepare(choose, added);
      const ports = new Map([...this.ports, ...added]);
      checkFiles(tls);
      const authorities = tls.ca === undefined ? [] : parseCertificates(tls.ca);
      // The file may also contain the private key.
      const certificate = parseCertificates(tls.cert)[0].toString();
      const commits = [...ports.keys()].map((port) => port.prepare(tls));
      return () => {
        for (const listener of this.listeners) listener(certificate);
        this.paths = paths;
        this.#passphrase = passphrase;
        this.certificate = certificate;
        this.digest = digestOf(tls);
        for (const commit of commits) commit();
        for (const name of ports.values()) usedCertificates.noteListener(name, tls);
        this.trust(authorities);
      };
    } catch (cause) {
      if (isStall(cause)) throw cause;
      const code = this.options.code ?? "SERVER_TLS_INVALID";
      throw new StrongroomError(code, (cause as Error).message, { cause });
    } finally {
      key?.fill(0);
    }
  }

  private async read(path: string): Promise<Buffer> {
    return (await (this.options.volumes ?? systemVolumes).read(path)).bytes;
  }

  private async readAuthorities({
    ca,
  }: CertificatePaths): Promise<Pick<ServerTls, "ca" | "clients">> {
    const { clients = "required" } = this.options;
    if (ca !== undefined && clients !== "none") return { ca: await this.read(ca), clients };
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
