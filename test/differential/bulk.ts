/**
 * A connection that sends many commands at once. It finds the ends of the replies in one pass over
 * the bytes, so the comparison of millions of replies takes little CPU time.
 * @module
 */
import { once } from "node:events";
import { connect, type Socket } from "node:net";
import { connect as connectTls } from "node:tls";

const cr = 13;
/**
 * The kind of each byte that starts a part of a reply: 1 a line, 2 a line and bytes, 3 and 4 parts.
 */
const kinds = new Uint8Array(256).fill(1);
for (const type of "$=!") kinds[type.charCodeAt(0)] = 2;
for (const type of "*~>") kinds[type.charCodeAt(0)] = 3;
for (const type of "%|") kinds[type.charCodeAt(0)] = 4;

/** Finds complete replies in a growing buffer. */
class Scanner {
  readonly ends: number[] = [];
  /** Offset of the next part. */
  private at = 0;
  /** Parts that the current reply still needs. */
  private missing = 1;

  /** @param size - Number of bytes received so far. */
  scan(bytes: Buffer, size: number): void {
    while (this.at < size) {
      const kind = kinds[bytes[this.at]];
      let next = this.at + 1;
      let count = 0;
      const isNegative = bytes[next] === 45;
      for (; next < size && bytes[next] !== cr; next++) count = count * 10 + bytes[next] - 48;
      next += 2;
      if (kind === 2 && !isNegative) next += count + 2;
      if (next > size) return;
      this.at = next;
      this.missing--;
      if (kind >= 3 && !isNegative) this.missing += kind === 4 ? count * 2 : count;
      if (this.missing > 0) continue;
      this.ends.push(next);
      this.missing = 1;
    }
  }
}

/** Requests in one buffer, which the next call overwrites. */
class Encoder {
  private buffer = Buffer.allocUnsafe(1 << 20);
  private size = 0;

  private header(type: string, count: number): void {
    this.size += this.buffer.write(`${type}${count}\r\n`, this.size, "latin1");
  }

  encode(commands: readonly (readonly Buffer[])[]): Buffer {
    let bytesMax = 0;
    for (const args of commands) {
      bytesMax += 16;
      for (const arg of args) bytesMax += arg.length + 16;
    }
    if (this.buffer.length < bytesMax) this.buffer = Buffer.allocUnsafe(bytesMax * 2);
    this.size = 0;
    for (const args of commands) {
      this.header("*", args.length);
      for (const arg of args) {
        this.header("$", arg.length);
        this.buffer.set(arg, this.size);
        this.size += arg.length;
        this.size += this.buffer.write("\r\n", this.size, "latin1");
      }
    }
    return this.buffer.subarray(0, this.size);
  }
}

export class BulkClient {
  private readonly socket: Socket;
  private readonly encoder = new Encoder();
  private received = Buffer.allocUnsafe(1 << 20);
  private size = 0;
  private scanner = new Scanner();
  private expected = 0;
  private done: (() => void) | null = null;
  private failed: ((error: Error) => void) | null = null;

  private constructor(socket: Socket) {
    this.socket = socket;
    socket.setNoDelay(true);
    socket.on("data", (data: Buffer) => this.receive(data));
    socket.on("error", (error) => this.failed?.(error));
    socket.on("close", () => this.failed?.(new Error("connection closed")));
  }

  static async open(port: number, tls = false): Promise<BulkClient> {
    const to = { port, host: "127.0.0.1" };
    const socket = tls ? connectTls({ ...to, rejectUnauthorized: false }) : connect(to);
    await once(socket, tls ? "secureConnect" : "connect");
    return new BulkClient(socket);
  }

  private receive(data: Buffer): void {
    if (this.size + data.length > this.received.length) {
      const larger = Buffer.allocUnsafe((this.size + data.length) * 2);
      this.received.copy(larger, 0, 0, this.size);
      this.received = larger;
    }
    this.size += data.copy(this.received, this.size);
    this.scanner.scan(this.received, this.size);
    if (this.scanner.ends.length >= this.expected) this.done?.();
  }

  /** Returns the replies to all commands. They are valid until the next call. */
  async exchange(commands: readonly (readonly Buffer[])[]): Promise<Buffer[]> {
    if (this.socket.destroyed) throw new Error("connection closed");
    const requests = this.encoder.encode(commands);
    this.size = 0;
    this.scanner = new Scanner();
    this.expected = commands.length;
    const finished = new Promise<void>((resolve, reject) => {
      this.done = resolve;
      this.failed = reject;
    });
    this.socket.write(requests);
    await finished;
    this.done = null;
    this.failed = null;
    const { ends } = this.scanner;
    return ends.map((end, i) => this.received.subarray(i === 0 ? 0 : ends[i - 1], end));
  }

  close(): void {
    this.socket.destroy();
  }
}
