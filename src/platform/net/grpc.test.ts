import { createServer } from "node:http2";
import type { AddressInfo } from "node:net";
import { expect, test } from "vitest";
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
