/**
 * Checks the host name of a request, to prevent DNS rebinding: the owner of a web page points its
 * name at 127.0.0.1, and the browser then lets the page read responses from this port. Such a
 * request has the page's name in the `Host` header, so only IP addresses and the names of this
 * server are accepted. RFC 9110, section 7.2; RFC 9113, section 8.3.1 (`:authority`).
 * @module
 */
import { X509Certificate } from "node:crypto";
import { isIP } from "node:net";
import { StrongroomError } from "../../base/errors.ts";

interface OwnNames {
  /** The name or address that the server listens on. */
  readonly host: string;
  /** The server's certificate, PEM. Clients may use the names in it. */
  readonly certificate?: Buffer | undefined;
  /** A reverse proxy may pass on its host name. */
  readonly publicUrl?: URL | undefined;
}

function readCertificate(pem: Buffer): X509Certificate {
  try {
    return new X509Certificate(pem);
  } catch (cause) {
    const { code = "unknown" } = cause as NodeJS.ErrnoException;
    throw new StrongroomError("ADMIN_TLS_INVALID", code, { cause });
  }
}

/**
 * Returns a function that checks `Host` and `:authority`. It accepts requests without either, which
 * no browser sends.
 * @throws ADMIN_TLS_INVALID.
 */
export function hostCheck(own: OwnNames): (given: string | undefined) => boolean {
  const certificate = own.certificate === undefined ? null : readCertificate(own.certificate);
  const names = ["localhost", own.host.toLowerCase(), own.publicUrl?.hostname];
  return (given) => {
    if (given === undefined) return true;
    const match = /^(?:\[([^\]]*)\]|([^:]*))(?::\d*)?$/.exec(given);
    const name = (match?.[1] ?? match?.[2] ?? "").toLowerCase();
    if (isIP(name) !== 0 || names.includes(name)) return true;
    return /^[\w.-]+$/.test(name) && certificate?.checkHost(name) !== undefined;
  };
}
