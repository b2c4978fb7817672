// Goal: SIGKILL while clients block and are served loses no acknowledged element and delivers none
// twice. Clients of a killed process get nothing after the restart. A rotation of the log key opens
// a new session and leaves clients blocked.
// Method: producers push numbers into two queues. Consumers move them with BLMOVE or take them with
// BLPOP. After each kill, compare both queues with what the clients were told.

import { afterAll, expect, test } from "vitest";
import { sized } from "../../src/platform/testing/sized.ts";
import { pause, until } from "../../src/platform/testing/wait.ts";
import type { Client } from "../support/resp.ts";
import { Server } from "../support/server.ts";

const rounds = sized(2, 5);
const consumersEach = 4;
/** Small thresholds, so that flushes and log truncations happen during a round. */
const restless = ["--cache-bytes", "4mb", "--log-file-bytes", "512kb", "--flush-interval-ms", "40"];

const server = new Server({ flags: restless });
afterAll(() => server.kill());

/** Repeats a step on a connection until the connection is lost. */
async function repeat(step: (client: Client) => Promise<void>): Promise<void> {
  const client = await server.client();
  try {
    for (;;) await step(client);
  } catch {
    client.close();
  }
}

async function elements(client: Client, key: string): Promise<string[]> {
  return (await client.call("LRANGE", key, 0, -1)) as string[];
}

const sorted = (values: Iterable<string>): string[] => [...values].sort();
const repeated = (values: readonly string[]): string[] =>
  values.filter((value, at) => values.indexOf(value) !== at);

test("blocking: kills lose no element and deliver none twice", async () => {
  let next = 0;
  const pushed = new Set<string>();
  const moved: string[] = [];
  const taken: string[] = [];
  for (let round = 1; round <= rounds; round++) {
    await server.start();
    const consumers = Array.from({ length: consumersEach }, () => [
      repeat(async (client) => {
        moved.push((await client.call("BLMOVE", "jobs", "done", "LEFT", "RIGHT", 0)) as string);
      }),
      repeat(async (client) => {
        taken.push(((await client.call("BLPOP", "none", "tasks", 0)) as string[])[1]);
      }),
    ]).flat();
    const producer = repeat(async (client) => {
      const value = `${next++}`;
      const [first, second] = client.sendAll([
        ["RPUSH", "jobs", value],
        ["RPUSH", "tasks", value],
      ]);
      await Promise.all([first, second]);
      pushed.add(value);
      if (next % 10 === 0) await pause(1);
    });
    await until(() => Math.min(moved.length, taken.length) > round * 100);
    if (round % 2 === 0) await server.rotate("log");
    await pause(200);
    await server.kill();
    await Promise.all([...consumers, producer]);

    await server.start();
    const client = await server.client();
    const done = await elements(client, "done");
    const jobs = [...done, ...(await elements(client, "jobs"))];
    expect(repeated(jobs)).toEqual([]);
    expect(sorted(pushed).filter((value) => !jobs.includes(value))).toEqual([]);
    expect(moved.filter((value) => !done.includes(value))).toEqual([]);
    const tasks = [...taken, ...(await elements(client, "tasks"))];
    expect(repeated(tasks)).toEqual([]);
    // A kill can lose the reply to each consumer that was just served.
    const lost = [...pushed].filter((value) => !tasks.includes(value));
    expect(lost.length).toBeLessThanOrEqual(consumersEach * round);
    // The consumers of the killed process are no longer in the queue.
    expect(await client.call("RPUSH", "none", "x")).toBe(1);
    expect(await client.call("LPOP", "none")).toBe("x");
    client.close();
    await server.stop();
  }
  expect(moved.length).toBeGreaterThan(100);
  expect(taken.length).toBeGreaterThan(100);
});
