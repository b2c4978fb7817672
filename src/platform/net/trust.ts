/**
 * The certificate authorities that outgoing TLS connections trust. By default, Node.js trusts only
 * its built-in list, so it would refuse a company's own authority even though every other program
 * on the machine accepts it. The defaults of the process are not changed, because the library runs
 * inside other applications.
 * @module
 */
import { createSecureContext, getCACertificates, type SecureContext } from "node:tls";

/** The contents of PEM files. */
export interface ClientTls {
  /** Replaces the default certificate authorities. */
  readonly ca?: string | Buffer;
  /** A client certificate. */
  readonly cert?: string | Buffer;
  readonly key?: string | Buffer;
}

const defaults: ClientTls = {};
const contexts = new WeakMap<ClientTls, SecureContext>();

/**
 * Node's built-in authorities, those in NODE_EXTRA_CA_CERTS, and the system's store, which
 * SSL_CERT_FILE and SSL_CERT_DIR can relocate. Node reads them once per process.
 */
export function defaultAuthorities(): string[] {
  return [...new Set([...getCACertificates("default"), ...getCACertificates("system")])];
}

/**
 * The context for `tls.connect`. It is cached for each `tls` object, because parsing hundreds of
 * certificates blocks the thread for tens of milliseconds.
 * @throws OpenSSL's errors, with `code`, for an invalid client certificate or key.
 */
export function clientContext(tls: ClientTls): SecureContext {
  const { ca, cert, key } = tls;
  const owner = ca === undefined && cert === undefined ? defaults : tls;
  const context =
    contexts.get(owner) ?? createSecureContext({ ca: ca ?? defaultAuthorities(), cert, key });
  contexts.set(owner, context);
  return context;
}

const untrusted = new RegExp(
  "^(CERT_|CRL_|DEPTH_ZERO_SELF_SIGNED|SELF_SIGNED|UNABLE_TO_(GET|VERIFY|DECRYPT)|HOSTNAME_|" +
    "INVALID_(CA|PURPOSE)|ERR_TLS_CERT|PATH_LENGTH_EXCEEDED)",
);

/** True for a Node or OpenSSL error code which means that a certificate cannot be verified. */
export function isUntrusted(code: string): boolean {
  return untrusted.test(code);
}
