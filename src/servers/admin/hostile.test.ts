// Goal: clients without credentials use little memory, for seconds only, and do not block other
// clients.
// @module-tag slow

import { once } from "node:events";
import { type ClientHttp2Session, connect as connectHttp2, constants } from "node:http2";
import { connect, type Socket } from "node:net";
import { createClient, type Interceptor } from "@connectrpc/connect";
import { createConnectTransport, createGrpcTransport } from "@connectrpc/connect-node";
import { afterEach, beforeEach, expect, test } from "vitest";
import { pause } from "../../platform/testing/wait.ts";
import { AdminService } from "../../proto/strongroom/admin/v1/admin_pb.ts";
import { connectAdmin } from "./client.ts";
import { listenerLimits } from "./http-server.ts";
import { openTestPort, type TestPort } from "./testing/port.ts";

/** No time limit ends a connection during a test, so the server has another reason if it does. */
const limits = {
  ...listenerLimits,
  requestMsMax: 3_600_000,
  idleMsMax: 3_600_000,
  connectionsMax: 8,
};
const shortMs = 1000;
const path = "/strongroom.admin.v1.AdminService/";
const preface = "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n";
const settingsFrame = "\0\0\0\x04\0\0\0\0\0";

let port: TestPort;
let sockets: Socket[] = [];

beforeEach(async () => {
  port = await openTestPort({ listenerLimits: limits });
});

afterEach(async () => {
  for (const socket of sockets) socket.destroy();
  sockets = [];
  await port.close();
});

/** Replaces the server with one whose time limits are short. */
async function shortenLimits(): Promise<void> {
  await port.close();
  port = await openTestPort({
    listenerLimits: { ...limits, requestMsMax: shortMs, idleMsMax: shortMs },
  });
}

function open(): Socket {
  const { hostname, port: number } = new URL(port.url);
  const socket = connect({ host: hostname, port: Number(number) });
  socket.on("error", () => {});
  sockets.push(socket);
  return socket;
}

/** Everything that a connection received until it ended. */
function ending(socket: Socket): Promise<string> {
  let all = "";
  socket.on("data", (data) => {
    all += data.toString("latin1");
  });
  return new Promise((resolve) => socket.once("close", () => resolve(all)));
}

const answers = () => connectAdmin({ url: port.url, token: port.token }).getCapability();
const json = "host: localhost\r\ncontent-type: application/json\r\n";
const post = (method: string, headers: string) =>
  `POST ${path}${method} HTTP/1.1\r\n${json}${headers}\r\n`;

test("hostile: idle and very slow connections are closed", async () => {
  await shortenLimits();
  const silent = open();
  const half = open();
  half.write(preface.slice(0, 10));
  const headers = open();
  headers.write("POST / HTTP/1.1\r\nhost: localhost\r\n");
  const dripping = setInterval(() => headers.write("x-a: b\r\n"), 50);
  const bare = open();
  bare.write(preface + settingsFrame);
  await Promise.all([silent, half, headers, bare].map(ending));
  clearInterval(dripping);
  await answers();
});

test("hostile: pings do not keep a connection without credentials open", async () => {
  await shortenLimits();
  const socket = open();
  socket.write(preface + settingsFrame);
  const ping = `\0\0\x08\x06\0\0\0\0\0${"p".repeat(8)}`;
  const pinging = setInterval(() => socket.write(Buffer.from(ping, "latin1")), 50);
  await ending(socket);
  clearInterval(pinging);
});

test("hostile: the body of a request without credentials is not read", async () => {
  const socket = open();
  socket.write(post("RotateKey", `content-length: ${10 ** 12}\r\n`));
  const ended = ending(socket);
  let sent = 0;
  const block = Buffer.alloc(64 * 1024, 0x20);
  while (!socket.destroyed && sent < 256 * 2 ** 20) {
    sent += block.length;
    if (!socket.write(block)) await pause(5);
  }
  // Part of the data fits into the kernel's buffers. The response may be lost when the connection
  // breaks.
  expect(sent).toBeLessThan(64 * 2 ** 20);
  expect(await ended).toMatch(/^(HTTP\/1.1 401 |$)/);
  expect(port.node.calls).toEqual([]);
  await answers();
});

test("hostile: a client without credentials gets no 100 Continue", async () => {
  const socket = open();
  const ended = ending(socket);
  socket.write(post("RotateKey", "content-length: 2\r\nexpect: 100-continue\r\n"));
  expect(await ended).toMatch(/^HTTP\/1.1 401 /);
  const friend = open();
  const heard = ending(friend);
  const bearer = `authorization: Bearer ${port.token}\r\nconnection: close\r\n`;
  friend.write(post("GetCapability", `${bearer}content-length: 2\r\nexpect: 100-continue\r\n`));
  friend.once("data", () => friend.write("{}"));
  expect(await heard).toMatch(/^HTTP\/1.1 100 [\s\S]*HTTP\/1.1 200 /);
});

test("hostile: bodies that are too large or too late are refused for all clients", async () => {
  const bearer = { authorization: `Bearer ${port.token}`, "content-type": "application/json" };
  const body = `{"keyId":1${" ".repeat(100_000)}}`;
  const large = await fetch(`${port.url}${path}GetProof`, {
    method: "POST",
    headers: bearer,
    body,
  });
  expect(large.status).toBe(429);
  expect(await large.text()).toContain("resource_exhausted");
  await shortenLimits();
  const late = open();
  const ended = ending(late);
  late.write(post("GetProof", `authorization: Bearer ${port.token}\r\ncontent-length: 20\r\n`));
  await ended;
});

