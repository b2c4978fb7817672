import { createServer, type ServerHttp2Stream } from "node:http2";
import type { AddressInfo } from "node:net";
import { expect, onTestFinished, test } from "vitest";
import { pause } from "../testing/wait.ts";
import { GrpcConnection } from "./grpc.ts";

test("grpc: a connection may be closed before it is established", async () => {
  const server = createServer();
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  const failures: unknown[] = [];
  const note = (error: unknown): void => void failures.push(error);
  process.on("uncaughtException", note);
  for (let n = 0; n < 20; n++) {
    const connection = new GrpcConnection(url);
    if (n % 2 === 0) connection.close();
    else setImmediate(() => connection.close());
  }
  await pause(100);
  process.off("uncaughtException", note);
  server.close();
  expect(failures).toEqual([]);
});

const call = { path: "/a.B/C", message: [] };

/** Connects to a server that answers every call with `respond`. */
async function connectTo(respond: (stream: ServerHttp2Stream) => void): Promise<GrpcConnection> {
  const server = createServer();
  server.on("stream", (stream: ServerHttp2Stream) => {
    stream.on("error", () => {});
    stream.resume();
    respond(stream);
  });
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  const { port } = server.address() as AddressInfo;
  const connection = new GrpcConnection(`http://127.0.0.1:${port}`);
  onTestFinished(() => {
    connection.close();
    server.close();
  });
  return connection;
}

test.each([
  ["100% wrong", "100% wrong"],
  ["a%1B%5B2Jb", "a?[2Jb"],
])("grpc: the status message %s fails only its call", async (sent, message) => {
  const headers = { "grpc-status": "14", "grpc-message": sent };
  const connection = await connectTo((stream) => stream.respond(headers, { endStream: true }));
  await expect(connection.unary(call, 60_000)).rejects.toMatchObject({ status: 14, message });
});

test("grpc: a response above the limit fails its call before it has arrived", async () => {
  const connection = await connectTo((stream) => {
    stream.respond();
    stream.write(Buffer.of(0, 0, 0, 4, 1));
  });
  const reply = connection.unary({ ...call, responseBytesMax: 1024 }, 60_000);
  await expect(reply).rejects.toThrow("a response is too large");
});

test("grpc: after a blocked event loop, a call fails only if the server is silent", async () => {
  const answering = await connectTo((stream) => {
    stream.respond({ "grpc-status": "0" });
    stream.end(Buffer.of(0, 0, 0, 0, 1, 7));
  });
  const silent = await connectTo(() => {});
  await answering.unary(call, 60_000);
  const results = Promise.allSettled([answering.unary(call, 10), silent.unary(call, 10)]);
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 300);
  expect(await results).toMatchObject([{ value: Buffer.of(7) }, { reason: { status: 4 } }]);
});

test("grpc: a page is limited in size and time, and fails without a connection", async () => {
  const connection = await connectTo((stream) => {
    stream.respond();
    stream.end("x".repeat(100));
  });
  expect(await connection.page("/metrics", 100, 60_000)).toHaveLength(100);
  await expect(connection.page("/metrics", 99, 60_000)).rejects.toThrow("too large");
  const silent = await connectTo(() => {});
  await expect(silent.page("/metrics", 100, 10)).rejects.toThrow("no answer within 10 ms");
  silent.close();
  await expect(silent.page("/metrics", 100, 10)).rejects.toThrow("the connection was lost");
  const refused = new GrpcConnection("http://127.0.0.1:1");
  await expect(refused.page("/metrics", 100, 60_000)).rejects.toThrow("ECONNREFUSED");
});
