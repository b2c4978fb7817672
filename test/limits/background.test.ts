// Goal: a node with 192 MiB stays 24 MiB below its limit while it flushes, compacts and uploads a
// backup under load, and starts again in that memory after a crash.
// Method: the node is shown the limit, which is not enforced, and its anonymous memory is sampled.
import { randomBytes } from "node:crypto";
import { readFileSync } from "node:fs";
import { expect, onTestFinished, test } from "vitest";
import { Server, temporaryFolder } from "../support/server.ts";
import { shownMemory } from "../support/shown-memory.ts";

const limitMebibytes = 192;
const marginMebibytes = 24;

function smallServer(): Server {
  const environment = shownMemory(limitMebibytes);
  const server = new Server({ environment, flags: ["--backup", temporaryFolder()] });
  onTestFinished(() => server.kill());
  return server;
}

/** 0 while the process does not exist. */
function anonymousMebibytes(server: Server): number {
  try {
    const status = readFileSync(`/proc/${server.process?.child.pid}/status`, "latin1");
    return Number(/^RssAnon:\s+(\d+)/m.exec(status)?.[1] ?? 0) / 1024;
  } catch {
    return 0;
  }
}

/** Each client sends all of its writes at once. */
async function write(server: Server, clients: number, count: number, bytes: number): Promise<void> {
  const value = randomBytes(bytes);
  const send = async (_: unknown, n: number): Promise<void> => {
    const client = await server.client();
    const replies = Array.from({ length: count }, (_, key) =>
      client.call("SET", `${bytes}:${n}:${key % 5}`, value),
    );
    expect(new Set(await Promise.all(replies))).toEqual(new Set(["OK"]));
    client.close();
  };
  await Promise.all(Array.from({ length: clients }, send));
}

test("192 MiB: sustained writes with a backup fit, and so does the restart", {
  timeout: 300_000,
}, async () => {
  const server = smallServer();
  let peak = 0;
  const sampler = setInterval(() => {
    peak = Math.max(peak, anonymousMebibytes(server));
  }, 5);
  onTestFinished(() => clearInterval(sampler));
  await server.start();
  await write(server, 50, 10, 100_000);
  await write(server, 10, 8, 1_000_000);
  await write(server, 3, 8, 2 << 20);
  await server.kill();
  await server.start();
  const client = await server.client();
  expect(await client.call("INFO", "memory")).toContain(`value_bytes_max:${2 << 20}\r`);
  expect(await client.call("DBSIZE")).toBe(5 * (50 + 10 + 3));
  client.close();
  expect(peak).toBeGreaterThan(0);
  expect(peak).toBeLessThan(limitMebibytes - marginMebibytes);
});
