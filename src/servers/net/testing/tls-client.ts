/**
 * For tests: a TLS client that can break the rules. Its ciphertext can be changed on the way, and
 * with TLS 1.3 it can encrypt records of any type and content (RFC 8446, sections 5.2 and 7).
 * @module
 */
import { createCipheriv, createHmac } from "node:crypto";
import type { Socket } from "node:net";
import { Duplex } from "node:stream";
import { type ConnectionOptions, connect, type TLSSocket } from "node:tls";

export const recordTypes = { alert: 21, handshake: 22, data: 23 };

/** HKDF-Expand-Label for TLS_AES_256_GCM_SHA384, which the server prefers. */
function expand(secret: Buffer, label: string, length: number): Buffer {
  const name = `tls13 ${label}`;
  const info = Buffer.from([0, length, name.length, ...Buffer.from(name), 0, 1]);
  return createHmac("sha384", secret).update(info).digest().subarray(0, length);
}

export class TlsClient {
  readonly raw: Socket;
  readonly secure: TLSSocket;
  /** True once the client has sent its whole handshake, and false if the server closes first. */
  readonly ready: Promise<boolean>;
  /** Resolves when the TCP connection has closed. A TLS error does not make the client close it. */
  readonly closed: Promise<void>;
  /** The plaintext from the server. */
  received = "";
  /** Sends the ciphertext of `secure`. */
  send = (bytes: Buffer): void => void this.raw.write(bytes);
  private secret: Buffer = Buffer.alloc(0);
  private sequence = 0;

  constructor(raw: Socket, options: ConnectionOptions = {}) {
    this.raw = raw;
    const write = (bytes: Buffer, _: unknown, done: () => void): void =>
      queueMicrotask(() => {
        if (bytes.length > 0) this.send(bytes);
        done();
      });
    const socket = new Duplex({ read() {}, write });
    raw.on("error", () => {}).on("data", (bytes) => socket.push(bytes));
    this.secure = connect({ socket, rejectUnauthorized: false, ...options }).on("error", () => {});
    this.secure.on("data", (bytes: Buffer) => {
      this.received += bytes.toString("latin1");
    });
    this.secure.on("keylog", (line) => {
      const [name, , secret] = String(line).trim().split(" ");
      if (name === "CLIENT_TRAFFIC_SECRET_0") this.secret = Buffer.from(secret, "hex");
    });
    this.closed = new Promise((resolve) => raw.once("close", () => setImmediate(resolve)));
    this.ready = new Promise((resolve) => {
      // The last flight waits for the write before it, which takes one turn of the event loop. An
      // empty write would show its end too, but fails an assertion inside Node.js.
      this.secure.once("secureConnect", () => setImmediate(() => setImmediate(resolve, true)));
      void this.closed.then(() => {
        this.secure.destroy();
        resolve(false);
      });
    });
  }

  /** Encrypts the next record. Do not combine this with writes to `secure`. */
  record(content: string, type = recordTypes.data, padding = 0): Buffer {
    const inner = Buffer.from(content + String.fromCharCode(type) + "\0".repeat(padding), "latin1");
    const header = Buffer.of(recordTypes.data, 3, 3, 0, 0);
    header.writeUInt16BE(inner.length + 16, 3);
    const nonce = expand(this.secret, "iv", 12);
    nonce.writeInt32BE(nonce.readInt32BE(8) ^ this.sequence++, 8);
    const cipher = createCipheriv("aes-256-gcm", expand(this.secret, "key", 32), nonce);
    cipher.setAAD(header);
    return Buffer.concat([header, cipher.update(inner), cipher.final(), cipher.getAuthTag()]);
  }

  /** A KeyUpdate that asks the server to update its key too. */
  keyUpdate(): Buffer {
    const record = this.record("\x18\0\0\x01\x01", recordTypes.handshake);
    this.secret = expand(this.secret, "traffic upd", 48);
    this.sequence = 0;
    return record;
  }

  closeNotify(): Buffer {
    return this.record("\x01\0", recordTypes.alert);
  }
}

/** The first flight of a client. */
export function clientHello(options: ConnectionOptions = {}): Promise<Buffer> {
  return new Promise((resolve) => {
    const write = (bytes: Buffer): void => {
      resolve(bytes);
      setImmediate(() => secure.destroy());
    };
    const secure = connect({ socket: new Duplex({ read() {}, write }), ...options });
  });
}
