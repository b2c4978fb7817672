/**
 * The HTTP agents for all clients of outside services, so that they agree on the proxy and on the
 * trusted authorities. HTTPS passes through a proxy in a CONNECT tunnel (RFC 9110, section 9.3.6),
 * and the service's certificate is verified as usual. See docs/design/encryption.md#tls.
 * @module
 */

import { lookup as lookUpName } from "node:dns";
import { type ClientRequest, Agent as HttpAgent, request as requestHttp } from "node:http";
import { Agent as HttpsAgent, type RequestOptions, request as requestHttps } from "node:https";
import { isIPv6, type LookupFunction } from "node:net";
import { unescape as decodePercents } from "node:querystring";
import type { Duplex } from "node:stream";
import { TLSSocket } from "node:tls";
import type { Environment } from "../process/variables.ts";
import { isStall } from "../volumes/volumes.ts";
import { defaultAuthorities } from "./authorities.ts";
import { usedCertificates } from "./expiry.ts";
import { ProxyError, proxyFor } from "./proxy.ts";
import { type ClientTls, clientOptions } from "./trust.ts";

/** A request that times out earlier cannot cancel its tunnel, so the tunnel has its own timeout. */
const tunnelMsMax = 15_000;
/** An older connection is not reused, because only a handshake shows a renewed certificate. */
const reusedMsMax = 600_000;

/**
 * Names such as `bucket.localhost` refer to the loopback address, but many resolvers do not
 * implement this (RFC 6761, section 6.3).
 */
const lookup: LookupFunction = (host, options, done) =>
  lookUpName(host.endsWith(".localhost") ? "localhost" : host, options, done);

/** The same pool size as the AWS SDK's default. */
const pool = { keepAlive: true, maxSockets: 50, lookup } as const;

export interface AgentOptions extends ClientTls {
  /** Provides the proxy variables. */
  readonly environment: Environment;
  /** The name that the certificate must contain. Default: the host of the URL. */
  readonly servername?: string;
  /** Supplies `ca` for each new connection, so that its file can be replaced. */
  readonly readCa?: () => Promise<string>;
}

type Connected = (error: Error | null, socket: Duplex) => void;

/** @param target - `HOST:PORT`. */
function requestTunnel(
  proxy: URL,
  target: string,
  authorities: (string | Buffer)[],
): ClientRequest {
  const headers: Record<string, string> = { host: target };
  if (proxy.username !== "" || proxy.password !== "") {
    const login = decodePercents(`${proxy.username}:${proxy.password}`);
    headers["proxy-authorization"] = `Basic ${Buffer.from(login).toString("base64")}`;
  }
  const options = { method: "CONNECT", path: target, headers, agent: false, timeout: tunnelMsMax };
  if (proxy.protocol === "http:") return requestHttp(proxy.origin, options);
  // Without a server name, Node would expect the name in the Host header.
  const servername = /^[\d.]+$|:/.test(proxy.hostname) ? "" : proxy.hostname;
  return requestHttps(proxy.origin, { ...options, servername, ...clientOptions({}, authorities) });
}

/**
 * Makes a tunnel look like a socket that is still connecting, until its request has taken it over.
 * Otherwise the TLS handshake would begin at once, and Node.js resets a connection that has
 * unread data at that point, even if the data is the server's part of the handshake.
 */
function deferHandshake(tunnel: Duplex): Duplex {
  setImmediate(() => {
    Object.assign(tunnel, { connecting: false });
    if (!tunnel.destroyed) tunnel.emit("connect");
  });
  return Object.assign(tunnel, { connecting: true });
}

class TunnelAgent extends HttpsAgent {
  readonly #given: AgentOptions;
  readonly #opening = new Set<ClientRequest>();
  readonly #openedMs = new WeakMap<Duplex, number>();
  #destructions = 0;

  constructor(given: AgentOptions) {
    const { servername } = given;
    // A resumed session would skip the verification against the current authorities.
    super({ ...pool, maxCachedSessions: 0, ...(servername === undefined ? {} : { servername }) });
    this.#given = given;
  }

  override createConnection(options: RequestOptions, connected?: Connected) {
    const done = connected as (error: Error | null, socket?: Duplex | null) => void;
    this.#open(options).then((socket) => done(null, socket), done);
    return undefined;
  }

