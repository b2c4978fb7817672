/**
 * The certificate authorities that outgoing TLS connections trust. By default, Node.js trusts only
 * its built-in list, so it would refuse a company's own authority even though every other program
 * on the machine accepts it. The defaults of the process are not changed, because the library runs
 * inside other applications.
 * @module
 */

import { X509Certificate } from "node:crypto";
import { createSecureContext, type PeerCertificate, type SecureContext } from "node:tls";
import { protocolOptions, refuseRevocationList, verifiesServer } from "./tls-policy.ts";

/** The contents of PEM files. */
export interface ClientTls {
  /** Replaces the default certificate authorities. */
  readonly ca?: string | Buffer;
  /** A client certificate. */
  readonly cert?: string | Buffer;
  readonly key?: string | Buffer;
}

type Authorities = string | Buffer | (string | Buffer)[];

const contexts = new WeakMap<object, { trusted: unknown; context: SecureContext }>();

/**
 * The options for an outgoing connection. The context is cached for each `tls` object, because
 * parsing hundreds of certificates blocks the thread for tens of milliseconds.
 * @param trusted - The current authorities: those in `tls`, a service's own, or the default ones.
 * @throws OpenSSL's errors, with `code`, for an invalid client certificate or key;
 *   CRL_NOT_SUPPORTED.
 */
export function clientOptions(tls: ClientTls, trusted: Authorities) {
  return { ...verifiesServer, secureContext: clientContext(tls, trusted) };
}

function clientContext(tls: ClientTls, trusted: Authorities): SecureContext {
  const { cert, key } = tls;
  // The clients without a certificate share the context of the default authorities.
  const owner = Array.isArray(trusted) && cert === undefined ? trusted : tls;
  const cached = contexts.get(owner);
  if (cached?.trusted === trusted) return cached.context;
  refuseRevocationList(trusted);
  // Node would replace the text of an empty file with its default authorities.
  const context = createSecureContext({ ...protocolOptions(), ca: [trusted].flat(), cert, key });
  contexts.set(owner, { trusted, context });
  return context;
}

/** Options for `tls.connect` that accept exactly this PEM certificate, regardless of its name. */
export function pinnedTo(certificate: string) {
  const { fingerprint256 } = new X509Certificate(certificate);
  return {
    ...protocolOptions(),
    ...verifiesServer,
    ca: certificate,
    allowPartialTrustChain: true,
    checkServerIdentity: (_host: string, shown: PeerCertificate) =>
      shown.fingerprint256 === fingerprint256 ? undefined : new Error("another certificate"),
  };
}

const untrusted = new RegExp(
  "^(CERT_|CRL_|DEPTH_ZERO_SELF_SIGNED|SELF_SIGNED|UNABLE_TO_(GET|VERIFY|DECRYPT)|HOSTNAME_|" +
    "INVALID_(CA|PURPOSE)|ERR_TLS_CERT|PATH_LENGTH_EXCEEDED)",
);

/** True for a Node or OpenSSL error code which means that a certificate cannot be verified. */
export function isUntrusted(code: string): boolean {
  return untrusted.test(code);
}
