/**
 * Checks the PEM files of a TLS listener. Hazard: OpenSSL compares a private key only with a
 * certificate of the same type. It accepts an RSA key next to an ECDSA certificate, for example,
 * and then fails every handshake.
 * @module
 */
import { constants, createPrivateKey, X509Certificate } from "node:crypto";
import { createSecureContext, type SecureContextOptions } from "node:tls";

/** @throws if a listener could not serve clients with these files. */
export function checkServerFiles(
  files: SecureContextOptions & { readonly cert: Buffer; readonly key: Buffer },
): void {
  if (files.key.includes("-BEGIN ENCRYPTED") || files.key.includes(",ENCRYPTED"))
    throw new TypeError("the private key has a passphrase; remove it with `openssl pkey`");
  createSecureContext(files);
  if (!new X509Certificate(files.cert).checkPrivateKey(createPrivateKey(files.key)))
    throw new TypeError("the private key does not belong to the certificate");
}

/**
 * Turns session resumption off for a listener that checks client certificates. OpenSSL does not
 * verify a resumed session again, and issues a new ticket for it (RFC 8446, section 4.6.1), so a
 * client could keep connecting after its certificate or its authority has expired.
 */
export function sessionOptions({ ca }: { readonly ca?: unknown }): { secureOptions: number } {
  return { secureOptions: ca === undefined ? 0 : constants.SSL_OP_NO_TICKET };
}