test("hostile: endless headers are refused", async () => {
  const socket = open();
  const ended = ending(socket);
  socket.write(`GET / HTTP/1.1\r\nx: ${"y".repeat(64 * 1024)}`);
  expect(await ended).toMatch(/^HTTP\/1.1 431 /);
});

test("hostile: invalid requests never crash the server", async () => {
  const odd = [
    "GET http://[ HTTP/1.1\r\nhost: localhost\r\n\r\n",
    `POST ${path}GetStatus HTTP/1.0\r\n\r\n`,
    `POST //${path}GetStatus HTTP/1.1\r\nhost: [\r\n\r\n`,
    "CONNECT x:1 HTTP/1.1\r\nhost: localhost\r\n\r\n",
    "GET /metrics HTTP/1.1\r\nhost: localhost\r\nupgrade: h2c\r\nconnection: upgrade\r\n\r\n",
    "\x16\x03\x01\x02\0\x01\0\x01\xfc\x03\x03",
    "\0\0\0\0",
  ];
  const bearer = `authorization: Bearer ${port.token}\r\nconnection: close\r\n`;
  for (const text of [...odd, ...odd.map((one) => one.replace("\r\n\r\n", `\r\n${bearer}\r\n`))]) {
    const socket = open();
    const ended = ending(socket);
    socket.write(Buffer.from(text, "latin1"));
    await Promise.race([ended, pause(200)]);
    socket.end();
    await ended;
  }
  await answers();
});

test("hostile: an HTTP/2 connection is closed after a wrong token", async () => {
  const session = connectHttp2(port.url);
  session.on("error", () => {});
  const statuses = await new Promise<number[]>((resolve) => {
    const found: number[] = [];
    session.on("close", () => resolve(found));
    for (let n = 0; n < 20; n++) {
      const stream = session.request({ ":path": `${path}GetStatus`, ":method": "POST" });
      stream.on("response", (headers) => found.push(Number(headers[":status"])));
      stream.on("error", () => {});
      stream.end();
    }
  });
  expect(statuses.every((status) => status === 401 || status === 415)).toBe(true);
  expect(port.node.calls).toEqual([]);
  await answers();
});

test("hostile: the login page keeps an HTTP/2 connection, but only for seconds", async () => {
  const ask = (session: ClientHttp2Session) =>
    once(session.request({ ":path": "/" }).resume().end(), "close");
  const browser = connectHttp2(port.url);
  for (let n = 0; n < 3; n++) await ask(browser);
  expect(browser.closed).toBe(false);
  browser.destroy();
  await shortenLimits();
  const endless = connectHttp2(port.url).on("error", () => {});
  while (!endless.closed && !endless.destroyed) await ask(endless).catch(() => {});
  await answers();
});

test("hostile: floods of resets, settings and headers are cut off", async () => {
  await shortenLimits();
  const reset = connectHttp2(port.url);
  reset.on("error", () => {});
  const closed = new Promise<void>((resolve) => reset.on("close", () => resolve()));
  for (let n = 0; n < 2000 && !reset.destroyed && !reset.closed; n++) {
    const stream = reset.request({ ":path": `${path}GetStatus`, ":method": "POST" });
    stream.on("error", () => {});
    stream.close(constants.NGHTTP2_CANCEL);
    if (n % 100 === 0) await new Promise((resolve) => setImmediate(resolve));
  }
  await closed;

  const settings = open();
  const ended = ending(settings);
  settings.write(preface + settingsFrame);
  const flood = Buffer.from(settingsFrame.repeat(1000), "latin1");
  for (let n = 0; n < 50 && !settings.destroyed; n++) settings.write(flood);
  await ended;
  await answers();
});

test("hostile: connections that only read health are closed", async () => {
  const session = connectHttp2(port.url);
  session.on("error", () => {});
  const ended = new Promise<void>((resolve) => session.on("close", () => resolve()));
  const stream = session.request({ ":path": "/healthz" });
  const status = new Promise((resolve) =>
    stream.on("response", (headers) => resolve(headers[":status"])),
  );
  stream.resume();
  expect(await status).toBe(200);
  await ended;
  const plain = open();
  const answer = ending(plain);
  plain.write("GET /healthz HTTP/1.1\r\nhost: localhost\r\n\r\n");
  expect(await answer).toMatch(/^HTTP\/1.1 200 [\s\S]*connection: close[\s\S]*"ok"/i);
});

test("hostile: limits for other clients do not end an authenticated stream", async () => {
  await shortenLimits();
  const show: Interceptor = (next) => (request) => {
    request.header.set("authorization", `Bearer ${port.token}`);
    return next(request);
  };
  const options = { baseUrl: port.url, interceptors: [show] };
  const transports = [
    createGrpcTransport(options),
    createConnectTransport({ ...options, httpVersion: "1.1" }),
  ];
  for (const transport of transports) {
    await port.node.startRewrite("r", 1, 0);
    const states: (string | undefined)[] = [];
    const client = createClient(AdminService, transport);
    for await (const { rewrite } of client.watchRewrite({ keyId: 1 })) {
      if (states.push(rewrite?.state) > 1) continue;
      await pause(shortMs * 1.5);
      await port.node.cancelRewrite("r", 1);
    }
    expect(states).toEqual(["running", "cancelled"]);
  }
});

test("hostile: idle connections do not block health checks or authenticated clients", async () => {
  const held = Array.from({ length: limits.connectionsMax * 3 }, () => open());
  await Promise.all(
    held.map((socket) => new Promise<void>((resolve) => socket.once("connect", resolve))),
  );
  expect((await fetch(`${port.url}/healthz`)).status).toBe(200);
  await answers();
  await expect.poll(() => held.filter(({ destroyed }) => !destroyed).length).toBeLessThan(8);
});
