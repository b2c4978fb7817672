// Goal: a request through a proxy succeeds, however early the server answers the TLS handshake.
// Method: the proxy and the server run in another thread, and answer while this one is blocked.
// @module-tag openssl
import { once } from "node:events";
import { mkdtempDisposableSync } from "node:fs";
import { get } from "node:https";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { Worker } from "node:worker_threads";
import { expect, onTestFinished, test } from "vitest";
import { makeCertificate } from "../testing/certificate.ts";
import { httpsAgent } from "./agents.ts";

const proxyAndServer = `
  const { parentPort, workerData } = require("node:worker_threads");
  const server = require("node:https").createServer(workerData, (_, reply) => reply.end("hello"));
  const proxy = require("node:http").createServer().on("connect", (_, socket) => {
    socket.write("HTTP/1.1 200 Connected\\r\\n\\r\\n");
    server.emit("connection", socket);
  });
  proxy.listen(0, "127.0.0.1", () => parentPort.postMessage(proxy.address().port));`;

test("agents: a tunnel survives a stall before the request has its socket", async () => {
  using folder = mkdtempDisposableSync(join(tmpdir(), "strongroom-"));
  const { cert, key } = makeCertificate(folder.path, "kms.test");
  const worker = new Worker(proxyAndServer, {
    eval: true,
    execArgv: [],
    workerData: { cert, key },
  });
  onTestFinished(async () => void (await worker.terminate()));
  const [port] = await once(worker, "message");
  const agent = httpsAgent({ ca: cert, environment: { HTTPS_PROXY: `127.0.0.1:${port}` } });
  onTestFinished(() => agent.destroy());
  const request = get("https://kms.test/", { agent });
  const { onSocket } = request;
  request.onSocket = (...given) => {
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 500);
    onSocket.apply(request, given);
  };
  const [response] = await once(request, "response");
  expect(await text(response)).toBe("hello");
});
