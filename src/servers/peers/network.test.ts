// @module-tag slow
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
import type { Caller, GroupKeys, LocalPeer, PeerKeys } from "../../replica/peers/peer-network.ts";
import type { Member } from "../../storage/log/cluster-log.ts";
import { decodeError } from "./errors.ts";
import { frameTypes } from "./frames.ts";
import { checkGreeting } from "./greeting.ts";
import { PeerConnections } from "./network.ts";
import { Pieces } from "./relay/pieces.ts";
import { serviceNumbers } from "./services.ts";
import { aheadBytesMax } from "./snapshot-stream.ts";
import { windowBytes } from "./stream.ts";
import { PeerTls } from "./tls.ts";

const key = Buffer.alloc(32, 7);
const host = "127.0.0.1";
const opened: { close(): unknown }[] = [];

afterEach(async () => {
  for (const each of opened.splice(0)) await each.close();
});

type Answers = Omit<LocalPeer, "nodeId" | "keys" | "group"> & { readonly group?: number };

const calls: Answers = {
  answer: async (request) => {
    if (request.length === 0) throw new StrongroomError("NODE_STOPPING", "a detail");
    return request;
  },
  snapshots: { async *snapshot() {} },
};

/** Makes one call, and returns the reply as text. */
async function ask(from: PeerConnections, to: Member, request = "ping"): Promise<string> {
  const sent = (await from.connect(to))(Buffer.from(request));
  return String(await sent.reply.finally(sent.close));
}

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
  await network.open({ nodeId, keys, group: 0, ...answers });
  return Object.assign(network, { keys });
}

test("the output of many streams waits outside the socket, and all of it arrives", async () => {
  const a = await node("a", 22210);
  const b = await node("b", 22211);
  let received = 0;
  const message = ({ length }: Buffer): void => {
    received += length;
  };
  b.serve(serviceNumbers.relay, () => ({ message, closed() {} }));
  const link = await a.linkTo(member("b", 22211));
  const output = Buffer.alloc(20_000);
  let waiting = 0;
  for (let n = 0; n < 800; n++) {
    const pieces = new Pieces(Buffer.alloc(0));
    const writable = (): void => pieces.send(stream);
    const stream = link.open(serviceNumbers.relay, key, { message, writable, closed() {} });
    if (!pieces.sendNow(stream, output, true)) pieces.add(output, true);
    writable();
    waiting += pieces.bytes;
  }
  expect(waiting).toBeGreaterThan(10_000_000);
  await until(() => received === 800 * output.length);
});

test("a refused group loses its open connections, and gets no new ones", async () => {
  let removed = -1;
  const refusalOf = ({ group }: Caller) =>
    group === removed ? new StrongroomError("GROUP_REMOVED") : null;
  const staying = await node("a", 22210, key, { ...calls, group: 2 });
  const b = await node("b", 22211, key, { ...calls, refusalOf });
  const leaving = await node("c", 22212, key, { ...calls, group: 1 });
  const to = member("b", 22211);
  expect([await ask(leaving, to), await ask(staying, to)]).toEqual(["ping", "ping"]);
  const lost = await leaving.linkTo(to);
  const kept = await staying.linkTo(to);
  removed = 1;
  b.keys.set(1, { 1: key });
  await until(() => lost.lost);
  await expect(ask(leaving, to)).rejects.toMatchObject({ code: "GROUP_REMOVED" });
  expect([await ask(staying, to), kept.lost]).toEqual(["ping", false]);
});

test("a rotation ends the connections under the old key, and only those", async () => {
  const a = await node("a", 22210);
  const b = await node("b", 22211);
  const thief = await node("t", 22212);
  const next = Buffer.alloc(32, 8);
  const to = member("b", 22211);
  const stolen = await thief.linkTo(to);
  b.keys.set(1, { 1: key, 2: next });
  a.keys.set(2, { 2: next });
  const kept = await a.linkTo(to);
  expect(await ask(thief, to)).toBe("ping");
  b.keys.set(2, { 2: next });
  await until(() => stolen.lost);
  await expect(ask(thief, to)).rejects.toMatchObject({ code: "PEER_UNREACHABLE" });
  expect(await ask(a, to)).toBe("ping");
  expect(kept.lost).toBe(false);
  a.keys.set(3, { 3: Buffer.alloc(32, 9) });
  expect(kept.lost).toBe(true);
});

test("a connection outlasts rotations if both nodes have proven the new key", async () => {
  const a = await node("a", 22210);
  const b = await node("b", 22211);
  const to = member("b", 22211);
  const link = await a.linkTo(to);
  const keys = [key, Buffer.alloc(32, 8), Buffer.alloc(32, 9)];
  for (const id of [1, 2]) {
    for (const one of [a, b]) one.keys.set(id, { [id]: keys[id - 1], [id + 1]: keys[id] });
    for (const one of [a, b]) {
      await ask(a, to);
      one.keys.set(id + 1, { [id + 1]: keys[id] });
    }
  }
  expect(await ask(a, to)).toBe("ping");
  expect(link.lost).toBe(false);
});

