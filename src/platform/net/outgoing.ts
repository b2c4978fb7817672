/**
 * Outgoing TCP or TLS connections to other servers. The caller pulls each received chunk, so a fast
 * sender cannot exhaust memory. A connection that is idle for too long fails.
 * @module
 */

import { connect as connectTcp, isIP, type Socket } from "node:net";
import { connect as connectTls } from "node:tls";
import { defaultAuthorities } from "./authorities.ts";
import { clientOptions, pinnedTo } from "./trust.ts";

/** PEM files. By default, the system's authorities are trusted, with no client certificate. */
export interface OutgoingTls {
  readonly ca?: Buffer;
  readonly cert?: Buffer;
  readonly key?: Buffer;
}

export interface ServerAddress {
  readonly host: string;
  readonly port: number;
  /** Null disables TLS. */
  readonly tls: OutgoingTls | null;
  /** With TLS: the only PEM certificate that the server may present. */
  readonly pinned?: string | undefined;
  /** With TLS: the name to request and to verify, instead of the host. */
  readonly serverName?: string | undefined;
  /** Without TLS: a Unix socket, which replaces the host and the port. */
  readonly path?: string | undefined;
}

interface OutgoingPlace extends ServerAddress {
  /** Milliseconds without traffic after which the connection fails, or 0 for no limit. */
  readonly idleMsMax: number;
}

/** Both methods reject with Node's errors, which have a `code`. */
export interface Outgoing {
  /** Resolves when the socket accepts more data. */
  write(bytes: Uint8Array): Promise<void>;
  /** Returns the next received bytes, or null once the peer has closed its side. */
  read(): Promise<Buffer | null>;
  close(): void;
}

/**
 * The connect timeout and the idle time before TCP keepalive probes, used if `idleMsMax` is not
 * set.
 */
const openMsMax = 30_000;

class TimeoutError extends Error {
  readonly code = "ETIMEDOUT";
}

class OutgoingSocket implements Outgoing {
  private readonly socket: Socket;
  private readonly parts: AsyncIterator<Buffer>;

  constructor(socket: Socket) {
    this.socket = socket;
    this.parts = socket[Symbol.asyncIterator]();
  }

  write(bytes: Uint8Array): Promise<void> {
    return new Promise((resolve, reject) => {
      this.socket.write(bytes, (error) => (error ? reject(error) : resolve()));
    });
  }

  async read(): Promise<Buffer | null> {
    const { done, value } = await this.parts.next();
    return done === true ? null : value;
  }

  close(): void {
    this.socket.destroy();
  }
}

function socketTo(address: ServerAddress, authorities: string[]): Socket {
  const { host, port, tls, pinned, path, serverName = host } = address;
  if (tls === null) return connectTcp(path === undefined ? { host, port } : { path });
  if (pinned !== undefined) return connectTls({ host, port, ...tls, ...pinnedTo(pinned) });
  const name = isIP(serverName) === 0 ? { servername: serverName } : {};
  return connectTls({ host, port, ...clientOptions(tls, tls.ca ?? authorities), ...name });
}

/** @throws Node's errors; `code` is ETIMEDOUT if the other side does not answer in time. */
export async function connectOutgoing(place: OutgoingPlace): Promise<Outgoing> {
  const usesDefaults = place.tls !== null && (place.tls.ca ?? place.pinned) === undefined;
  const authorities = usesDefaults ? await defaultAuthorities() : [];
  return new Promise((resolve, reject) => {
    const socket = socketTo(place, authorities);
    socket.setNoDelay(true);
    socket.setKeepAlive(true, openMsMax);
    socket.setTimeout(place.idleMsMax || openMsMax, () =>
      socket.destroy(new TimeoutError("timed out")),
    );
    socket.once("error", reject);
    socket.once(place.tls === null ? "connect" : "secureConnect", () => {
      socket.setTimeout(place.idleMsMax);
      // Later errors are reported by reads and writes.
      socket.on("error", (error) => socket.destroy(error));
      resolve(new OutgoingSocket(socket));
    });
  });
}
