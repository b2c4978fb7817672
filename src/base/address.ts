/**
 * Parses addresses and recognizes loopback addresses. Unencrypted connections and clients without a
 * password are allowed only on loopback, so a host name that merely starts like one
 * (`127.example.org`) must not match.
 * @module
 */

export interface BindAddress {
  /** Host name or IP address. `0.0.0.0` or `::` stands for all interfaces. */
  readonly host: string;
  /**
   * As in Redis, a host name resolves to its IPv4 address, and an IPv6 socket does not accept IPv4
   * clients.
   */
  readonly family: 4 | 6;
  /** If true, the address is ignored if this machine does not have it. */
  readonly optional: boolean;
}

/** Reads one address in the syntax of `bind` in redis.conf: `127.0.0.1`, `-::1`, `*`, `::*`. */
export function parseBind(text: string): BindAddress {
  const optional = text.startsWith("-");
  const address = optional ? text.slice(1) : text;
  const family = address.includes(":") ? 6 : 4;
  const host = address === "*" ? "0.0.0.0" : address === "::*" ? "::" : address;
  return { host, family, optional };
}

/** Splits `HOST:PORT` or `[HOST]:PORT`. */
export function splitAddress(address: string): { readonly host: string; readonly port: number } {
  const colon = address.lastIndexOf(":");
  const host = address.slice(0, colon).replace(/^\[(.*)\]$/, "$1");
  return { host, port: Number(address.slice(colon + 1)) };
}

/** RFC 1122, section 3.2.1.3; RFC 4291, sections 2.5.3 and 2.5.5.2; RFC 6761, section 6.3. */
const loopback = /^(localhost|::1|(::ffff:)?127(\.\d{1,3}){3})$/i;

/**
 * True for hosts that only this machine can reach.
 * @param host - A name or an address. Brackets around an IPv6 address are optional.
 */
export function isLoopback(host: string): boolean {
  return loopback.test(host.startsWith("[") && host.endsWith("]") ? host.slice(1, -1) : host);
}

/** Like `isLoopback`, but for `ADDRESS:PORT` or `[ADDRESS]:PORT`. */
export function isLoopbackEndpoint(endpoint: string): boolean {
  return isLoopback(endpoint.slice(0, Math.max(endpoint.lastIndexOf(":"), 0)));
}
