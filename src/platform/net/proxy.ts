/**
 * Chooses the forward proxy for a request from HTTPS_PROXY, HTTP_PROXY, ALL_PROXY and NO_PROXY.
 * These variables have no standard, so this module accepts the forms of both curl and Go.
 *
 * Hazard: unencrypted requests to this machine or to a cloud's metadata service carry keys and
 * tokens, so they never go to a proxy. Errors never contain the proxy's credentials.
 * @module
 */
import { BlockList, isIP } from "node:net";
import { isLoopback } from "../../base/address.ts";
import { type Environment, readVariable } from "../process/variables.ts";

const proxyErrorCode = "ERR_PROXY";

/** A proxy is misconfigured or unreachable, or has refused to open a tunnel. */
export class ProxyError extends Error {
  readonly code = proxyErrorCode;

  /** @param problem - Completes a sentence that begins with "the proxy". */
  constructor(problem: string) {
    super(`the proxy ${problem}`);
  }
}

/** The message of a ProxyError, even if an SDK has wrapped it, or null for any other error. */
export function proxyProblem(error: unknown): string | null {
  let at = Object(error);
  for (let depth = 0; depth < 5; depth++) {
    const found = /the proxy [ -~]{1,300}/.exec(String(at.message));
    if (at.code === proxyErrorCode && found !== null) return found[0];
    at = Object(at.cause);
  }
  return null;
}

const withoutBrackets = (host: string): string => host.replace(/^\[(.*)\]$/, "$1");
const familyOf = (address: string) => (isIP(address) === 6 ? "ipv6" : "ipv4");
const isLinkLocal = (host: string): boolean => isIP(host) === 4 && host.startsWith("169.254.");

/** @param range - An IP address, with an optional prefix length such as `/8`. */
function isInRange(host: string, range: string): boolean {
  const [address, length] = range.split("/");
  const bitsMax = isIP(address) === 6 ? 128 : 32;
  const bits = length === undefined ? bitsMax : Number.parseInt(length, 10);
  if (isIP(host) === 0 || !(bits >= 0 && bits <= bitsMax)) return false;
  const list = new BlockList();
  list.addSubnet(address, bits, familyOf(address));
  return list.check(host, familyOf(host));
}

/** @param entry - One entry of NO_PROXY, in lower case. */
function excludes(entry: string, host: string, port: string): boolean {
  if (entry === "*") return true;
  const [, written = entry, entryPort = port] = /^(\[.*\]|[^:]*):(\d+)$/.exec(entry) ?? [];
  if (entryPort !== port) return false;
  const name = withoutBrackets(written);
  if (isIP(name.split("/")[0]) !== 0) return isInRange(host, name);
  const domain = name.replace(/^\*?\./, "").replace(/\.$/, "");
  return domain !== "" && isIP(host) === 0 && `.${host}`.endsWith(`.${domain}`);
}

/** @throws ProxyError. */
function parseProxy(text: string): URL {
  const url = URL.parse(text.includes("://") ? text : `http://${text}`);
  if (url === null || !["http:", "https:"].includes(url.protocol))
    throw new ProxyError("in the environment must be http(s)://[USER:PASSWORD@]HOST:PORT");
  return url;
}

/**
 * @returns null for a direct connection.
 * @throws ProxyError if the variable that applies is not the URL of an HTTP proxy.
 */
export function proxyFor(target: URL, environment: Environment): URL | null {
  const variable = (name: string) => readVariable(environment, [name, name.toUpperCase()]);
  const isTls = target.protocol === "https:";
  const proxy = variable(isTls ? "https_proxy" : "http_proxy") ?? variable("all_proxy");
  if (proxy === null) return null;
  const host = withoutBrackets(target.hostname).replace(/\.$/, "");
  if (!isTls && (isLoopback(host) || isLinkLocal(host))) return null;
  const port = target.port || (isTls ? "443" : "80");
  const entries = (variable("no_proxy") ?? "").toLowerCase().split(/[\s,]+/);
  return entries.some((entry) => excludes(entry, host, port)) ? null : parseProxy(proxy.trim());
}
