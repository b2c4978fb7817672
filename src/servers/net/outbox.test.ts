// Goal: replies are sent in order, however few bytes the kernel accepts, and each chunk is returned
// once.
// Method: a simulated kernel that accepts a given number of bytes.
import { expect, test } from "vitest";
import type { NativeSocket, NativeSockets } from "../../platform/net/sockets.ts";
import { BufferPool, Chunk } from "../../resp/pool.ts";
import { NativeTransport } from "./native-socket.ts";
import { Outbox } from "./outbox.ts";

class Kernel {
  /** Number of bytes that each row or call accepts. Without an entry it accepts all. */
  readonly takes: number[] = [];
  taken = "";
  given: Chunk[] = [];
  readonly pool = new BufferPool();
  readonly transport: NativeTransport;
  readonly outbox: Outbox;
  private readonly socket: NativeSocket;

  constructor() {
    const give = this.pool.give.bind(this.pool);
    this.pool.give = (chunk) => {
      this.given.push(chunk);
      give(chunk);
    };
    const calls = {
      socketsSendMany: (rows: Int32Array, count: number, memory: Buffer) => {
        let full = false;
        for (let n = 0; n < count; n++) {
          const [, at = 0, length = 0] = rows.subarray(n * 4);
          const sent: number = full ? -11 : this.send(memory, at, length);
          full ||= sent < length;
          rows[n * 4 + 3] = sent;
        }
      },
    };
    this.socket = {
      place: 0,
      closed: false,
      watchWriting: () => {},
      watchReading: () => {},
      close: () => {},
      send: (buffer: Buffer, at: number, length: number) => this.send(buffer, at, length),
    } as unknown as NativeSocket;
    const sockets = { calls } as unknown as NativeSockets;
    this.outbox = new Outbox(sockets, this.pool);
    const traffic = { inputBytes: 0, outputBytes: 0, reads: 0, writes: 0 };
    const shared = { sockets, outbox: this.outbox, pool: this.pool, traffic };
    const names = { address: "", localAddress: "", unix: false };
    this.transport = new NativeTransport(shared as never, names as never);
    this.transport.socket = this.socket;
  }

  private send(memory: Buffer, at: number, length: number): number {
    const room = this.takes.shift() ?? length;
    if (room < 0) return room;
    const sent = Math.min(room, length);
    this.taken += memory.toString("latin1", at, at + sent);
    return sent;
  }

  /** A reply in the shared memory, or in a chunk of its own. */
  chunk(text: string, own: boolean): Chunk {
    if (own) return new Chunk(Buffer.alloc(text.length, text), -1);
    const chunk = this.pool.take({ endRegion: () => {} }, text.length);
    chunk.buffer.write(text, "latin1");
    return chunk;
  }
}

test("outbox: a long reply does not overtake earlier unsent bytes", () => {
  const kernel = new Kernel();
  const { outbox, transport } = kernel;
  kernel.takes.push(3);
  outbox.add(transport, kernel.chunk("first|", false), 0, 6);
  outbox.add(transport, kernel.chunk("second|", true), 0, 7);
  expect(kernel.taken).toBe("fir");
  expect(transport.unsentBytes).toBe(10);
  transport.writable();
  expect(kernel.taken).toBe("first|second|");
  expect(transport.unsentBytes).toBe(0);
});

test("outbox: a long reply is sent at once if nothing waits", () => {
  const kernel = new Kernel();
  const { outbox, transport } = kernel;
  outbox.add(transport, kernel.chunk("first|", false), 0, 6);
  outbox.add(transport, kernel.chunk("second|", true), 0, 7);
  expect(kernel.taken).toBe("first|second|");
  expect(kernel.given.length).toBe(2);
});

test("outbox: each chunk is returned once if the socket breaks while sending", () => {
  const kernel = new Kernel();
  const { outbox, transport } = kernel;
  kernel.takes.push(0);
  for (const text of ["a", "b", "c"]) {
    outbox.add(transport, kernel.chunk(text, true), 0, 1);
  }
  expect(transport.unsentBytes).toBe(3);
  kernel.takes.push(1, -32);
  transport.writable();
  expect(kernel.given.length).toBe(3);
  expect(new Set(kernel.given).size).toBe(3);
});
