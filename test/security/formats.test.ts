// Goal: docs/formats is complete: a program that is written only from these pages can read and
// verify all records and log entries.
// Method: a Python program that shares no code with the product reads the directory of a node. The
// node was unencrypted or encrypted at first, rotated its keys, expired and deleted keys, and was
// killed.
// @module-tag python
import { spawnSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { inClear } from "../support/in-clear.ts";
import { python } from "../support/python.ts";
import type { Client } from "../support/resp.ts";
import { root, runProgram, Server } from "../support/server.ts";

interface Live {
  readonly store?: number;
  readonly key: string;
  /** Elements of a collection. */
  readonly value: string | readonly (string | readonly [string, string | number])[];
}

/** Elements of collections: some compact, some with pages, one with elements in overflow pages. */
const items = Array.from({ length: 500 }, (_, n) => `item ${n}`);
const long = "long ".repeat(700);

async function writeCollections(client: Client): Promise<void> {
  const fields = (list: string[]) => list.flatMap((item, n) => [`field ${n}`, item]);
  const scored = (list: string[]) => list.flatMap((item, n) => [`${n / 4 - 50}`, item]);
  await client.call("RPUSH", "list", ...items, long);
  await client.call("HSET", "hash", ...fields(items), long, long);
  await client.call("SADD", "set", ...items, long);
  await client.call("ZADD", "sorted", ...scored(items), "1e300", long);
  await client.call("RPUSH", "small list", "a", "b");
  await client.call("HSET", "small hash", "a", "b");
  await client.call("SADD", "small set", "a");
  await client.call("SADD", "integers", "-5", "7", "9007199254740993");
  await client.call("ZADD", "small sorted", "-2.5", "a", "7", "b");
  await client.call("SET", "chunks", long.repeat(30));
  await client.call("SETRANGE", "chunks", "300000", "far");
  await client.call("SET", "shortened", long.repeat(30));
  for (const key of ["gone", "replaced"]) await client.call("RPUSH", key, ...items);
  await client.call("SAVE");
  await client.call("DEL", "gone");
  await client.call("SET", "replaced", "by a string");
  await client.call("SET", "shortened", "short");
  await client.call("SETRANGE", "chunks", "0", "LONG");
  await client.call("SAVE");
}

function expectCollections(found: ReadonlyMap<string, unknown>): void {
  const value = (key: string) => found.get(`0/${key}`) as string[];
  const sorted = (key: string) => [...value(key)].sort();
  expect(value("list")).toEqual([...items, long]);
  expect(sorted("set")).toEqual([...items, long].sort());
  const fields = items.map((item, n) => [`field ${n}`, item]);
  expect([...value("hash")].map(String).sort()).toEqual(
    [...fields, [long, long]].map(String).sort(),
  );
  const scored = items.map((item, n) => [item, n / 4 - 50]);
  expect(value("sorted")).toEqual([...scored, [long, 1e300]]);
  expect(value("small list")).toEqual(["a", "b"]);
  expect(value("small hash")).toEqual([["a", "b"]]);
  expect(value("small set")).toEqual(["a"]);
  expect(value("integers")).toEqual(["-5", "7", "9007199254740993"]);
  expect(value("small sorted")).toEqual([
    ["a", -2.5],
    ["b", 7],
  ]);
  expect(value("chunks")).toBe(`${`LONG${long.repeat(30).slice(4)}`.padEnd(300_000, "\0")}far`);
  expect(value("shortened")).toBe("short");
  expect(found.has("0/gone")).toBe(false);
  expect(value("replaced")).toBe("by a string");
}

function readFromOutside(server: Server): {
  readonly status: number | null;
  readonly live: Live[];
} {
  const reader = join(root, "test/security/decrypt.py");
  const { status, stdout, stderr } = spawnSync(python, [reader, server.kek, server.dataDir], {
    encoding: "utf8",
    maxBuffer: 1 << 28,
  });
  expect(stderr).toContain('"problems": 0');
  const items = stdout.split("\n").filter((line) => line !== "");
  return { status, live: items.map((line) => JSON.parse(line) as Live) };
}

async function admin(server: Server, ...args: string[]): Promise<void> {
  const { status, output } = await runProgram([...args, "--data-dir", server.dataDir]);
  expect(status, output).toBe(0);
}

test.each([
  { name: "encrypted", flags: [] },
  { name: "unencrypted", flags: inClear },
])("formats: an independent program reads all of an $name database", async ({ flags }) => {
  const small = ["--segment-bytes", "1mb", "--log-file-bytes", "512kb"];
  const server = new Server({ flags: [...flags, ...small] });
  await server.start();
  const client = await server.client();
  for (let n = 0; n < 400; n++)
    await client.call("SET", `key:${n % 100}`, `value ${n} `.repeat(50));
  await writeCollections(client);
  if (flags.length === 0) {
    await admin(server, "keys", "rotate", "storage");
    await admin(server, "keys", "rotate", "log");
  }
  await client.call("SELECT", "3");
  await client.call("SET", "short-lived", "x", "PX", "1");
  await client.call("MSET", "elsewhere", "yes", "deleted", "soon");
  await client.call("DEL", "deleted");
  client.close();
  expect((await server.stop()).status).toBe(0);
  await server.start();
  const again = await server.client();
  await again.call("SET", "unflushed", "only in the log");
  await server.kill();
  const { status, live } = readFromOutside(server);
  expect(status).toBe(0);
  const found = new Map(live.map(({ store, key, value }) => [`${store}/${key}`, value]));
  expect(found.get("0/key:99")).toBe("value 399 ".repeat(50));
  expect(found.get("3/elsewhere")).toBe("yes");
  expectCollections(found);
  expect(found.has("3/deleted")).toBe(false);
  expect(JSON.stringify(live)).toContain("only in the log");
});

test("formats: an independent program computes the published vectors for nonces", () => {
  const { stdout } = spawnSync(python, [join(root, "test/security/nonces.py")]);
  const published = readFileSync(join(root, "src/crypto/vectors/derived-nonces.json"));
  expect(JSON.parse(`${stdout}`)).toEqual(JSON.parse(`${published}`));
});
