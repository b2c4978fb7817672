/**
 * Tests whether a TCP port can be reached, and whether an address leads to this process. The
 * listener sends nothing unless its owner has recognized the request.
 * @module
 */
import type { X509Certificate } from "node:crypto";
import { once } from "node:events";
import { connect, createServer, type Server } from "node:net";
import { connect as connectTls } from "node:tls";
import { splitAddress } from "../../base/address.ts";
import { StrongroomError } from "../../base/errors.ts";
import { protocolOptions } from "./tls-policy.ts";

const timeoutMs = 3000;
const handshakeMsMax = 2000;

/**
 * @param mark - If given, it is sent, and the call waits until the listener has read it.
 * @returns the reason why `HOST:PORT` did not accept a connection, or null if it did.
 */
export function probePort(address: string, mark = ""): Promise<string | null> {
  return new Promise((resolve) => {
    let failure: string | null = "no response";
    const socket = connect({ ...splitAddress(address), signal: AbortSignal.timeout(timeoutMs) });
    socket.once("connect", () => {
      failure = null;
      if (mark === "") socket.destroy();
      else socket.end(mark).resume();
    });
    socket.on("error", ({ name, code }: NodeJS.ErrnoException) => {
      if (failure !== null && name !== "AbortError") failure = code ?? name;
    });
    socket.once("close", () => resolve(failure));
  });
}

/** Sends a short request to a `HeldPort`. @returns its reply, or "" if there is none. */
export function askPort(address: string, request: string): Promise<string> {
  return new Promise((resolve) => {
    const socket = connect({ ...splitAddress(address), signal: AbortSignal.timeout(timeoutMs) });
    socket.once("data", (bytes) => {
      resolve(bytes.toString("latin1"));
      socket.destroy();
    });
    for (const event of ["error", "close"]) socket.on(event, () => resolve(""));
    socket.write(request);
  });
}

/**
 * The certificate of a TLS server, or null if it does not respond. The server has proved that it
 * has the private key, but the issuer is not checked.
 */
export function certificateAt(address: string): Promise<X509Certificate | null> {
  return new Promise((resolve) => {
    const options = { ...protocolOptions(), rejectUnauthorized: false };
    const socket = connectTls({ ...splitAddress(address), ...options }, () => {
      resolve(socket.getPeerX509Certificate() ?? null);
      socket.destroy();
    });
    setTimeout(() => socket.destroy(), handshakeMsMax).unref();
    for (const event of ["error", "close"]) socket.on(event, () => resolve(null));
  });
}

/** Unlike `os.networkInterfaces`, this also finds the address of a link that is not up yet. */
export function isOwnAddress(host: string): Promise<boolean> {
  return new Promise((resolve) => {
    const server = createServer().once("error", () => resolve(false));
    server.listen({ host, port: 0 }, () => server.close(() => resolve(true)));
  });
}

/** Occupies a port until its real server starts, and counts the probes that carry a mark. */
export class HeldPort {
  marked = 0;
  /** Returns the reply to `askPort`, or "" for none. */
  answer = (_request: string): string => "";
  private readonly server: Server;

  private constructor(mark: string) {
    this.server = createServer((socket) => {
      socket.setTimeout(timeoutMs, () => socket.destroy());
      socket.on("error", () => socket.destroy());
      socket.once("data", (bytes) => {
        const request = bytes.toString("latin1");
        if (request === mark) this.marked++;
        socket.end(this.answer(request), () => socket.destroy());
      });
    });
    this.server.maxConnections = 64;
  }

  /** @param host - Null for all addresses. @throws SERVER_LISTEN_FAILED. */
  static async open(host: string | null, port: number, mark: string): Promise<HeldPort> {
    const held = new HeldPort(mark);
    held.server.listen({ port, ...(host === null ? {} : { host }) });
    await once(held.server, "listening").catch((cause: Error) => {
      throw new StrongroomError("SERVER_LISTEN_FAILED", cause.message, { cause });
    });
    // A failed accept affects only that connection.
    held.server.on("error", () => {});
    return held;
  }

  /** Frees the port immediately. Idempotent. */
  release(): void {
    this.server.close();
  }
}
