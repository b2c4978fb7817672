/**
 * Two nodes over real sockets.
 * @module
 */

import { once } from "node:events";
import { readFileSync } from "node:fs";
import { type AddressInfo, connect as connectPlain, createServer, type Socket } from "node:net";
import { connect as connectTls, createServer as createTlsServer } from "node:tls";
import { afterEach, expect, test } from "vitest";
import type { LogIndex } from "../../base/brand.ts";
import { StrongroomError } from "../../base/errors.ts";
import { pause, until } from "../../platform/testing/wait.ts";
import type { GroupKeys, PeerCalls, PeerKeys } from "../../replica/api/peer-api.ts";
import type { Member } from "../../storage/log/cluster-log.ts";
import { aheadBytesMax } from "./calls.ts";
import { decodeError } from "./errors.ts";
import { frameTypes } from "./frames.ts";
import { checkGreeting } from "./greeting.ts";
import { PeerConnections } from "./network.ts";
import { windowBytes } from "./stream.ts";
import { PeerTls } from "./tls.ts";

const key = Buffer.alloc(32, 7);
const host = "127.0.0.1";
const opened: { close(): unknown }[] = [];

afterEach(async () => {
  for (const each of opened.splice(0)) await each.close();
});

const calls: PeerCalls = {
  propose: async (request) => {
    if (request.length === 0) throw new StrongroomError("NODE_STOPPING", "a detail");
    return request.length as LogIndex;
  },
  status: async () => ({ nodeId: "b" }) as never,
  position: async (others) => ({ position: others[0] }) as never,
  digest: () => Promise.reject(new StrongroomError("PEER_BEHIND")),
  adopt: async () => {},
  durable: async () => 7 as LogIndex,
  slots: async (request) => request,
  admin: async (request) => request,
  changeUsers: async (changes) => changes.length > 0,
  leave: async () => {},
  keys: async (operation, args) => ({ operation, args }),
  async *snapshot({ from }) {
    for (let n = 0; n < from; n++) yield Buffer.alloc(100_000, n);
  },
};

function member(nodeId: string, port: number): Member {
  const address = `${host}:${port}`;
  const rest = { synced: 0 as LogIndex, alive: true, clientAddress: address };
  return { incarnation: "0".repeat(32), nodeId, peerAddress: address, ...rest };
}

/** The same keys for all groups. */
class TestKeys implements PeerKeys {
  private keys: GroupKeys;
  private changed = (): void => {};

  constructor(first: Buffer) {
    this.keys = { active: 1, secrets: new Map([[1, first]]) };
  }
  set(active: number, secrets: Record<number, Buffer>): void {
    const entries = Object.entries(secrets).map(([id, secret]) => [Number(id), secret] as const);
    this.keys = { active, secrets: new Map(entries) };
    this.changed();
  }
  keysOf(): GroupKeys {
    return this.keys;
  }
  reread(): void {}
  onChange(run: () => void): void {
    this.changed = run;
  }
}

async function node(nodeId: string, port: number, sharedKey = key, answers = calls) {
  const network = new PeerConnections({ host, port });
  opened.push(network);
  const keys = new TestKeys(sharedKey);
  await network.open({ nodeId, keys, calls: answers });
  return Object.assign(network, { keys });
}

test("a rotation ends the connections under the old key, and only those", async () => {
  const a = await node("a", 22210);
  const b = await node("b", 22211);
  const thief = await node("t", 22212);
  const next = Buffer.alloc(32, 8);
  const to = member("b", 22211);
  const stolen = await thief.linkTo(undefined, to);
  b.keys.set(1, { 1: key, 2: next });
  a.keys.set(2, { 2: next });
  const kept = await a.linkTo(undefined, to);
  expect(await thief.to(to).durable()).toBe(7);
  b.keys.set(2, { 2: next });
  await until(() => stolen.lost);
  await expect(thief.to(to).durable()).rejects.toMatchObject({ code: "PEER_UNREACHABLE" });
  expect(await a.to(to).durable()).toBe(7);
  expect(kept.lost).toBe(false);
  a.keys.set(3, { 3: Buffer.alloc(32, 9) });
  expect(kept.lost).toBe(true);
});

