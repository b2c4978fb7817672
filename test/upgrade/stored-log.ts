/**
 * The stored log of a feature level: the files of a node that was killed before it flushed, and the
 * digest of its data.
 * @module
 */
import { hash } from "node:crypto";
import { gunzipSync, gzipSync } from "node:zlib";
import { openTestNode } from "../../src/node/testing/harness.ts";
import { systemClock } from "../../src/platform/process/clock.ts";
import { MemoryDisk } from "../../src/platform/testing/memory-disk.ts";
import type { Replica } from "../../src/replica/replica.ts";
import { serveRedis } from "../../src/servers/net/listen.ts";
import { commands } from "../../src/state/commands/table.ts";
import { stateHash } from "../../src/state/machine/testing/state-hash.ts";
import { Client } from "../support/resp.ts";

interface StoredLog {
  /** The reply of DEBUG DIGEST. */
  readonly digest: string;
  /** The digest that also covers scripts and queues. */
  readonly state: string;
  readonly disk: MemoryDisk;
}

export const pathOf = (level: number): URL =>
  new URL(`testdata/level-${level}.json.gz`, import.meta.url);

const calm = { flushIntervalMs: 3_600_000, flushBytes: 1 << 28, cacheBytes: 1 << 30 };

/** Starts a node on the disk. @param earlierMs - Sets its clock back. */
export async function serve(disk: MemoryDisk, earlierMs = () => 0) {
  const clock = {
    ...systemClock,
    // The time stands still, so that the same keys have expired in every run.
    nowMs: () => Date.UTC(2027, 0) - earlierMs(),
  };
  const test = await openTestNode(disk, calm, clock);
  const { node } = test;
  const report = (error: unknown): never => {
    throw error;
  };
  const settings = { "enable-debug-command": "yes" } as const;
  const server = await serveRedis({ engine: node.engine, commands, port: 0, report, settings });
  const client = await Client.open({ port: server.port });
  const close = async (): Promise<void> => {
    client.close();
    await server.close();
    await node.close();
  };
  const digests = async (): Promise<Omit<StoredLog, "disk">> => {
    const digest = String(await client.call("DEBUG", "DIGEST"));
    const { databases }: Replica = Reflect.get(node, "replica");
    const state = stateHash(databases, (data) => hash("sha256", data, "buffer")).toString("hex");
    return { digest, state };
  };
  return { test, node, client, digests, close };
}

export function pack({ disk, ...digests }: StoredLog): Buffer {
  const files = [...disk.contents()].map(([path, bytes]) => [path, bytes.toString("base64")]);
  return gzipSync(JSON.stringify({ ...digests, files }));
}

export function unpack(packed: Buffer): StoredLog {
  const { digest, state, files } = JSON.parse(gunzipSync(packed).toString());
  const disk = new MemoryDisk();
  for (const [path, text] of files as [string, string][]) {
    disk.makeDirectory(path.slice(0, path.lastIndexOf("/")));
    disk.replaceFile(path, Buffer.from(text, "base64"));
  }
  return { digest, state, disk };
}
