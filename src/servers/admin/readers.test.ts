// Goal: the read token opens what is read, and nothing else: its holder keeps nobody from the port.
import { connect, type Socket } from "node:net";
import { afterEach, beforeEach, expect, test } from "vitest";
import { connectAdmin } from "./client.ts";
import { listenerLimits } from "./http-server.ts";
import { openTestPort, type TestPort } from "./testing/port.ts";

const connectionsMax = 8;
let port: TestPort;
const sockets: Socket[] = [];

beforeEach(async () => {
  port = await openTestPort({ listenerLimits: { ...listenerLimits, connectionsMax } });
});

afterEach(async () => {
  for (const socket of sockets.splice(0)) socket.destroy();
  await port.close();
});

/** A connection that stays open after its first answer. */
async function keepOpen(token: string): Promise<Socket> {
  const { hostname, port: number } = new URL(port.url);
  const socket = connect({ host: hostname, port: Number(number) });
  sockets.push(socket);
  socket.on("error", () => {});
  const headers = `host: localhost\r\nauthorization: Bearer ${token}`;
  socket.write(`GET /healthz HTTP/1.1\r\n${headers}\r\n\r\n`);
  await new Promise((resolve) => socket.once("data", resolve).once("close", resolve));
  return socket;
}

test("availability: connections with the read token keep nobody out", async () => {
  const operator = await keepOpen(port.token);
  for (let n = 0; n < connectionsMax * 2; n++) await keepOpen(port.readToken);
  expect((await fetch(`${port.url}/healthz`)).status).toBe(200);
  await connectAdmin({ url: port.url, token: port.token }).getCapability();
  expect(operator.destroyed).toBe(false);
});