  async #open(options: RequestOptions): Promise<Duplex> {
    const destructions = this.#destructions;
    const host = options.host ?? "localhost";
    const target = `${isIPv6(host) ? `[${host}]` : host}:${options.port}`;
    const proxy = proxyFor(new URL(`https://${target}`), this.#given.environment);
    const ca = (await this.#given.readCa?.()) ?? this.#given.ca;
    const needsDefaults = ca === undefined || proxy?.protocol === "https:";
    const defaults = needsDefaults ? await defaultAuthorities() : [];
    if (destructions !== this.#destructions) throw new Error("the agent has been destroyed");
    // Created on first use, so that a client without TLS does not load any certificates.
    const secure = { ...options, ...clientOptions(this.#given, ca ?? defaults) };
    if (proxy === null) return this.#connect(target, secure);
    const tunnel = await this.#openTunnel(proxy, target, ca ? [...defaults, ca] : defaults);
    return this.#connect(target, { ...secure, socket: deferHandshake(tunnel) } as RequestOptions);
  }

  #connect(target: string, options: RequestOptions): Duplex {
    const { cert } = this.#given;
    if (cert !== undefined) usedCertificates.noteClient(target, cert);
    const socket = super.createConnection(options) as TLSSocket;
    this.#openedMs.set(socket, performance.now());
    return socket.once("secureConnect", () => usedCertificates.noteServer(target, socket));
  }

  override keepSocketAlive(socket: Duplex) {
    const ageMs = performance.now() - (this.#openedMs.get(socket) ?? 0);
    return ageMs < reusedMsMax && super.keepSocketAlive(socket);
  }

  override destroy(): void {
    this.#destructions++;
    for (const request of this.#opening) request.destroy();
    super.destroy();
  }

  /** @throws ProxyError. */
  #openTunnel(proxy: URL, target: string, authorities: (string | Buffer)[]): Promise<Duplex> {
    const request = requestTunnel(proxy, target, authorities);
    this.#opening.add(request);
    return new Promise<Duplex>((resolve, reject) => {
      const fail = (reason: string): void => {
        reject(new ProxyError(`${proxy.host} did not connect to ${target}: ${reason}`));
        request.destroy();
      };
      request.on("timeout", () => fail("no response"));
      request.on("error", (error: NodeJS.ErrnoException) => fail(error.code ?? error.name));
      request.on("connect", ({ statusCode = 0 }, socket) => {
        socket.setTimeout(0);
        if (socket instanceof TLSSocket) usedCertificates.noteServer(proxy.host, socket);
        if (statusCode >= 200 && statusCode < 300) return resolve(socket);
        socket.destroy();
        fail(`status ${statusCode}`);
      });
      request.end();
    }).finally(() => this.#opening.delete(request));
  }
}

/**
 * Returns agent options that reread a file of certificate authorities for each connection. If a
 * read stalls because the file's volume hangs, the connection uses the previous contents.
 */
export function followingAuthorities(
  first: string,
  read: () => Promise<string>,
): Pick<AgentOptions, "readCa"> {
  let last = first;
  const readCa = async (): Promise<string> => {
    try {
      last = await read();
    } catch (error) {
      if (!isStall(error)) throw error;
    }
    return last;
  };
  return { readCa };
}

/** An agent for `https:` URLs. Its requests may fail with ProxyError. Call `destroy` at the end. */
export function httpsAgent(options: AgentOptions): HttpsAgent {
  return new TunnelAgent(options);
}

/**
 * An agent for unencrypted requests to one service.
 * @param route - Default: a direct connection.
 * @throws ProxyError.
 */
export function httpAgent(route?: { url: URL; environment: Environment }): HttpAgent {
  const proxy = route === undefined ? null : proxyFor(route.url, route.environment);
  return new HttpAgent(proxy === null ? pool : { ...pool, proxyEnv: { http_proxy: proxy.href } });
}

/**
 * The agents for a cloud SDK that lets its caller choose one for each request. The only unencrypted
 * requests go to the machine's metadata service or to the loopback, so they are sent directly.
 */
export class ServiceAgents {
  readonly #https: HttpsAgent;
  readonly #http = httpAgent();

  constructor(options: AgentOptions) {
    this.#https = httpsAgent(options);
  }

  forUrl(url: string | URL): HttpAgent {
    return new URL(url).protocol === "https:" ? this.#https : this.#http;
  }

  /** Closes all connections. */
  destroy(): void {
    this.#https.destroy();
    this.#http.destroy();
  }
}
