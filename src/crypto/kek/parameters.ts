/**
 * Parses the common parts of remote KEK names: the parameters `?name=value&…` and the address of
 * the service. Errors do not echo the input, because it may contain a secret. Addresses to which
 * credentials would be sent unencrypted are refused. See docs/operations/keks.md.
 * @module
 */
import { isLoopback } from "../../base/address.ts";
import { StrongroomError } from "../../base/errors.ts";

/** Throws KEK_SPEC_INVALID. The reason contains no part of the input. */
export type Refuse = (why: string) => never;

export function refuserOf(scheme: string): Refuse {
  return (why) => {
    throw new StrongroomError("KEK_SPEC_INVALID", `${scheme}: ${why}`);
  };
}

/** Rejects unknown and duplicate parameters. */
export function checkParameters(
  query: URLSearchParams,
  names: readonly string[],
  refuse: Refuse,
): void {
  for (const name of query.keys())
    if (!names.includes(name) || query.getAll(name).length > 1)
      refuse(`the allowed parameters are ${names.join(", ")}, each at most once`);
}

/** The path of a file, or null. It must be absolute, so that it is the same for every command. */
export function fileIn(query: URLSearchParams, name: string, refuse: Refuse): string | null {
  const path = query.get(name);
  if (path !== null && (!path.startsWith("/") || path.includes("\0")))
    refuse(`${name} must be an absolute path`);
  return path;
}

/** True if the connection cannot be intercepted: https, or http to this machine. */
export function isGuarded({ protocol, hostname }: URL): boolean {
  return protocol === "https:" || (protocol === "http:" && isLoopback(hostname));
}

/**
 * Parses `endpoint`, an alternative address for the service. It must be https or loopback, and
 * contain only an origin.
 */
export function endpointIn(query: URLSearchParams, refuse: Refuse): URL | null {
  const text = query.get("endpoint");
  if (text === null) return null;
  const url = URL.canParse(text) ? new URL(text) : refuse("endpoint must be a URL");
  if (!isGuarded(url)) refuse("endpoint must be https");
  if (url.href !== `${url.origin}/`) refuse("endpoint must only contain an address");
  return url;
}
