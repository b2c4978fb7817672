// Goal: while a node replays a long log, it shows its progress, answers health checks and obeys
// SIGTERM. It also has no core dumps.
// Method: the node is killed after slow scripts, before it has flushed them.
import { readFileSync } from "node:fs";
import { expect, test } from "vitest";
import { until } from "../../src/platform/testing/wait.ts";
import { freePort, Server } from "../support/server.ts";

const slowScript = "for n = 1, 3e6 do end return redis.call('incr', 'n')";
const scripts = 30;

test("long start: the node shows progress, answers health checks and obeys SIGTERM", async () => {
  const port = await freePort();
  const flags = ["--admin-port", `${port}`, "--flush-interval-ms", "3600000"];
  const server = await new Server({ flags }).start();
  const client = await server.client();
  for (let n = 0; n < scripts; n++) await client.call("EVAL", slowScript, "0");
  await server.kill();
  const starting = await server.spawn();
  await until(() => starting.output.includes("replaying the log"));
  const filter = readFileSync(`/proc/${starting.child.pid}/coredump_filter`, "latin1");
  const [health, ready] = await Promise.all(
    ["healthz", "readyz"].map((page) => fetch(`http://127.0.0.1:${port}/${page}`)),
  );
  const reasons = await ready.text();
  starting.signal("SIGTERM");
  expect([health.status, ready.status, Number(filter)]).toEqual([200, 503, 0]);
  expect(reasons).toMatch(/starting: replaying log entry \d+ of \d+/);
  const { status, output } = await starting.ended;
  expect([status, output.includes("is ready")]).toEqual([0, false]);
  await server.start();
  expect(String(await (await server.client()).call("GET", "n"))).toBe(`${scripts}`);
  await server.stop();
});
