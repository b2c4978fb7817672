// Goal: a stopping node answers every command that it runs, and no client delays it for long.
import { expect, test } from "vitest";
import { FakeServer } from "../testing/fake.ts";
import { finishClients } from "./clean-stop.ts";

/** Stops the server. @param each - Runs between two checks, with the time since the start. */
async function stop({ redis, host }: FakeServer, each: (ms: number) => void): Promise<number> {
  const beginMs = host.ms;
  const delay = async (ms: number): Promise<void> => {
    each(host.ms - beginMs);
    host.advance(ms);
    for (const client of redis.clients.values()) if (client.ending && client.idle) client.gone();
  };
  await finishClients(redis, { scheduler: { delay }, clock: host.clock });
  return host.ms - beginMs;
}

test("clean stop: received commands are answered, and later ones do not run", async () => {
  const server = new FakeServer();
  const writer = server.connect();
  const subscriber = server.connect();
  subscriber.call("subscribe news");
  writer.send("incr a", "publish news last", "incr a");
  const tookMs = await stop(server, (ms) => {
    writer.send("incr a");
    if (ms >= 500) server.engine.apply();
  });
  expect(writer.transport.sent()).toBe(":1\r\n:1\r\n:2\r\n");
  expect(subscriber.transport.sent()).toContain("last");
  expect(server.connect().call("get a")).toBe("$1\r\n2\r\n");
  expect(tookMs).toBeLessThan(1000);
});

test("clean stop: a log that does not respond delays it by two seconds", async () => {
  const server = new FakeServer();
  server.connect().send("incr a");
  expect(await stop(server, () => {})).toBe(2000);
});
