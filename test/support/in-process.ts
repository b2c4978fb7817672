/**
 * Opens the files of a stopped `Server` in the test's process, which takes a fraction of the CPU
 * time of a start. Use it to prepare data, to read it back, and to provoke refusals.
 * @module
 */
import { ifError } from "node:assert";
import { openNode } from "../../src/node/open.ts";
import { serveRedis } from "../../src/servers/net/listen.ts";
import { commands } from "../../src/state/commands/table.ts";
import type { Server } from "./server.ts";

const mebibyte = 2 ** 20;

/**
 * Serves `server.client()` during `work`, and then closes the node. It uses the server's
 * directories and first KEK, but neither its flags nor its environment.
 * @throws the error that refuses the start.
 */
export async function whileOpen(server: Server, work?: () => Promise<void>): Promise<void> {
  await using opened = new AsyncDisposableStack();
  const node = await openNode({
    dataDir: server.dataDir,
    stateDir: server.stateDir,
    keks: [server.spec],
    encryption: "on",
    cacheBytes: 16 * mebibyte,
    valueBytesMax: mebibyte,
    compress: false,
    worker: false,
  });
  opened.defer(() => node.close());
  const listening = await serveRedis({
    engine: node.engine,
    commands,
    bind: ["127.0.0.1"],
    port: 0,
    report: ifError,
  });
  opened.defer(() => listening.close());
  server.port = listening.port;
  await work?.();
}
