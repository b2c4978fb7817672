/**
 * Reads the session from a browser's request, and rejects cross-site requests. A browser adds
 * cookies and client certificates automatically, but it also sends the page's origin, which the
 * page cannot change (RFC 6454, section 7).
 * @module
 */
import type { TLSSocket } from "node:tls";
import { createContextKey } from "@connectrpc/connect";
import type { AdminRequest } from "../http-server.ts";
import type { Session, Sessions } from "./sessions.ts";

const cookieName = "strongroom-session";

export interface Visit {
  /** The request's path without the session prefix. */
  readonly path: string;
  readonly session: Session | null;
  readonly isTls: boolean;
  /** True if the request's origin is not this port. */
  readonly isForeign: boolean;
}

export const visitKey = createContextKey<Visit | null>(null);

export function visitOf({ url = "", headers, socket }: AdminRequest, sessions: Sessions): Visit {
  const whole = url.split("?", 1)[0];
  const own = /^\/session\/[0-9a-f]{32}\//.exec(whole)?.[0];
  const path = own === undefined ? whole : whole.slice(own.length - 1);
  const isTls = (socket as Partial<TLSSocket>).encrypted === true;
  const origin = `${isTls ? "https" : "http"}://${headers[":authority"] ?? headers.host}`;
  const isForeign = headers.origin !== undefined && headers.origin !== origin;
  if (own === undefined || headers.origin !== origin)
    return { path, session: null, isTls, isForeign };
  const cookies = (headers.cookie ?? "")
    .split(/; */)
    .filter((pair) => pair.startsWith(`${cookieName}=`))
    .map((pair) => pair.slice(cookieName.length + 1));
  return { path, session: sessions.find(own, cookies), isTls, isForeign };
}

/** `Set-Cookie` for a cookie that the browser keeps in memory. @param value - "" deletes it. */
export function cookieHeader({ path }: Session, value: string, isTls: boolean): string {
  const flags = `HttpOnly; SameSite=Strict${isTls ? "; Secure" : ""}`;
  return `${cookieName}=${value}; Path=${path}; ${flags}${value === "" ? "; Max-Age=0" : ""}`;
}
