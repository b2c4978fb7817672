// Goal: after rotate, rewrite and retire, an attacker with the KEK finds no deleted data in any
// file.
// Method: every element has a unique marker. Commands delete some of the elements of each type, and
// the keys rotate before the next flush. The independent reader prints every record, live or dead,
// and every log entry.
// @module-tag python
import { spawnSync } from "node:child_process";
import { join } from "node:path";
import { expect, test } from "vitest";
import { until } from "../../src/platform/testing/wait.ts";
import { python } from "../support/python.ts";
import type { Client } from "../support/resp.ts";
import { root, runProgram, Server } from "../support/server.ts";

/** Markers differ only at their end, so that separators of inner pages contain all of them. */
const marker = (key: string, n: number): string => `<${key} ${String(n).padStart(4, "0")}>`;
const markers = /<[a-z]+-\d+ \d{4}/g;
const range = (count: number): number[] => Array.from({ length: count }, (_, n) => n);
/** Single elements, and runs that empty whole pages. */
const isDeleted = (n: number): boolean => n % 3 === 0 || (n >= 200 && n < 500);

type Command = (key: string, text: string, n: number) => string[];

/** For each kind of data: a command that writes one marker, and one that removes it. */
const kinds: Record<string, readonly [Command, Command]> = {
  field: [(k, t) => ["HSET", k, t, "v"], (k, t) => ["HDEL", k, t]],
  value: [(k, t, n) => ["HSET", k, `${n}`, t], (k, _, n) => ["HSET", k, `${n}`, "new"]],
  long: [(k, t, n) => ["HSET", k, `${n}`, t.padEnd(600)], (k, _, n) => ["HDEL", k, `${n}`]],
  set: [(k, t) => ["SADD", k, t], (k, t) => ["SREM", k, t]],
  sorted: [(k, t) => ["ZADD", k, "1", t], (k, t) => ["ZREM", k, t]],
  wide: [(k, t) => ["ZADD", k, "1", t.padStart(90)], (k, t) => ["ZREM", k, t.padStart(90)]],
  list: [(k, t) => ["RPUSH", k, t], (k, t) => ["LREM", k, "1", t]],
  stream: [(k, t, n) => ["XADD", k, `1-${n}`, t, t], (k, _, n) => ["XDEL", k, `1-${n}`]],
  consumer: [
    (k, t) => ["XGROUP", "CREATE", k, t, "$", "MKSTREAM"],
    (k, t) => ["XGROUP", "DESTROY", k, t],
  ],
  member: [
    (k, t) => ["XGROUP", "CREATECONSUMER", k, "group", t],
    (k, t) => ["XGROUP", "DELCONSUMER", k, "group", t],
  ],
  chunk: [
    (k, t, n) => ["SETRANGE", k, `${(n + 1) * 100}`, t],
    (k, t, n) => ["SETRANGE", k, `${(n + 1) * 100}`, " ".repeat(t.length)],
  ],
  string: [(k, t, n) => ["SET", k + n, t], (k, _, n) => ["DEL", k + n]],
  name: [(_, t) => ["SET", t, "v"], (_, t) => ["DEL", t]],
};

/** Writes markers and flushes them. @returns the commands that delete some, and the others. */
async function fill(client: Client): Promise<{ deletions: string[][]; kept: Set<string> }> {
  const writes = [8, 900].map((n) => ["XGROUP", "CREATE", `member-${n}`, "group", "$", "MKSTREAM"]);
  const deletions: string[][] = [];
  const kept = new Set<string>();
  for (const [kind, [write, remove]] of Object.entries(kinds))
    for (const count of [8, 900])
      for (const n of range(count)) {
        const key = `${kind}-${count}`;
        writes.push(write(key, marker(key, n), n));
        if (isDeleted(n)) deletions.push(remove(key, marker(key, n), n));
        else kept.add(marker(key, n).slice(0, -1));
      }
  for (const key of ["dropped-1", "replaced-1", "popped-1"])
    writes.push(["RPUSH", key, ...range(9000).map((n) => marker(key, n))]);
  deletions.push(["DEL", "dropped-1"], ["SET", "replaced-1", "v"], ["LPOP", "popped-1", "8999"]);
  kept.add(marker("popped-1", 8999).slice(0, -1));
  for (const key of ["dropped-2", "replaced-2"])
    writes.push(["SET", key, marker(key, 1).repeat(6000)]);
  deletions.push(["DEL", "dropped-2"], ["SET", "replaced-2", "v".repeat(70_000)]);
  await Promise.all(writes.map((command) => client.call(...command)));
  await client.call("DEBUG", "SET-ACTIVE-EXPIRE", "0");
  for (const n of [1, 2]) {
    await client.call(
      "SADD",
      marker("expired-1", n),
      ...range(900).map((m) => marker("gone-1", m)),
    );
    await client.call("SET", marker("expired-2", n), marker("gone-2", n));
  }
  // The first two keys expire in the store, the others in memory.
  for (const key of ["expired-1", "expired-2"]) {
    await client.call("PEXPIRE", marker(key, 1), "100");
    deletions.push(["PEXPIRE", marker(key, 2), "1"]);
  }
  await client.call("SAVE");
  await until(async () => (await client.call("EXISTS", marker("expired-2", 1))) === 0);
  return { deletions, kept };
}

test("erasure: no record has a deleted element after rotate, rewrite and retire", async () => {
  const server = new Server({ flags: ["--flush-interval-ms", "3600000"] });
  const keys = async (...args: string[]): Promise<void> => {
    const { status, output } = await runProgram(["keys", ...args, "--data-dir", server.dataDir]);
    expect(status, output).toBe(0);
  };
  await server.start();
  const client = await server.client();
  const { deletions, kept } = await fill(client);
  await Promise.all(deletions.map((command) => client.call(...command)));
  for (const [purpose, id] of Object.entries({ storage: "1", log: "2" })) {
    await keys("rotate", purpose);
    await keys("rewrite", id, "--wait");
    await keys("retire", id, "--yes");
  }
  client.close();
  await server.stop();
  const args = [join(root, "test/security/decrypt.py"), server.kek, server.dataDir, "--records"];
  const { stdout, stderr } = spawnSync(python, args, { encoding: "utf8", maxBuffer: 1 << 28 });
  expect(stderr).toContain('"problems": 0');
  const found = new Set(stdout.match(markers));
  expect([...found].filter((text) => !kept.has(text))).toEqual([]);
  expect(found.size).toBe(kept.size);
});
