// Goal: a link replaces its session keys without losing, repeating or reordering a message.
// Method: two nodes over real sockets. The test runs the checks of their links.
// @module-tag slow
import type { TLSSocket } from "node:tls";
import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { StrongroomError } from "../../base/errors.ts";
import { keyAgeMsMax } from "../../platform/net/tls-policy.ts";
import { until } from "../../platform/testing/wait.ts";
import type { GroupKeys } from "../../replica/peers/peer-network.ts";
import { sendRequest } from "./call-stream.ts";
import type { PeerLink } from "./link.ts";
import type { LinkSocket } from "./link-socket.ts";
import { PeerConnections } from "./network.ts";
import type { PeerStream } from "./stream.ts";

const [first, second] = [1, 2].map((id) => [id, Buffer.alloc(32, id)] as const);
const to = { nodeId: "b", peerAddress: "127.0.0.1:22216" };
const echoService = 100;

let keys: GroupKeys;
let watchers: (() => void)[];
let nodes: PeerConnections[];
let link: PeerLink;
let accepted: PeerLink;
let stream: PeerStream;
let served: PeerStream;
let received: string[];

const inputOf = (one: PeerLink): LinkSocket => Reflect.get(one, "input");
const nextOf = (one: PeerLink): LinkSocket | null => Reflect.get(one, "next");
const below = (socket: LinkSocket | null): TLSSocket => Reflect.get(socket ?? {}, "socket");

async function echo(): Promise<void> {
  stream.send(Buffer.from("echo"));
  await until(() => received.at(-1) === "echo");
  received.pop();
}

async function rotate(): Promise<void> {
  for (const secrets of [[first, second], [second]]) {
    keys = { active: secrets[0][0], secrets: new Map(secrets) };
    for (const watcher of watchers) watcher();
    await echo();
  }
}

async function expectRenewal(cause: () => unknown): Promise<void> {
  const old = inputOf(link);
  await cause();
  await until(() => old.isClosed);
  expect(inputOf(accepted).name).not.toEqual(old.name);
  await echo();
}

beforeEach(async () => {
  vi.useFakeTimers({ toFake: ["setInterval", "clearInterval"] });
  keys = { active: 1, secrets: new Map([first]) };
  watchers = [];
  received = [];
  nodes = [22215, 22216].map((port) => new PeerConnections({ host: "127.0.0.1", port }));
  for (const [at, node] of nodes.entries()) {
    node.isBusy = () => true;
    await node.open({
      nodeId: "ab"[at],
      group: 0,
      keys: { keysOf: () => keys, reread: () => {}, onChange: (run) => void watchers.push(run) },
      answer: async (request) => request,
      snapshots: { async *snapshot() {} },
    });
  }
  nodes[1].serve(echoService, (_, own) => {
    served = own;
    return { message: (bytes) => own.send(Buffer.from(bytes)), closed: () => {} };
  });
  link = await nodes[0].linkTo(to);
  stream = link.open(echoService, Buffer.alloc(0), {
    message: (bytes) => void received.push(String(bytes).trim()),
    closed: () => void received.push("closed"),
  });
  await echo();
  [accepted] = Reflect.get(nodes[1], "accepted");
});

afterEach(async () => {
  for (const node of nodes) await node.close();
  vi.useRealTimers();
});

test("renewal: it follows an hour, 64 GiB, or a rotation of the peer key", async () => {
  using due = vi.spyOn(link, "onDue");
  vi.advanceTimersByTime(keyAgeMsMax - 1000);
  expect(due).not.toHaveBeenCalled();
  const check = () => vi.advanceTimersByTime(1000);
  await expectRenewal(check);
  inputOf(link).bytes += 64 * 2 ** 30;
  await expectRenewal(check);
  await rotate();
  await expectRenewal(check);
  vi.advanceTimersByTime(keyAgeMsMax / 2);
  await echo();
  expect(due).toHaveBeenCalledTimes(3);
});

test("renewal: a busy stream keeps all its messages, in order", async () => {
  const sent: string[] = [];
  for (let round = 0; round < 10; round++) {
    const old = inputOf(link);
    link.onDue();
    for (; !old.isClosed; await new Promise(setImmediate)) {
      const text = String(sent.length);
      stream.send(Buffer.from(text.padEnd(sent.push(text) % 3 === 0 ? 100_000 : 0)));
    }
  }
  await echo();
  expect(received).toEqual(sent);
});

test("renewal: neither the new connection nor its end overtakes the old one", async () => {
  const old = below(inputOf(link)).pause();
  served.send(Buffer.from("old"));
  link.onDue();
  await until(() => nextOf(accepted) !== null);
  served.send(Buffer.from("new"));
  accepted.end(new StrongroomError("NODE_STOPPING"));
  await until(() => below(nextOf(link)).closed);
  old.resume();
  await until(() => link.lost);
  expect(received).toEqual(["old", "new", "closed"]);
});

test("renewal: a wrong name takes over no link, and the refused link tries again", async () => {
  inputOf(link).name[0] ^= 1;
  vi.advanceTimersByTime(keyAgeMsMax);
  await until(() => nextOf(link)?.isClosed === true);
  await echo();
  expect(nextOf(accepted)).toBeNull();
  inputOf(link).name[0] ^= 1;
  await expectRenewal(() => vi.advanceTimersByTime(30_000));
});

test("renewal: a link that avoids it after a rotation is closed after five minutes", async () => {
  link.onDue = () => {};
  await rotate();
  vi.advanceTimersByTime(300_000);
  await echo();
  vi.advanceTimersByTime(1000);
  expect([link.lost, accepted.lost]).toEqual([true, true]);
});

test("renewal: stream ids start again after 2^32, and skip those in use", async () => {
  Reflect.set(link, "lastId", 2 ** 32 - 2);
  for (const text of ["a", "b", "c"])
    expect(String(await sendRequest(link, Buffer.from(text)).reply)).toBe(text);
  await echo();
});

test("link: it outlasts a message that takes long to arrive", async () => {
  for (const one of [link, accepted]) one.isExcused = () => false;
  const [receiving, sending] = [link, accepted].map(inputOf);
  below(receiving).pause();
  for (let seconds = 0; seconds < 8; seconds++) {
    // Bytes keep arriving, but no complete frame does.
    receiving.silentChecks = 0;
    vi.advanceTimersByTime(1000);
    await until(() => sending.silentChecks === 0);
  }
  below(receiving).resume();
  await echo();
});

test("link: it ends after 4 to 5 seconds of silence", () => {
  link.isExcused = () => false;
  vi.advanceTimersByTime(4000);
  expect(link.lost).toBe(false);
  vi.advanceTimersByTime(1000);
  expect(link.lost).toBe(true);
});
