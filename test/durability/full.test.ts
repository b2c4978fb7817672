// Goal: with a full disk, writes fail with a clear error, and reads, deletes and restarts work. No
// acknowledged write is lost. The node recovers after keys or other files were deleted.
// Method: run the same test twice: in this process on a simulated disk, and as a process on a tmpfs
// of a few megabytes in its own mount namespace (unshare(1)).

import { execFileSync } from "node:child_process";
import { join } from "node:path";
import { expect, test } from "vitest";
import { openTestNode } from "../../src/node/testing/harness.ts";
import { MemoryDisk } from "../../src/platform/testing/memory-disk.ts";
import { until } from "../../src/platform/testing/wait.ts";
import { ServerError } from "../support/resp.ts";
import { Process, Server, temporaryFolder } from "../support/server.ts";

interface Subject {
  /** Returns "OK" or the text of the error. */
  set(key: string, value: string): Promise<string>;
  get(key: string): Promise<string>;
  del(...keys: string[]): Promise<string>;
  /** Leaves about this much free space. */
  room(bytes: "some" | "none" | "all"): void;
  /** Stops the node and starts it again. */
  restart(): Promise<void>;
  close(): Promise<void>;
}

async function fillUntilRefused(subject: Subject, held: Map<string, string>): Promise<string> {
  for (let at = 0; at < 4000; at++) {
    const value = `${at}:`.repeat(2000);
    const reply = await subject.set(`k${at}`, value);
    if (reply !== "OK") return reply;
    held.set(`k${at}`, value);
  }
  throw new Error("the disk never filled up");
}

async function untilWritten(subject: Subject, key: string): Promise<void> {
  await until(async () => (await subject.set(key, "y")) === "OK");
}

async function expectHeld(subject: Subject, held: Map<string, string>): Promise<void> {
  for (const [key, value] of held) expect(await subject.get(key), key).toBe(value);
}

async function fill(subject: Subject): Promise<Map<string, string>> {
  const held = new Map<string, string>();
  subject.room("some");
  expect(await fillUntilRefused(subject, held)).toMatch(/DISK_FULL|disk/i);
  expect(held.size).toBeGreaterThan(50);
  return held;
}

/** Other files fill the disk, and disappear again. */
async function recovers(subject: Subject): Promise<void> {
  const held = await fill(subject);
  subject.room("none");
  for (const key of ["k0", "k20", `k${held.size - 1}`])
    expect(await subject.get(key)).toBe(held.get(key));
  expect(await subject.set("more", "x".repeat(900_000))).toMatch(/DISK_FULL|disk/i);
  subject.room("all");
  await untilWritten(subject, "again");
  await expectHeld(subject, held);
  await subject.close();
}

/** Space is freed only by deleting keys. */
async function makesRoom(subject: Subject): Promise<void> {
  const held = await fill(subject);
  await subject.restart();
  await expectHeld(subject, held);
  for (const key of [...held.keys()].filter((_, place) => place % 3 > 0)) {
    expect(await subject.del(key)).toBe("1");
    held.delete(key);
  }
  await untilWritten(subject, "again");
  await subject.restart();
  await expectHeld(subject, held);
  expect(await subject.set("k0", "z".repeat(9000))).toBe("OK");
  await subject.close();
}

/** A node on a simulated disk. Its commands wait while it is busy, as those of a connection do. */
async function openRetrying(disk: MemoryDisk) {
  const options = { cacheBytes: 4 << 20, segmentBytes: 2 << 20, logFileBytes: 1 << 20 };
  const { node, run } = await openTestNode(disk, options);
  const withRetries: typeof run = async (...words) => {
    await until(() => !node.engine.busy);
    return run(...words);
  };
  return { node, run: withRetries };
}

async function inMemory(): Promise<Subject> {
  const disk = new MemoryDisk();
  let { node, run } = await openRetrying(disk);
  const used = (): number =>
    [...disk.contents().values()].reduce((sum, bytes) => sum + bytes.length, 0);
  return {
    set: async (key, value) => (await run("set", key, value)).slice(1, -2),
    get: async (key) => (await run("get", key)).split("\r\n")[1] ?? "",
    del: async (...keys) => (await run("del", ...keys)).slice(1, -2),
    room(bytes) {
      if (bytes === "all") disk.capacityBytes = Number.POSITIVE_INFINITY;
      else disk.capacityBytes = used() + (bytes === "some" ? 16 << 20 : 0);
    },
    async restart() {
      await node.close();
      ({ node, run } = await openRetrying(disk));
    },
    close: () => node.close(),
  };
}