test("a TLS session under an old key cannot be resumed", async () => {
  const b = await node("b", 22211);
  const first = connectTls({ ...new PeerTls(key).client, host, port: 22211 });
  const [session] = await once(first, "session");
  first.destroy();
  b.keys.set(2, { 2: Buffer.alloc(32, 8) });
  const again = connectTls({ session, host, port: 22211, rejectUnauthorized: false });
  await expect(once(again, "secureConnect")).rejects.toThrow();
});

test("calls return replies, and errors with their code and detail", async () => {
  const a = await node("a", 22210);
  await node("b", 22211);
  const b = a.to(member("b", 22211));
  expect(await b.propose(Buffer.alloc(1000))).toBe(1000);
  expect(await b.status()).toEqual({ nodeId: "b" });
  expect(await b.durable()).toBe(7);
  expect(await b.keys("rotate", ["id", 1])).toEqual({ operation: "rotate", args: ["id", 1] });
  const refused = { code: "NODE_STOPPING", message: "[NODE_STOPPING] a detail" };
  await expect(b.propose(Buffer.alloc(0))).rejects.toMatchObject(refused);
});

test("a snapshot is sent only as fast as the receiver reads", async () => {
  let made = 0;
  const counting: PeerCalls = {
    ...calls,
    async *snapshot() {
      for (; made < 100; made++) yield Buffer.alloc(100_000, made);
    },
  };
  const a = await node("a", 22210);
  await node("b", 22211, key, counting);
  let received = 0;
  const need = { from: 100 as LogIndex, position: { index: 0, session: "" } };
  for await (const chunk of a.to(member("b", 22211)).snapshot(need)) {
    if (received === 0) await pause(100);
    expect(chunk.equals(Buffer.alloc(100_000, received++))).toBe(true);
    expect((made - received) * 100_000).toBeLessThan(aheadBytesMax + 2 * windowBytes);
  }
  expect(received).toBe(100);
});

test("a connection whose handshake ends after the close does not delay the close", async () => {
  const b = await node("b", 22211);
  const socket = connectPlain({ host, port: 22211 });
  await pause(100);
  const closed = b.close();
  const secure = connectTls({ ...new PeerTls(key).client, socket });
  secure.on("error", () => {});
  // An open link would send a ping.
  const received: Buffer[] = [];
  secure.on("data", (bytes: Buffer) => received.push(bytes));
  await closed;
  secure.destroy();
  expect(received).toEqual([]);
});

test("a node with another key is refused", async () => {
  const a = await node("a", 22210);
  await node("b", 22211, Buffer.alloc(32, 8));
  const b = a.to(member("b", 22211));
  await expect(b.status()).rejects.toMatchObject({ code: "PEER_UNREACHABLE" });
});

test("a connection for another node is refused, also one that returns to its sender", async () => {
  const a = await node("a", 22210);
  await node("c", 22211);
  await expect(a.to(member("b", 22211)).status()).rejects.toMatchObject({ code: "PEER_REFUSED" });
  await expect(a.to(member("b", 22210)).status()).rejects.toMatchObject({ code: "PEER_REFUSED" });
  await expect(a.to(member("a", 22210)).status()).rejects.toMatchObject({ code: "PEER_REFUSED" });
});

test("a client without the key gets no session, with any version of TLS", async () => {
  await node("b", 22211);
  for (const version of ["TLSv1.2", "TLSv1.3"] as const) {
    const options = { minVersion: version, maxVersion: version, rejectUnauthorized: false };
    const socket = connectTls({ host, port: 22211, ...options });
    const outcome = await new Promise((resolve) => {
      socket.on("secureConnect", () => resolve("connected"));
      socket.on("error", () => resolve("refused"));
    });
    expect(outcome).toBe("refused");
  }
});

test("a server with a trusted certificate, but without the key, is refused", async () => {
  const pem = (name: string) =>
    readFileSync(new URL(`../net/testdata/${name}.pem`, import.meta.url));
  const cert = pem("cert");
  const server = createTlsServer({ cert, key: pem("key") }, (socket) =>
    socket.on("error", () => {}),
  );
  opened.push(server);
  await new Promise<void>((resolve) => server.listen(0, host, resolve));
  const { port } = server.address() as AddressInfo;
  const socket = connectTls({ ...new PeerTls(key).client, host, port, ca: [cert] });
  const outcome = await new Promise((resolve) => {
    socket.on("secureConnect", () => resolve("connected"));
    socket.on("error", ({ message }) => resolve(message));
  });
  socket.destroy();
  expect(outcome).toBe("it does not know the key of the cluster");
});

