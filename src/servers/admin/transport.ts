/**
 * Connects to a node, and ensures that the token is sent only to the right one. Without TLS, it is
 * sent only to a loopback address. With TLS, the server's certificate must be signed by a CA or,
 * for a node found by its data directory, be exactly the one that the node saved.
 * @module
 */

import type { RequestOptions } from "node:https";
import type { Interceptor, Transport } from "@connectrpc/connect";
import { createConnectTransport } from "@connectrpc/connect-node";
import { isLoopback } from "../../base/address.ts";
import { StrongroomError } from "../../base/errors.ts";
import { defaultAuthoritiesBlocking } from "../../platform/net/authorities.ts";
import { clientOptions, pinnedTo } from "../../platform/net/trust.ts";
import { type AdminTarget, groupHeader } from "./find.ts";

const answerMsMax = 120_000;
const answerBytesMax = 64 * 2 ** 20;

function tlsOptions({ ca, cert, key, pinned }: AdminTarget): RequestOptions {
  const own = cert === undefined || key === undefined ? {} : { cert, key };
  if (pinned !== undefined) return { ...own, ...pinnedTo(pinned) };
  try {
    return clientOptions(own, ca ?? defaultAuthoritiesBlocking());
  } catch (cause) {
    const detail = `--tls-ca, --tls-cert or --tls-key: ${(cause as Error).message}`;
    throw new StrongroomError("CONFIG_INVALID", detail, { cause });
  }
}

/**
 * @throws CONFIG_INVALID for an invalid address, or one to which the token would be sent
 *   unencrypted.
 */
export function transportTo(target: AdminTarget): Transport {
  const { url, token, group } = target;
  let at: URL;
  try {
    at = new URL(url);
  } catch {
    throw new StrongroomError("CONFIG_INVALID", "the admin URL must be http(s)://HOST:PORT");
  }
  if (at.protocol === "http:" && !isLoopback(at.hostname))
    throw new StrongroomError(
      "CONFIG_INVALID",
      "the admin URL must use https, except for loopback addresses",
    );
  const show: Interceptor = (next) => (request) => {
    if (token !== undefined) request.header.set("authorization", `Bearer ${token}`);
    if (group !== undefined) request.header.set(groupHeader, String(group));
    return next(request);
  };
  return createConnectTransport({
    baseUrl: `${at.origin}${at.pathname}`,
    httpVersion: "1.1",
    // Each call uses a new connection, so that none keeps the process alive.
    nodeOptions: { agent: false, ...(at.protocol === "https:" ? tlsOptions(target) : {}) },
    interceptors: [show],
    acceptCompression: [],
    readMaxBytes: answerBytesMax,
    defaultTimeoutMs: answerMsMax,
  });
}
