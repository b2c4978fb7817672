/**
 * Reads the session from a browser's request, and rejects cross-site requests. A browser adds
 * cookies and client certificates automatically, but it also sends the page's origin, which the
 * page cannot change (RFC 6454, section 7).
 * @module
 */
import type { TLSSocket } from "node:tls";
import { createContextKey } from "@connectrpc/connect";
import type { AdminRequest } from "../http-server.ts";
import { withoutPublicPath } from "../public-url.ts";
import type { Session, Sessions } from "./sessions.ts";

const cookieName = "strongroom-session";

export interface Visit {
  /** The request's path, without the public path and the session prefix. */
  readonly path: string;
  readonly session: Session | null;
  /** True if the browser uses TLS, either to this port or to a proxy. */
  readonly isTls: boolean;
  /** The value of `--admin-url`. */
  readonly publicUrl: URL | null;
  /** True if the request's origin is neither this port nor the public URL. */
  readonly isForeign: boolean;
}

export const visitKey = createContextKey<Visit | null>(null);

/**
 * The origin of a page that this port has served without a proxy, or null if it was served through
 * the proxy.
 */
function directOrigin({ headers, socket }: AdminRequest, publicUrl: URL | null): string | null {
  const host = String(headers[":authority"] ?? headers.host);
  const scheme = (socket as Partial<TLSSocket>).encrypted === true ? "https" : "http";
  // Otherwise a page from `http://` would be accepted at a public URL with `https://`.
  const isPublic = URL.parse(`${publicUrl?.protocol}//${host}`)?.host === publicUrl?.host;
  return publicUrl !== null && isPublic ? null : `${scheme}://${host}`;
}

export function visitOf(request: AdminRequest, sessions: Sessions, publicUrl: URL | null): Visit {
  const { url = "", headers } = request;
  const whole = withoutPublicPath(url.split("?", 1)[0], publicUrl);
  const own = /^\/session\/[0-9a-f]{32}\//.exec(whole)?.[0];
  const path = own === undefined ? whole : whole.slice(own.length - 1);
  const { origin } = headers;
  const direct = directOrigin(request, publicUrl);
  const isOwn = origin !== undefined && (origin === direct || origin === publicUrl?.origin);
  const isTls = (origin ?? direct ?? publicUrl?.origin)?.startsWith("https:") === true;
  const visit = { path, isTls, publicUrl, isForeign: origin !== undefined && !isOwn };
  if (own === undefined || !isOwn) return { ...visit, session: null };
  const cookies = (headers.cookie ?? "")
    .split(/; */)
    .filter((pair) => pair.startsWith(`${cookieName}=`))
    .map((pair) => pair.slice(cookieName.length + 1));
  return { ...visit, session: sessions.find(own, cookies) };
}

/**
 * Builds a `Set-Cookie` header for a session cookie.
 * @param path - The session's path as the browser sees it.
 * @param value - "" deletes the cookie.
 */
export function cookieHeader(path: string, value: string, isTls: boolean): string {
  const flags = `HttpOnly; SameSite=Strict${isTls ? "; Secure" : ""}`;
  return `${cookieName}=${value}; Path=${path}; ${flags}${value === "" ? "; Max-Age=0" : ""}`;
}