/** Passes a connection on, and records the bytes that the client sends. */
async function recorder(port: number, target: number) {
  const recorded: Buffer[] = [];
  const sockets = new Set<Socket>();
  const proxy = createServer((client) => {
    const server = connectPlain(target, host);
    for (const socket of [client, server]) sockets.add(socket.on("error", () => {}));
    client.on("data", (bytes) => {
      recorded.push(bytes as Buffer);
      server.write(bytes);
    });
    server.pipe(client);
    client.on("close", () => server.destroy());
  });
  await new Promise<void>((resolve) => proxy.listen(port, host, resolve));
  const cut = (): void => {
    for (const socket of sockets) socket.destroy();
  };
  opened.push({ close: cut }, proxy);
  return { recorded, cut };
}

test("a recorded connection shows no content, and sending it again has no effect", async () => {
  let proposals = 0;
  const counting: PeerCalls = {
    ...calls,
    propose: async () => ++proposals as LogIndex,
  };
  const a = await node("a", 22210);
  await node("b", 22211, key, counting);
  const { recorded } = await recorder(22212, 22211);
  await a.to(member("b", 22212)).propose(Buffer.from("a secret request"));
  expect(proposals).toBe(1);
  const bytes = Buffer.concat(recorded);
  expect(bytes.includes("a secret request")).toBe(false);
  expect(bytes.includes('"from"')).toBe(false);
  const again = connectPlain(22211, host);
  again.on("error", () => {});
  again.write(bytes);
  await new Promise((resolve) => again.on("close", resolve).resume());
  expect(proposals).toBe(1);
});

test.each([
  ["a request that its service cannot read", frameTypes.open, 2, "\x64{"],
  ["a second stream with the same number", frameTypes.open, 1, "\x64{}"],
  ["an error that is no object", frameTypes.close, 0, "null"],
])("%s ends only its connection", async (_, type, stream, payload) => {
  const a = await node("a", 22210);
  const b = await node("b", 22211);
  const events = { message: () => {}, closed: () => {} };
  b.serve(100, (request) => JSON.parse(request.toString()) && events);
  const link = await a.linkTo(undefined, member("b", 22211));
  link.open(100, Buffer.from("{}"), events);
  link.send(type, stream, Buffer.from(payload));
  await until(() => link.lost);
  expect(await a.to(member("b", 22211)).durable()).toBe(7);
});

test("a greeting or an error with other types is refused", () => {
  expect(() => checkGreeting(Buffer.from("null"), "b")).toThrow("PEER_REFUSED");
  const error = decodeError(Buffer.from('{"code":"NODE_STOPPING","detail":{}}'));
  expect(error.code).toBe("PEER_REFUSED");
});

test("a lost connection ends its calls, and the next call opens another one", async () => {
  const waiting: PeerCalls = { ...calls, durable: () => new Promise(() => {}) };
  const a = await node("a", 22210);
  await node("b", 22211, key, waiting);
  const { cut } = await recorder(22212, 22211);
  const b = a.to(member("b", 22212));
  await b.status();
  const pending = b.durable();
  setTimeout(cut, 20);
  await expect(pending).rejects.toMatchObject({ code: "PEER_UNREACHABLE" });
  expect(await b.status()).toEqual({ nodeId: "b" });
});

test("a connection that is being closed takes no new calls with it", async () => {
  const a = await node("a", 22210);
  await node("b", 22211);
  const connected = () => a.linkTo(undefined, member("b", 22211));
  const link = await connected();
  link.end(new StrongroomError("PEER_UNREACHABLE"));
  const closed = new Promise((resolve) => {
    link.open(2, Buffer.alloc(0), { message: () => {}, closed: resolve });
  });
  expect(await closed).toMatchObject({ code: "PEER_UNREACHABLE" });
  expect(await a.to(member("b", 22211)).status()).toEqual({ nodeId: "b" });
});