test("a proof of the new key cannot be reflected, or taken from another connection", async () => {
  const a = await node("a", 22210);
  const b = await node("b", 22211);
  const thief = await node("t", 22212);
  const next = Buffer.alloc(32, 8);
  const to = member("b", 22211);
  const [honest, stolen] = await Promise.all([a.linkTo(to), thief.linkTo(to)]);
  b.keys.set(1, { 1: key, 2: next });
  await ask(thief, to);
  const copied = new PeerTls(next).proof(Reflect.get(honest, "input").socket, false);
  stolen.send(frameTypes.proofs, 0, Reflect.get(stolen, "input").proofs, copied);
  await ask(thief, to);
  b.keys.set(2, { 2: next });
  await until(() => stolen.lost);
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

test("a corrupted TLS record ends the link at once", async () => {
  const a = await node("a", 22210);
  await node("b", 22211);
  const proxy = createServer().listen(22212, host);
  opened.push(proxy);
  const linked = a.linkTo(member("b", 22212));
  const [near] = (await once(proxy, "connection")) as [Socket];
  const far = connectPlain(22211, host);
  opened.push({ close: () => [near.destroy(), far.destroy()] });
  near
    .on("error", () => {})
    .pipe(far)
    .on("error", () => {})
    .pipe(near);
  const link = await linked;
  const socket: Socket = Reflect.get(link, "input").socket;
  near.write(Buffer.concat([Buffer.of(23, 3, 3, 0, 32), Buffer.alloc(32)]));
  await once(socket, "error");
  expect(socket.destroyed).toBe(true);
  await until(() => link.lost);
});

test("calls return replies, and errors with their code and detail", async () => {
  const a = await node("a", 22210);
  await node("b", 22211);
  const b = member("b", 22211);
  expect(await ask(a, b, "x".repeat(100_000))).toHaveLength(100_000);
  const refused = { code: "NODE_STOPPING", message: "[NODE_STOPPING] a detail" };
  await expect(ask(a, b, "")).rejects.toMatchObject(refused);
});

test("the called node learns when the caller closes a call, but not before", async () => {
  const signals: AbortSignal[] = [];
  const answer: Answers["answer"] = async (request, signal) => {
    signals.push(signal);
    return request;
  };
  const a = await node("a", 22210);
  await node("b", 22211, key, { ...calls, answer });
  const b = member("b", 22211);
  const sent = (await a.connect(b))(Buffer.from("first"));
  await sent.reply;
  await ask(a, b);
  expect(signals[0].aborted).toBe(false);
  sent.close();
  await until(() => signals[0].aborted);
});

test("a snapshot is sent only as fast as the receiver reads", async () => {
  let made = 0;
  const counting: Answers = {
    ...calls,
    snapshots: {
      async *snapshot() {
        for (; made < 100; made++) yield Buffer.alloc(100_000, made);
      },
    },
  };
  const a = await node("a", 22210);
  await node("b", 22211, key, counting);
  let received = 0;
  const need = { from: 100 as LogIndex, position: { index: 0, session: "" } };
  for await (const chunk of a.snapshot(member("b", 22211), need, new Map())) {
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
  const b = member("b", 22211);
  await expect(ask(a, b)).rejects.toMatchObject({ code: "PEER_UNREACHABLE" });
});

test("a connection for another node is refused, also one that returns to its sender", async () => {
  const a = await node("a", 22210);
  await node("c", 22211);
  await expect(ask(a, member("b", 22211))).rejects.toMatchObject({ code: "PEER_REFUSED" });
  await expect(ask(a, member("b", 22210))).rejects.toMatchObject({ code: "PEER_REFUSED" });
  await expect(ask(a, member("a", 22210))).rejects.toMatchObject({ code: "PEER_REFUSED" });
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
  expect(outcome).toBe("it does not know the cluster's key");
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
  const counting: Answers = {
    ...calls,
    answer: async () => Buffer.of(++proposals),
  };
  const a = await node("a", 22210);
  await node("b", 22211, key, counting);
  const { recorded } = await recorder(22212, 22211);
  await ask(a, member("b", 22212), "a secret request");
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
  const link = await a.linkTo(member("b", 22211));
  link.open(100, Buffer.from("{}"), events);
  link.send(type, stream, Buffer.from(payload));
  await until(() => link.lost);
  expect(await ask(a, member("b", 22211))).toBe("ping");
});

test("a greeting or an error with other types is refused", () => {
  expect(() => checkGreeting(Buffer.from("null"), "b")).toThrow("PEER_REFUSED");
  const error = decodeError(Buffer.from('{"code":"NODE_STOPPING","detail":{}}'));
  expect(error.code).toBe("PEER_REFUSED");
});

test("a lost connection ends its calls, and the next call opens another one", async () => {
  const waiting: Answers = {
    ...calls,
    answer: async (request) => (String(request) === "wait" ? new Promise(() => {}) : request),
  };
  const a = await node("a", 22210);
  await node("b", 22211, key, waiting);
  const { cut } = await recorder(22212, 22211);
  const b = member("b", 22212);
  await ask(a, b);
  const pending = ask(a, b, "wait");
  setTimeout(cut, 20);
  await expect(pending).rejects.toMatchObject({ code: "PEER_UNREACHABLE" });
  expect(await ask(a, b)).toBe("ping");
});

test("a connection that is being closed takes no new calls with it", async () => {
  const a = await node("a", 22210);
  await node("b", 22211);
  const connected = () => a.linkTo(member("b", 22211));
  const link = await connected();
  link.end(new StrongroomError("PEER_UNREACHABLE"));
  const closed = new Promise((resolve) => {
    link.open(1, Buffer.alloc(0), { message: () => {}, closed: resolve });
  });
  expect(await closed).toMatchObject({ code: "PEER_UNREACHABLE" });
  expect(await ask(a, member("b", 22211))).toBe("ping");
});
