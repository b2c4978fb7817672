/**
 * Starts Redis 8.8, Valkey 9.1 or a node for the tests of a file.
 * @module
 */

import { afterAll, beforeAll } from "vitest";
import { type Running, startPeer } from "../support/peers.ts";
import { Server } from "../support/server.ts";
import { RawClient } from "./client.ts";

export const startRedis = (): Promise<Running> => startPeer("redis8");

/**
 * Resolves when Redis has run the short commands that were sent before, and this process has read
 * the replies. Redis serves all connections in turn on one thread.
 */
export async function caughtUp(port: number): Promise<void> {
  const client = await RawClient.open(port);
  for (let turn = 0; turn < 3; turn++) await client.call("PING");
  client.close();
}

interface ServerOfTests {
  readonly client: RawClient;
  readonly port: number;
}

/** A server that runs during the tests of one file, and a client. Only use them inside tests. */
function serverOfTests(start: () => Promise<Running>): ServerOfTests {
  let server: Running | undefined;
  let client: RawClient | undefined;
  beforeAll(async () => {
    server = await start();
    client = await RawClient.open(server.port);
  });
  afterAll(async () => {
    client?.close();
    await server?.stop();
  });
  return {
    get client() {
      return client as RawClient;
    },
    get port() {
      return (server as Running).port;
    },
  };
}

export const redisOfTests = (): ServerOfTests => serverOfTests(startRedis);

export const valkeyOfTests = (): ServerOfTests => serverOfTests(() => startPeer("valkey"));

/** The same with a node. */
export const nodeOfTests = (): ServerOfTests =>
  serverOfTests(async () => {
    const node = await new Server().start();
    return { port: node.port, stop: () => node.kill() };
  });
