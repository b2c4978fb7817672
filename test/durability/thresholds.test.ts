// Goal: a change of an encoding threshold is a log entry that no client sent. The node applies it,
// continues to serve, and keeps it across a restart.
import { expect, test } from "vitest";
import { RawClient } from "../differential/client.ts";
import { Server } from "../support/server.ts";

test("thresholds: CONFIG SET changes them on a serving node, and they survive a kill", async () => {
  const server = await new Server().start();
  const client = await RawClient.open(server.port);
  const ask = async (...args: string[]): Promise<string> => (await client.call(...args)).toString();
  expect(await ask("CONFIG", "SET", "hash-max-listpack-entries", "2")).toBe("+OK\r\n");
  expect(await ask("HSET", "small", "a", "1", "b", "2")).toBe(":2\r\n");
  expect(await ask("HSET", "large", "a", "1", "b", "2", "c", "3")).toBe(":3\r\n");
  expect(await ask("OBJECT", "ENCODING", "small")).toContain("listpack");
  expect(await ask("OBJECT", "ENCODING", "large")).toContain("hashtable");
  client.close();
  await server.kill();
  await server.start();
  const again = await RawClient.open(server.port);
  const kept = await again.call("CONFIG", "GET", "hash-max-listpack-entries");
  expect(kept.toString()).toContain("\r\n2\r\n");
  again.close();
  await server.kill();
});
