/**
 * Connects a Redis client to a node that runs in this process.
 * @module
 */
import type { TestNode } from "../../src/node/testing/harness.ts";
import { serveRedis } from "../../src/servers/net/listen.ts";
import { applyGroupSettings } from "../../src/servers/redis/config/group.ts";
import { commands } from "../../src/state/commands/table.ts";
import { Client } from "../support/resp.ts";

/** A node with these options flushes only on request, so its newest writes are only in the log. */
export const withoutFlushes = {
  flushIntervalMs: 3_600_000,
  flushBytes: 1 << 28,
  cacheBytes: 1 << 30,
};

/** Disposing of the result leaves the node open. */
export async function connect({ node }: TestNode): Promise<Client & AsyncDisposable> {
  const report = (error: unknown): never => {
    throw error;
  };
  const settings = { "enable-debug-command": "yes" } as const;
  const { engine } = node;
  const configure = applyGroupSettings;
  const server = await serveRedis({ engine, commands, port: 0, report, settings, configure });
  const client = await Client.open({ port: server.port });
  return Object.assign(client, {
    [Symbol.asyncDispose](): Promise<void> {
      client.close();
      return server.close();
    },
  });
}