const place = temporaryFolder();
const namespace = process.getuid?.() === 0 ? ["unshare", "-m"] : ["unshare", "-Urm"];
/** The namespace, and with it the tmpfs, lives as long as this process. */
const mount = 'mount -t tmpfs -o size=24m,mode=700 tmpfs "$1" && echo mounted && exec sleep 600';

async function mounted(): Promise<readonly string[]> {
  const holder = new Process([...namespace, "sh", "-c", mount, "sh", place]);
  await expect.poll(() => holder.output).toContain("mounted");
  const user = process.getuid?.() === 0 ? [] : ["-U", "--preserve-credentials"];
  return ["nsenter", "-t", String(holder.child.pid), "-m", ...user];
}

async function onTmpfs(): Promise<Subject> {
  const flags = ["--segment-bytes", "2mb", "--log-file-bytes", "1mb", "--cache-bytes", "4mb"];
  const prefix = await mounted();
  // Each test has a new database at the same path.
  const places = { dataDir: join(place, "data"), stateDir: join(temporaryFolder(), "state") };
  const server = await new Server({ ...places, prefix, flags }).start();
  let client = await server.client();
  /** Fills the tmpfs through the node's view of it, and frees it again. */
  const ballast = (bytes: number): void => {
    const inside = `/proc/${server.process!.child.pid}/root${join(place, "ballast")}`;
    const script = bytes > 0 ? 'head -c "$2" /dev/zero >"$1" || true' : 'rm -f "$1"';
    execFileSync("sh", ["-c", script, "sh", inside, String(bytes)], { stdio: "ignore" });
  };
  return {
    async set(key, value) {
      const reply = await client.send("SET", key, value);
      return reply instanceof ServerError ? reply.message : String(reply);
    },
    get: async (key) => String(await client.call("GET", key)),
    del: async (...keys) => String(await client.send("DEL", ...keys)),
    room: (bytes) => ballast(bytes === "all" ? 0 : (bytes === "some" ? 8 : 40) * 2 ** 20),
    async restart() {
      client.close();
      await server.kill();
      client = await (await server.startImpaired()).client();
    },
    async close() {
      client.close();
      expect((await server.stop()).status).toBe(0);
    },
  };
}

test("full disk, simulated: writes are refused, reads work, and the node recovers", async () => {
  await recovers(await inMemory());
});

test("full disk, simulated: a start without free space serves reads, later writes", async () => {
  const disk = new MemoryDisk();
  const first = await openTestNode(disk);
  expect(await first.run("set", "k", "v")).toBe("+OK\r\n");
  disk.crash({ kind: "kept" });
  await first.node.close().catch(() => {});
  disk.capacityBytes = 0;
  const second = await openTestNode(disk);
  expect(await second.run("get", "k")).toBe("$1\r\nv\r\n");
  for (const write of [
    ["set", "k", "w"],
    ["del", "k"],
  ] as const)
    expect(await second.run(write[0]!, ...write.slice(1))).toMatch(/^-ERR \[LOG_DISK_FULL\]/);
  expect(second.node.status().writesRefused).toMatch(/^\[LOG_DISK_FULL\]/);
  await second.node.close();
  const third = await openTestNode(disk);
  disk.capacityBytes = Number.POSITIVE_INFINITY;
  await until(() => third.node.status().writesRefused === undefined);
  expect(await third.run("set", "k", "w")).toBe("+OK\r\n");
  await third.node.close();
  const fourth = await openTestNode(disk);
  expect(await fourth.run("get", "k")).toBe("$1\r\nw\r\n");
  await fourth.node.close();
});

test("full disk, simulated: deletes and restarts work, and make room for writes", async () => {
  await makesRoom(await inMemory());
});

test("full disk, simulated: keys can be overwritten while their data fits", async () => {
  const disk = new MemoryDisk();
  disk.capacityBytes = 24 << 20;
  const { node, run } = await openRetrying(disk);
  const value = "x".repeat(9000);
  for (let n = 0; n < 2500; n++) expect(await run("set", `k${n % 900}`, value)).toBe("+OK\r\n");
  await node.close();
});

test("full disk, real: writes are refused, reads work, and the node recovers", {
  tags: "mounts",
}, async () => {
  await recovers(await onTmpfs());
});

test("full disk, real: deletes and restarts work, and make room for writes", {
  tags: "mounts",
}, async () => {
  await makesRoom(await onTmpfs());
});
