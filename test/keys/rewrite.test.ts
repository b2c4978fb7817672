// Goal: a rewrite re-encrypts old data while clients write. Clients barely notice it at the default
// rate, it is fast without a limit, and a kill only repeats the current segment.
// Method: run a node as its own process and control it through the admin port, with connections
// that write random keys in small pipelines. Only the long run checks the rates.

import { randomBytes } from "node:crypto";
import { readdirSync, readFileSync } from "node:fs";
import { connect, type Socket } from "node:net";
import { join } from "node:path";
import { afterAll, expect, test } from "vitest";
import { NodeDisk } from "../../src/platform/disk/disk.ts";
import { sized } from "../../src/platform/testing/sized.ts";
import { pause, until } from "../../src/platform/testing/wait.ts";
import { type AdminClient, connectAdmin, findNode } from "../../src/servers/admin/client.ts";
import { Server, stateDir } from "../support/server.ts";

const keys = sized(20_000, 500_000);
const large = sized(false, true);
const measureMs = large ? 10_000 : 600;
const connections = 16;
const pipeline = 8;
const valueBytes = 1024;
const limit = 240_000 + keys * 3;
const disk = new NodeDisk();

const server = new Server();
afterAll(() => server.kill());

const nameOf = (n: number): string => `key:${String(n).padStart(10, "0")}`;
const okBytes = 5;

function setCommands(count: number, draw: () => number, value: Buffer): Buffer {
  const parts: Buffer[] = [];
  for (let n = 0; n < count; n++) {
    const name = nameOf(draw());
    parts.push(
      Buffer.from(`*3\r\n$3\r\nSET\r\n$${name.length}\r\n${name}\r\n$${value.length}\r\n`),
    );
    parts.push(value, Buffer.from("\r\n"));
  }
  return Buffer.concat(parts);
}

/** Writers without pauses; `done` counts their replies. */
class Load {
  done = 0;
  private readonly sockets: Socket[] = [];

  constructor(port: number) {
    const value = randomBytes(valueBytes);
    for (let n = 0; n < connections; n++) {
      const socket = connect(port, "127.0.0.1");
      let left = 0;
      const next = (): void => {
        left = pipeline * okBytes;
        socket.write(setCommands(pipeline, () => Math.floor(Math.random() * keys), value));
      };
      socket.on("connect", next);
      socket.on("error", () => {});
      socket.on("data", (data) => {
        if (data[0] === 0x2d) throw new Error(data.toString("latin1"));
        left -= data.length;
        this.done += data.length / okBytes;
        if (left === 0) next();
      });
      this.sockets.push(socket);
    }
  }

  /** Replies per second, measured for `ms` milliseconds or until `ended`. */
  async rate(ms: number, ended: () => Promise<boolean> = async () => false): Promise<number> {
    const begin = performance.now();
    const before = this.done;
    while (performance.now() - begin < ms && !(await ended())) await pause(100);
    return ((this.done - before) * 1000) / (performance.now() - begin);
  }

  close(): void {
    for (const socket of this.sockets) socket.destroy();
  }
}

async function fill(): Promise<void> {
  const client = await server.client();
  for (let from = 0; from < keys; from += 500) {
    const commands = Array.from({ length: Math.min(500, keys - from) }, (_, at) => [
      "SET",
      nameOf(from + at),
      Buffer.alloc(valueBytes, `${from + at};`),
    ]);
    for (const reply of await Promise.all(client.sendAll(commands))) expect(reply).toBe("OK");
  }
  client.close();
}

/** Total size of the segments under a key, according to their headers. */
function under(keyId: number): number {
  const folder = join(server.dataDir, "store");
  let bytes = 0;
  for (const name of readdirSync(folder).filter((name) => name.endsWith(".segment"))) {
    const data = readFileSync(join(folder, name));
    if (data.readUInt32BE(34) === keyId) bytes += data.length;
  }
  return bytes;
}

const admin = (): AdminClient => connectAdmin(findNode(disk, stateDir, server.dataDir));

async function isDone(client: AdminClient, keyId: number): Promise<boolean> {
  const { keyring } = await client.status();
  return keyring.rewrites.find((rewrite) => rewrite.keyId === keyId)?.state === "done";
}

async function untilDone(client: AdminClient, keyId: number): Promise<void> {
  await until(async () => await isDone(client, keyId));
}

/** Rotates the key. Data under the old key stays there until a rewrite is requested. */
async function rotated(client: AdminClient): Promise<number> {
  await client.checkpoint();
  const { keyring } = await client.status();
  const old = keyring.active.storage;
  await client.rotateKey({ purpose: "storage", ifActive: old });
  await client.startRewrite({ keyId: old, bytesPerSecond: 1 });
  await client.cancelRewrite({ keyId: old });
  return old;
}

test(
  "rewrite: clients hardly notice the default rate; without a limit it is fast",
  async () => {
    await server.start();
    await fill();
    let client = admin();
    const load = new Load(server.port);
    await pause(measureMs / 3);
    const calm = await load.rate(measureMs);
    let old = await rotated(client);
    const { rewrite } = await client.startRewrite({ keyId: old });
    const during = await load.rate(measureMs, () => isDone(client, old));
    const { keyring } = await client.status();
    const progress = keyring.rewrites.find(({ keyId }) => keyId === old);
    await client.throttleRewrite({ keyId: old, bytesPerSecond: 0 }).catch(() => {});
    await untilDone(client, old);
    load.close();
    expect(under(old)).toBe(0);
    const ratio = during / calm;
    const rate = Math.round((progress?.currentBytesPerSecond ?? 0) / 1e6);
    console.log(
      `${keys} keys, ${Math.round(rewrite.bytesTotal / 1e6)} MB under the old key: ` +
        `${Math.round(calm)} SET/s undisturbed, ${Math.round(during)} SET/s during a rewrite ` +
        `at the default rate (${rate} MB/s), ratio ${ratio.toFixed(2)}`,
    );
    if (large) expect(ratio).toBeGreaterThan(0.7);

    old = await rotated(client);
    const begin = performance.now();
    const { rewrite: quick } = await client.startRewrite({ keyId: old, bytesPerSecond: 0 });
    await untilDone(client, old);
    const seconds = (performance.now() - begin) / 1000;
    const speed = quick.bytesTotal / 1e6 / seconds;
    console.log(
      `${Math.round(quick.bytesTotal / 1e6)} MB rewritten without a limit in ` +
        `${seconds.toFixed(1)} s: ${speed.toFixed(0)} MB/s`,
    );
    if (large) expect(speed).toBeGreaterThan(50);

    // After a kill, the next start resumes the rewrite automatically.
    old = await rotated(client);
    const { rewrite: slow } = await client.startRewrite({
      keyId: old,
      bytesPerSecond: Math.ceil(quick.bytesTotal / 600),
    });
    await pause(500);
    await server.kill();
    const left = under(old);
    expect(left).toBeGreaterThan(0);
    await server.start();
    client = admin();
    const again = (await client.status()).keyring.rewrites.find(({ keyId }) => keyId === old);
    expect(again).toMatchObject({ state: "running", bytesTotal: slow.bytesTotal });
    await client.throttleRewrite({ keyId: old, bytesPerSecond: 0 });
    await untilDone(client, old);
    expect(under(old)).toBe(0);
    const reader = await server.client();
    expect(await reader.call("DBSIZE")).toBe(keys);
    for (let n = 0; n < keys; n += Math.ceil(keys / 50))
      expect(String(await reader.call("GET", nameOf(n))).length).toBe(valueBytes);
    reader.close();
    expect((await server.stop()).status).toBe(0);
  },
  limit,
);
