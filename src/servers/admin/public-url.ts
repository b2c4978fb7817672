/**
 * The address at which browsers reach the admin port through a reverse proxy. It comes only from
 * `--admin-url`. Hazard: any client can send `X-Forwarded-…` headers, so they never decide which
 * host or origin is accepted, and never grant a right. See
 * docs/design/administration.md#the-console.
 * @module
 */
import type { IncomingHttpHeaders } from "node:http";
import { isIP } from "node:net";
import { isLoopback } from "../../base/address.ts";
import { StrongroomError } from "../../base/errors.ts";

/**
 * @returns a URL whose path ends with `/`, and needs no escaping in HTML or in a cookie.
 * @throws CONFIG_INVALID.
 */
export function parsePublicUrl(text: string): URL {
  const invalid = (why: string) => new StrongroomError("CONFIG_INVALID", `admin-url ${why}`);
  const isPlain = /^https?:\/\/[^/\\\s?#@*]+(\/[\w~-][\w.~-]*)*\/?$/.test(text);
  const url = isPlain ? URL.parse(text.replace(/\/?$/, "/")) : null;
  if (url === null) throw invalid("must be https://HOST[:PORT][/PATH]");
  if (url.protocol === "http:" && !isLoopback(url.hostname))
    throw invalid("must use https, because passwords and data pass through the console");
  if (url.pathname === "/session/") throw invalid("cannot have the path /session");
  return url;
}

/** Accepts requests from a proxy that keeps the public path, and from one that removes it. */
export function withoutPublicPath(path: string, publicUrl: URL | null): string {
  const root = publicUrl?.pathname ?? "/";
  return `${path}/`.startsWith(root) ? `/${path.slice(root.length)}` : path;
}

/** True if a proxy has marked the request. Not every proxy does. */
export function isForwarded(headers: IncomingHttpHeaders): boolean {
  return Object.keys(headers).some((name) =>
    /^(forwarded|via|x-real-ip|x-forwarded-.*)$/.test(name),
  );
}

/** The client's address as reported by the nearest proxy, or null if it is missing or invalid. */
export function forwardedFor(headers: IncomingHttpHeaders): string | null {
  const last = String(headers["x-forwarded-for"]).split(",").at(-1)?.trim() ?? "";
  // An IPv6 zone could contain arbitrary text.
  return isIP(last) === 0 || last.includes("%") ? null : last;
}
