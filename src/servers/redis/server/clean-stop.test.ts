// Goal: a stopping node serves every connection that looks open, answers every command that it
// runs, and no client delays it for long.
import { expect, test, vi } from "vitest";
import { RelayPair } from "../../peers/testing/relay-pair.ts";
import { FakeServer } from "../testing/fake.ts";
import { finishClients } from "./clean-stop.ts";

/** Stops the server. @param each - Runs between two checks, with the time since the start. */
async function stop({ redis, host }: FakeServer, each: (ms: number) => void): Promise<number> {
  const beginMs = host.ms;
  const delay = async (ms: number): Promise<void> => {
    each(host.ms - beginMs);
    host.advance(ms);
    for (const client of redis.clients.values())
      if (client.ending && client.idle && client.transport.unsentBytes === 0) client.gone();
  };
  await finishClients(redis, { scheduler: { delay }, clock: host.clock });
  return host.ms - beginMs;
}

/** A client whose socket can end its output. */
function connect(server: FakeServer) {
  const client = server.connect();
  const socket = { isCorked: false, isHalfClosed: false };
  Object.assign(client.transport, {
    cork: (isOn: boolean) => void Object.assign(socket, { isCorked: isOn }),
    halfClose: () => void Object.assign(socket, { isHalfClosed: true }),
  });
  const looksOpen = (): boolean => !socket.isHalfClosed && !client.connection.ending;
  return { client, socket, looksOpen };
}

test("clean stop: a client that never pauses gets the replies to all that has run", async () => {
  const server = new FakeServer();
  const writer = server.connect();
  const subscriber = server.connect();
  subscriber.call("subscribe news");
  writer.send("incr a", "publish news last", "incr a");
  let sent = 2;
  const tookMs = await stop(server, (ms) => {
    writer.send("incr a");
    sent++;
    if (ms >= 700) server.engine.apply();
  });
  const count = Number(server.connect().call("get a").split("\r\n")[1]);
  const later = Array.from({ length: count - 1 }, (_, n) => `:${n + 2}\r\n`).join("");
  expect(writer.transport.sent()).toBe(`:1\r\n:1\r\n${later}`);
  expect(subscriber.transport.sent()).toContain("last");
  expect(count).toBeGreaterThan(2);
  expect(count).toBeLessThan(sent);
  expect(tookMs).toBeLessThan(1000);
});

test.each([0, 30, 90])("clean stop: a command after %i ms ends with its reply", async (atMs) => {
  const server = new FakeServer();
  const { client, socket, looksOpen } = connect(server);
  const seen: unknown[] = [];
  const tookMs = await stop(server, (ms) => {
    if (ms === atMs) seen.push(looksOpen(), client.call("incr a"), socket.isCorked);
    if (ms === atMs + 10) seen.push(looksOpen());
  });
  expect(seen).toEqual([true, ":1\r\n", true, false]);
  expect(tookMs).toBeLessThan(300);
});

test("clean stop: a long tick is not mistaken for a client's silence", async () => {
  const server = new FakeServer();
  const { client, looksOpen } = connect(server);
  const seen: unknown[] = [];
  await stop(server, (ms) => {
    if (ms === 0) server.host.advance(200);
    if (ms === 210) seen.push(looksOpen(), client.call("incr a"));
  });
  expect(seen).toEqual([true, ":1\r\n"]);
});

test("clean stop: an idle connection hardly delays it", async () => {
  const server = new FakeServer();
  connect(server);
  server.host.advance(1000);
  expect(await stop(server, () => {})).toBeLessThanOrEqual(20);
});

test("clean stop: the rest of a command is still read", async () => {
  const server = new FakeServer();
  const { client } = connect(server);
  client.send("*2", "$4", "incr");
  await stop(server, (ms) => {
    if (ms === 300) expect(client.call("$1", "a")).toBe(":1\r\n");
  });
  expect(server.connect().call("get a")).toBe("$1\r\n1\r\n");
});

test.each(["leader", "follower"] as const)(
  "clean stop: a transaction on the %s can finish, but cannot delay it for long",
  async (node) => {
    const pair = new RelayPair();
    const busy = connect(pair[node]);
    const stuck = connect(pair[node]);
    for (const { client } of [busy, stuck]) client.send("watch a");
    await pair.settle();
    const steps = ["get a", "multi", "incr a", "exec"];
    const { redis, host } = pair[node];
    let ms = 0;
    const delay = async (stepMs: number): Promise<void> => {
      ms += stepMs;
      if (ms % 120 === 0 && steps.length > 0) {
        expect([busy.looksOpen(), busy.socket.isCorked]).toEqual([true, false]);
        busy.client.send(steps.shift() as string);
      }
      await pair.settle();
      host.advance(stepMs);
      for (const client of redis.clients.values()) if (client.ending) client.gone();
    };
    await finishClients(redis, { scheduler: { delay }, clock: host.clock });
    expect(busy.client.transport.sent()).toMatch(/QUEUED\r\n\*1\r\n:1\r\n$/);
    expect(ms).toBeLessThan(700);
  },
);

test("clean stop: a write gets its reply from a log that takes three seconds", async () => {
  const server = new FakeServer();
  const client = server.connect();
  client.send("incr a");
  const tookMs = await stop(server, (ms) => {
    if (ms >= 3000) server.engine.apply();
  });
  expect(client.transport.sent()).toBe(":1\r\n");
  expect(tookMs).toBeLessThan(3200);
});

test("clean stop: a log that does not respond delays it by five seconds", async () => {
  const server = new FakeServer();
  server.connect().send("incr a");
  expect(await stop(server, () => {})).toBe(5000);
});

test("clean stop: a client that does not read delays it by two seconds", async () => {
  const server = new FakeServer();
  const client = server.connect();
  client.transport.stuck = true;
  client.send("ping");
  expect(await stop(server, () => {})).toBe(2000);
});

test("clean stop: a client in WAIT gets its earlier replies, and does not delay it", async () => {
  const { leader } = new RelayPair();
  vi.spyOn(leader.redis.cluster!, "applied").mockReturnValue(new Promise(() => {}));
  const client = leader.connect();
  client.send("incr a", "wait 9 0");
  expect(await stop(leader, () => leader.engine.apply())).toBeLessThan(100);
  expect(client.transport.sent()).toBe(":1\r\n");
});

test.each([
  [0, 2000],
  [1500, 3500],
  [60_000, 5000],
])("clean stop: a relayed pipeline that moves for %i ms gets %i ms", async (movingMs, limitMs) => {
  const pair = new RelayPair();
  pair.follower.connect().send("get a");
  await pair.settle();
  const [{ totals }] = pair.leader.redis.copies;
  const tookMs = await stop(pair.leader, (ms) => {
    if (ms < movingMs) totals.outputBytes += 1000;
  });
  expect(tookMs).toBe(limitMs);
});
